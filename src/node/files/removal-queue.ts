import { hasCode } from '../../base/index.ts'
import { SESSION_FILES } from '../config.ts'

/**
 * Removes a session's unneeded directories in the background, a few at a time, since one garbage collection may release
 * thousands. Failures are retried, or each election would leave some behind for as long as the program runs.
 * The queue is bounded by the directories that the session has named.
 */
export class RemovalQueue {
  readonly #remove: (path: string) => Promise<unknown>
  readonly #waiting: string[] = []
  /** Removals that are running, or pausing after a failure. */
  #active = 0
  #isClosed = false

  /** @param remove Must have a deadline. */
  constructor(remove: (path: string) => Promise<unknown>) {
    this.#remove = remove
  }

  add(path: string): void {
    this.#waiting.push(path)
    void this.#removeNext()
  }

  close(): void {
    this.#isClosed = true
  }

  async #removeNext(): Promise<void> {
    if (this.#isClosed || this.#active >= SESSION_FILES.removalsAtOnce) return
    const path = this.#waiting.shift()
    if (path === undefined) return
    this.#active += 1
    try {
      await this.#remove(path)
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) {
        await new Promise(resolve => setTimeout(resolve, SESSION_FILES.removalRetryMs).unref())
        this.#waiting.push(path)
      }
    }
    this.#active -= 1
    void this.#removeNext()
  }
}
