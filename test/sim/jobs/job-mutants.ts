import type { JobState, PendingTask } from '../../../src/rdd/scheduler/state/job-state.ts'
import type { MapOutputTracker } from '../../../src/rdd/scheduler/state/map-output-tracker.ts'
import { Scheduler } from '../../../src/rdd/scheduler/scheduler.machine.ts'
import type { SchedulerEvent } from '../../../src/rdd/scheduler/scheduler-types.ts'
import type { JobMutant } from './job-world.ts'

/**
 * Seeded bugs, each breaking one rule, with the symptom that must expose it. `from` is the first seed to try for a rare
 * one.
 */
export const JOB_MUTANTS: Record<string, { mutant: () => JobMutant; symptom: RegExp; from?: number }> = {
  'believes in the outputs of an executor that is gone': {
    mutant: () => ({
      scheduler: class extends Scheduler {
        protected override dropOutputs(_outputs: MapOutputTracker, _peer: string): void {}
      },
    }),
    symptom: /at the absent peer|which is gone/,
  },
  'lets attempts run on whose task is done': {
    mutant: () => ({
      scheduler: class extends Scheduler {
        protected override cancelAttempts(): void {}
      },
    }),
    symptom: /still runs|no task says so/,
  },
  'goes on with what was computed from a map output that has changed since': {
    mutant: () => ({
      scheduler: class extends Scheduler {
        protected override restartReaders(): void {}
      },
    }),
    symptom: /different computations/,
    from: 1_250,
  },
  'accepts a result twice': { mutant: () => ({ acceptsTwice: true }), symptom: /accepted twice/ },
  'takes a sealed result for an accepted one': {
    mutant: () => ({
      rewriteEvent: event =>
        event.type === 'task-ended' && event.outcome.type === 'result'
          ? [{ ...event, outcome: { ...event.outcome, accepted: true } }]
          : [event],
    }),
    symptom: /did not end|has not all/,
  },
  'counts the loss of an executor as the user’s failure': {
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
  },
  'takes results that went with an answer for heard': {
    mutant: () => ({ trustsAnswers: true }),
    symptom: /did not end/,
  },
  'takes a task for guilty when the first worker dies under it': {
    mutant: () => ({ condemnsSuspects: true }),
    symptom: /failed with TASK_POISON/,
  },
  'loses the tasks that its leader calls back': {
    mutant: () => ({ losesRecalled: true }),
    symptom: /did not end/,
  },
  'trusts a leader of an earlier term with its reports': {
    mutant: () => ({ reportsToAnybody: true }),
    symptom: /did not end/,
    from: 140,
  },
  'does not hear that a sealed result is lost': {
    mutant: () => ({ rewriteEvent: event => (event.type === 'result-lost' ? [] : [event]) }),
    symptom: /did not end/,
  },
  'does not hear that an executor is gone': {
    mutant: () => ({ rewriteEvent: event => (event.type === 'executor-gone' ? [] : [event]) }),
    symptom: /did not end|which is gone/,
  },
  'does not hear of cancellations': {
    mutant: () => ({ rewriteEvent: event => (event.type === 'job-cancelled' ? [] : [event]) }),
    symptom: /after it ended/,
  },
  'does not hear of slow links': {
    mutant: () => ({ rewriteEvent: event => (event.type === 'rates-observed' ? [] : [event]) }),
    symptom: /through a slow link/,
  },
  'takes a bucket that it could not prefetch for empty': {
    mutant: () => ({ trustsFailedPrefetches: true }),
    symptom: /\d+, not \d+|different computations/,
    from: 780,
  },
  'forgets the leases': {
    mutant: () => ({ rewriteEvent: event => (event.type === 'lease-renewed' ? [] : [event]) }),
    // Of detached jobs the leader renews them.
    symptom: /JOB_CANCELLED|is failed/,
  },
  'keeps from the executors that a requester is behind another peer now': {
    mutant: () => ({ tellsNobodyOfMoves: true }),
    symptom: /did not end|something is left/,
  },
  'does not tell the leader that it is behind another peer now': {
    mutant: () => ({ movesInSilence: true }),
    symptom: /did not end/,
  },
  'obeys a leader of an earlier term': { mutant: () => ({ obeysAnybody: true }), symptom: /obeys term/ },
  'begins what acts on the world outside a second time, beside an attempt that runs': {
    mutant: () => ({
      rewriteEvent: event =>
        event.type === 'job-submitted' ? [{ ...event, job: { ...event.job, runsOnce: [] } }] : [event],
    }),
    symptom: /acts twice/,
  },
  'waits for ever for a peer that kept a partition': {
    mutant: () => ({
      scheduler: class extends Scheduler {
        protected override waitsForCache(job: JobState, { task }: PendingTask): boolean {
          return job.cachedAt(task).length > 0
        }
      },
    }),
    symptom: /did not end/,
    from: 1_650,
  },
  'takes a kept partition for there that is lost': {
    mutant: () => ({ trustsWhatWasKept: true }),
    symptom: /is \d+, not \d+/,
  },
  'takes a kept partition that was computed from a map output that has changed since': {
    mutant: () => ({ takesAnyVersion: true }),
    symptom: /different computations/,
    from: 27_380,
  },
  'commits an output anew each time that it has no answer': {
    mutant: () => ({ winnerOf: (jobId, tries) => `${jobId}, try ${tries}` }),
    symptom: /is not committed: ALREADY_COMMITTED/,
  },
  'begins detached jobs from their beginning when it leads anew': {
    mutant: () => ({ forgetsWhatIsKept: true }),
    symptom: /begins \d+ again, which is kept/,
  },
}
