import type { WireError } from '../../base/errors.ts'
import type { JobTerminator } from './job-terminator.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { TaskId } from '../plan/task.ts'

/**
 * The scheduler's handling of indeterminate stages. A recomputed map output may differ from the lost one if user code
 * depends on time, randomness or external state. The stages that read it then restart, or the job fails with
 * TASK_NONDETERMINISTIC if result tasks have begun, so that no result mixes both versions.
 */
export class ChangedOutputs {
  readonly #state: SchedulerState
  readonly #terminator: JobTerminator

  constructor(state: SchedulerState, terminator: JobTerminator) {
    this.#state = state
    this.#terminator = terminator
  }

  /**
   * Whether the attempt read map outputs that have since changed. Its output may still turn up, in a late or duplicate
   * report or in the inventory of a returning peer.
   */
  isStale(jobId: string, id: TaskId): boolean {
    const staleBelow = this.#state.jobs.get(jobId)?.task(id)?.staleBelow
    return staleBelow !== undefined && (id.term !== this.#state.term || id.attempt < staleBelow)
  }

  /** Restarts the stages that read the shuffle, transitively. */
  restartReaders(shuffle: string, seen = new Set<string>()): void {
    if (seen.has(shuffle)) return
    seen.add(shuffle)
    const { jobs, outputs, emit, cancelAttempts } = this.#state
    for (const job of jobs.values()) {
      const { jobId, shuffles } = job.spec
      if (Object.values(shuffles).some(({ key, isRepeatable }) => key === shuffle && isRepeatable)) continue
      for (const { stage, tasks } of job.readersOf(shuffle)) {
        if (!job.finished) emit({ type: 'nondeterministic', jobId, stage: stage.id, shuffle })
        if (stage.sink.kind === 'result') {
          if (job.hasBegunResults && !job.finished)
            this.#terminator.fail(job, nondeterministic(jobId, shuffle))
          continue
        }
        for (const task of tasks.values()) {
          task.staleBelow = task.started
          if (!task.isRunning) continue
          cancelAttempts(job, job.endAll(task))
          job.requeue(task)
        }
        const { key } = shuffles[stage.sink.node]!
        outputs.dropShuffle(key)
        this.restartReaders(key, seen)
      }
    }
  }
}

function nondeterministic(jobId: string, shuffle: string): WireError {
  return {
    code: 'TASK_NONDETERMINISTIC',
    message:
      `a lost map output of job ${jobId} came out different when it was computed again, after results of the old one had been ` +
      'handed over: a closure uses time, chance or outside state; make it depend on its input alone, or checkpoint before it',
    details: { job: jobId, shuffle },
  }
}
