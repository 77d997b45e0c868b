import { AsyncLocalStorage } from 'node:async_hooks'
import { inspect } from 'node:util'
import { RateLimit, TASK_OUTPUT, type TaskId } from '../../../rdd/worker.ts'

export interface Attempt {
  jobId: string
  id: TaskId
}

interface Ongoing extends Attempt {
  /** Undefined once the attempt is over. */
  fail: ((error: unknown) => void) | undefined
}

export interface UncaughtErrorsParts {
  /** Reports an error that belongs to a finished attempt, or to none. Calls are rate limited. */
  onLate(attempt: Attempt | undefined, text: string): void
  /** The error may have left the worker in an inconsistent state. */
  onUntrusted(): void
  nowMs(): number
}

/**
 * Keeps unhandled rejections and uncaught exceptions from ending a worker, which runs each task through `run`.
 * AsyncLocalStorage attributes each error to the attempt that caused it, not to the one that happens to be running.
 */
export class UncaughtErrors {
  readonly #parts: UncaughtErrorsParts
  readonly #attempts = new AsyncLocalStorage<Ongoing>()
  readonly #rate: RateLimit

  constructor(parts: UncaughtErrorsParts) {
    this.#parts = parts
    const { taskBurst: burst, taskPerSecond: perSecond } = TASK_OUTPUT
    this.#rate = new RateLimit({ burst, perSecond, nowMs: parts.nowMs() })
  }

  /** Installs the process's error handlers, and makes `process.exit` throw. */
  install(): void {
    process.on('uncaughtException', error => this.#onError(error, true))
    process.on('unhandledRejection', reason => this.#onError(reason, false))
    process.exit = (code?: string | number | null): never => {
      throw new Error(`a function called process.exit(${code ?? ''}): a task must not exit its worker`)
    }
  }

  /** Runs an attempt. `onUncaught` receives its uncaught errors until it settles. */
  async run<Result>(
    { jobId, id }: Attempt,
    onUncaught: (error: unknown) => void,
    code: () => Promise<Result>,
  ): Promise<Result> {
    const attempt: Ongoing = { jobId, id, fail: onUncaught }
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
