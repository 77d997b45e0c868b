import { RateLimit } from './rate-limit.ts'
import { TASK_OUTPUT } from '../shared/shared-config.ts'
import type { TaskOutput } from './task-output.ts'

/** Rate-limits the console output of a job's tasks at the requester, in order, and counts the suppressed lines. */
export class JobOutput {
  readonly #show: (output: TaskOutput) => void
  readonly #job: { jobId: string; name: string }
  readonly #rate: RateLimit
  #suppressed = 0

  constructor(job: { jobId: string; name: string }, nowMs: number, show: (output: TaskOutput) => void) {
    this.#job = job
    this.#show = show
    this.#rate = new RateLimit({ burst: TASK_OUTPUT.jobBurst, perSecond: TASK_OUTPUT.jobPerSecond, nowMs })
  }

  take(output: Exclude<TaskOutput, { type: 'job-suppressed' }>, nowMs: number): void {
    if (!this.#rate.pass(nowMs)) {
      this.#suppressed += output.type === 'line' ? 1 : output.lines
      return
    }
    this.#flushSuppressed()
    this.#show(output)
  }

  /** Call when the job ends. */
  end(): void {
    this.#flushSuppressed()
  }

  #flushSuppressed(): void {
    if (this.#suppressed === 0) return
    const lines = this.#suppressed
    this.#suppressed = 0
    this.#show({ type: 'job-suppressed', lines, ...this.#job })
  }
}
