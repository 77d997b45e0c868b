import type { JobState, PendingTask } from '../../../src/rdd/scheduler/state/job-state.ts'
import type { MapOutputTracker } from '../../../src/rdd/scheduler/state/map-output-tracker.ts'
import { Scheduler } from '../../../src/rdd/scheduler/scheduler.machine.ts'
import type { SchedulerEvent } from '../../../src/rdd/scheduler/scheduler-types.ts'
import type { JobMutant } from './job-world.ts'

/** Nobody looks at what the task of an output has read. That check would hide some other bugs. */
export const IGNORES_INPUTS: JobMutant = {
  acceptsAnyInputs: true,
  rewriteEvent(event) {
    if (event.type === 'inventory-received') return [{ ...event, outputs: event.outputs.map(withoutInputs) }]
    if (event.type !== 'task-ended' || event.outcome.type !== 'map-output') return [event]
    return [{ ...event, outcome: withoutInputs(event.outcome) }]
  },
}

function withoutInputs<Output extends { inputs?: unknown }>({ inputs: _inputs, ...rest }: Output) {
  return rest
}

/**
 * Seeded bugs, each breaking one rule, with the symptom that must expose it. `from` is the first seed to try for a rare
 * one.
 */
export const JOB_MUTANTS: Record<string, { mutant: () => JobMutant; symptom: RegExp; from?: number }> = {
  'still uses the map outputs of a lost executor': {
    mutant: () => ({
      scheduler: class extends Scheduler {
        protected override dropOutputs(_outputs: MapOutputTracker, _peer: string): void {}
      },
    }),
    symptom: /at the absent peer|which is gone/,
  },
  'does not cancel the other attempts of a finished task': {
    mutant: () => ({
      scheduler: class extends Scheduler {
        protected override cancelAttempts(): void {}
      },
    }),
    symptom: /still runs|no task says so/,
  },
  'reuses data computed from a map output that has since changed': {
    mutant: () => ({
      ...IGNORES_INPUTS,
      scheduler: class extends Scheduler {
        protected override restartReaders(): void {}
      },
    }),
    symptom: /different computations/,
    from: 1_376,
  },
  'accepts a result twice': { mutant: () => ({ acceptsTwice: true }), symptom: /accepted twice/ },
  'treats a stored result as accepted by the requester': {
    mutant: () => ({
      rewriteEvent: event =>
        event.type === 'task-ended' && event.outcome.type === 'result'
          ? [{ ...event, outcome: { ...event.outcome, accepted: true } }]
          : [event],
    }),
    symptom: /did not end|has not all/,
  },
  'counts the loss of an executor as a failure of user code': {
    mutant: () => ({
      rewriteEvent: (event, leader) => {
        if (event.type !== 'executor-gone') return [event]
        const error = { code: 'TASK_FAILED', message: 'lost', details: { message: 'lost' } } as const
        const failures = leader.handedTo(event.peer).map(({ jobId, id }): SchedulerEvent => ({
          type: 'task-ended',
          peer: event.peer,
          jobId,
          id,
          outcome: { type: 'failed', error },
        }))
        return [...failures, event]
      },
    }),
    // The failures precede executor-gone, so a reader may be sent there once more.
    symptom: /TASK_FAILED|which is gone|is failed/,
    from: 35,
  },
  'assumes that a result sent in a reply was received': {
    mutant: () => ({ trustsAnswers: true }),
    symptom: /did not end/,
  },
  'declares a task poison after the first worker death': {
    mutant: () => ({ condemnsSuspects: true }),
    symptom: /failed with TASK_POISON/,
  },
  'drops the tasks that the leader recalls': {
    mutant: () => ({ losesRecalled: true }),
    symptom: /did not end/,
  },
  'sends task reports to a leader of an earlier term': {
    mutant: () => ({ reportsToAnybody: true }),
    symptom: /did not end/,
    from: 234,
  },
  'ignores the loss of a stored result': {
    mutant: () => ({ rewriteEvent: event => (event.type === 'result-lost' ? [] : [event]) }),
    symptom: /did not end/,
  },
  'ignores the loss of an executor': {
    mutant: () => ({ rewriteEvent: event => (event.type === 'executor-gone' ? [] : [event]) }),
    symptom: /did not end|which is gone/,
  },
  'ignores job cancellations': {
    mutant: () => ({ rewriteEvent: event => (event.type === 'job-cancelled' ? [] : [event]) }),
    symptom: /after it ended/,
    from: 59,
  },
  'ignores reports of slow links': {
    mutant: () => ({ rewriteEvent: event => (event.type === 'rates-observed' ? [] : [event]) }),
    symptom: /through a slow link/,
  },
  'treats a bucket as empty when its prefetch fails': {
    mutant: () => ({ trustsFailedPrefetches: true }),
    symptom: /\d+, not \d+|different computations/,
    from: 920,
  },
  'ignores lease renewals': {
    mutant: () => ({ rewriteEvent: event => (event.type === 'lease-renewed' ? [] : [event]) }),
    // The leader itself renews the leases of detached jobs.
    symptom: /JOB_CANCELLED|is failed/,
    from: 41,
  },
  'does not notify executors when a requester fails over to another peer': {
    mutant: () => ({ tellsNobodyOfMoves: true }),
    symptom: /did not end|something is left/,
    from: 64,
  },
  'does not notify the leader when a requester fails over to another peer': {
    mutant: () => ({ movesInSilence: true }),
    symptom: /did not end/,
    from: 64,
  },
  'obeys a leader of an earlier term': { mutant: () => ({ obeysAnybody: true }), symptom: /obeys term/ },
  'runs a second concurrent attempt of a task with side effects': {
    mutant: () => ({
      rewriteEvent: event =>
        event.type === 'job-submitted' ? [{ ...event, job: { ...event.job, runsOnce: [] } }] : [event],
    }),
    symptom: /acts twice/,
    from: 61,
  },
  'waits forever for a peer that cached a partition': {
    mutant: () => ({
      scheduler: class extends Scheduler {
        protected override waitsForCache(job: JobState, { task }: PendingTask): boolean {
          return job.cachedAt(task).length > 0
        }
      },
    }),
    symptom: /did not end/,
    from: 2_203,
  },
  'assumes that a lost cached partition still exists': {
    mutant: () => ({ ...IGNORES_INPUTS, trustsWhatWasKept: true }),
    symptom: /is \d+, not \d+/,
  },
  'uses a cached partition computed from a map output that has since changed': {
    mutant: () => ({ takesAnyVersion: true }),
    symptom: /different computations/,
    from: 28_856,
  },
  'retries an unanswered output commit under a new identity': {
    mutant: () => ({ winnerOf: (jobId, tries) => `${jobId}, try ${tries}` }),
    symptom: /is not committed: ALREADY_COMMITTED/,
    from: 194,
  },
  'restarts detached jobs from scratch after a leader change': {
    mutant: () => ({ forgetsWhatIsKept: true }),
    symptom: /begins \d+ again, which is kept/,
  },
}
