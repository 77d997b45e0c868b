import { hasCode, raceAbort, ShoalError, withDeadline } from '../base/index.ts'
import { SQL_API } from './config.ts'
import type { Query } from './messages.ts'
import { QueryProcess, type RunningQuery } from './query-process.ts'

/** Limits how many queries run at a time, queues the others in order of arrival, and reuses their processes. */
export class QueryPool implements AsyncDisposable {
  #running = 0
  readonly #waiting = new Set<() => void>()
  readonly #processes = new Set<QueryProcess>()
  /** Idle processes with their expiry timers. Reuse is LIFO, so that surplus ones expire. */
  readonly #idle = new Map<QueryProcess, NodeJS.Timeout>()
  #isClosed = false

  /**
   * Waits for a slot, and starts the query.
   * @param read Called only then, so that waiting requests hold no bodies in memory.
   * @param signal Cancels the query. It must abort when the response is over, or an unread result would hold its slot.
   * @param onNote Gets lines for the log.
   * @throws BUSY, and what `read` does
   */
  async run(
    read: () => Promise<Query>,
    signal: AbortSignal,
    onNote?: (text: string) => void,
  ): Promise<RunningQuery> {
    await this.#acquire(signal)
    try {
      const query = await read()
      signal.throwIfAborted()
      const process = this.#take()
      const running = process.run(query, signal, onNote)
      void running.finished.then(() => {
        this.#giveBack(process)
        this.#release()
      })
      return running
    } catch (error) {
      this.#release()
      throw error
    }
  }

  async #acquire(signal: AbortSignal): Promise<void> {
    if (this.#running < SQL_API.runningMax) {
      this.#running++
      return
    }
    if (this.#waiting.size >= SQL_API.waitingMax) throw busy(`${this.#waiting.size} more wait`)
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#waiting.add(resolve)
    using deadline = withDeadline('a slot for the query', SQL_API.waitMs, signal)
    try {
      await raceAbort(promise, deadline)
    } catch (error) {
      // It may have been given the slot at the same moment.
      if (!this.#waiting.delete(resolve)) this.#release()
      throw hasCode(error, 'TIMEOUT') ? busy(`none of them ended in ${SQL_API.waitMs / 1000} s`) : error
    }
  }

  #release(): void {
    const [next] = this.#waiting
    if (next === undefined) this.#running--
    else {
      this.#waiting.delete(next)
      next()
    }
  }

  #take(): QueryProcess {
    const last = [...this.#idle.keys()].findLast(({ isUsable }) => isUsable)
    if (last !== undefined) {
      this.#leaveIdle(last)
      return last
    }
    const process = new QueryProcess()
    this.#processes.add(process)
    void process.exited.then(() => {
      this.#processes.delete(process)
      this.#leaveIdle(process)
    })
    return process
  }

  #giveBack(process: QueryProcess): void {
    if (!process.isUsable) return
    if (this.#isClosed) process.kill()
    else this.#idle.set(process, setTimeout(() => process.kill(), SQL_API.idleMs).unref())
  }

  #leaveIdle(process: QueryProcess): void {
    clearTimeout(this.#idle.get(process))
    this.#idle.delete(process)
  }

  /** Resolves when all processes are gone. The signals of running queries must have aborted. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    for (const process of this.#idle.keys()) process.kill()
    await Promise.all(Array.from(this.#processes, ({ exited }) => exited))
  }
}

function busy(reason: string): ShoalError<'BUSY'> {
  return new ShoalError(
    'BUSY',
    { what: 'queries over HTTP', limit: SQL_API.runningMax },
    `this peer runs ${SQL_API.runningMax} queries at a time, and ${reason}; try again later, or ask another peer`,
  )
}
