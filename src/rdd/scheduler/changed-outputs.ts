import type { WireError } from '../../base/errors.ts'
import type { JobEndings } from './job-endings.ts'
import type { SchedulerBooks } from './state/scheduler-books.ts'
import type { TaskId } from '../plan/task.ts'

/**
 * A map output that was lost may come out different when it is made again: user code that uses time, chance or outside state.
 * Whatever was computed from the old one is computed again, so that a result never mixes both.
 */
export class ChangedOutputs {
  readonly #books: SchedulerBooks
  readonly #endings: JobEndings

  constructor(books: SchedulerBooks, endings: JobEndings) {
    this.#books = books
    this.#endings = endings
  }

  /**
   * The attempt read map outputs that have changed since. Its report may come all the same, late or a second time, or its
   * output be found at a peer that comes back.
   */
  isStale(jobId: string, id: TaskId): boolean {
    const staleBelow = this.#books.jobs.get(jobId)?.task(id)?.staleBelow
    return staleBelow !== undefined && (id.term !== this.#books.term || id.attempt < staleBelow)
  }

  /** Stages that read the shuffle begin again, and those that read theirs. */
  restartReaders(shuffle: string, seen = new Set<string>()): void {
    if (seen.has(shuffle)) return
    seen.add(shuffle)
    const { jobs, outputs, want, cancelAttempts } = this.#books
    for (const job of jobs.values()) {
      const { jobId, shuffles } = job.spec
      for (const { stage, tasks } of job.readersOf(shuffle)) {
        if (!job.finished) want({ type: 'nondeterministic', jobId, stage: stage.id, shuffle })
        if (stage.sink.kind === 'result') {
          if (job.hasBegunResults && !job.finished) this.#endings.fail(job, nondeterministic(jobId, shuffle))
          continue
        }
        for (const task of tasks.values()) {
          task.staleBelow = task.started
          if (!task.isRunning) continue
          cancelAttempts(job, job.endAll(task))
          job.again(task)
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
