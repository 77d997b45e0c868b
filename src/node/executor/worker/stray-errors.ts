import { AsyncLocalStorage } from 'node:async_hooks'
import { inspect } from 'node:util'
import { RateLimit, TASK_OUTPUT, type TaskId } from '../../../rdd/worker.ts'

/** An attempt at a task, to which errors are laid that nobody waits for. */
export interface Attempt {
  jobId: string
  id: TaskId
}

interface Ongoing extends Attempt {
  /** Undefined once the attempt is over. */
  fail: ((error: unknown) => void) | undefined
}

export interface StrayErrorsParts {
  /** The attempt was over, or it is code of no attempt that threw. `text` says what; some are left out when there are many. */
  onLate(attempt: Attempt | undefined, text: string): void
  /** What threw may have been in the middle of something, so this worker is not to be trusted any more. */
  onUntrusted(): void
  nowMs(): number
}

/**
 * Errors in a worker that no code catches: rejected promises that nobody awaits, exceptions from timers. Each attempt runs
 * in a context that follows its code wherever it goes on, so such an error is laid to its own attempt, not to the one that
 * happens to run.
 */
export class StrayErrors {
  readonly #parts: StrayErrorsParts
  readonly #attempts = new AsyncLocalStorage<Ongoing>()
  readonly #rate: RateLimit

  constructor(parts: StrayErrorsParts) {
    this.#parts = parts
    const { taskBurst: burst, taskPerSecond: perSecond } = TASK_OUTPUT
    this.#rate = new RateLimit({ burst, perSecond, nowMs: parts.nowMs() })
  }

  /** From now on no such error ends the worker, and neither does `process.exit`, which throws instead. */
  install(): void {
    process.on('uncaughtException', error => this.#onError(error, true))
    process.on('unhandledRejection', reason => this.#onError(reason, false))
    process.exit = (code?: string | number | null): never => {
      throw new Error(`a function called process.exit(${code ?? ''}): a task must not exit its worker`)
    }
  }

  /** Runs the attempt's code. `onStray` hears of errors that its functions left to nobody, until this has resolved. */
  async run<Result>(
    { jobId, id }: Attempt,
    onStray: (error: unknown) => void,
    code: () => Promise<Result>,
  ): Promise<Result> {
    const attempt: Ongoing = { jobId, id, fail: onStray }
    try {
      return await this.#attempts.run(attempt, code)
    } finally {
      attempt.fail = undefined
    }
  }

  #onError(error: unknown, isException: boolean): void {
    const attempt = this.#attempts.getStore()
    if (attempt?.fail !== undefined) {
      attempt.fail(error)
      return
    }
    if (this.#rate.pass(this.#parts.nowMs())) {
      const text = error instanceof Error ? (error.stack ?? error.message) : inspect(error)
      this.#parts.onLate(attempt, text)
    }
    if (isException || attempt === undefined) this.#parts.onUntrusted()
  }
}
