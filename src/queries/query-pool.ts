import type { ListedReader } from '../node/readers.ts'
import { SQL_API } from './config.ts'
import type { Query } from './messages.ts'
import { QueryProcess, type QueryListener, type RunningQuery } from './query-process.ts'
import { QuerySlots } from './query-slots.ts'
import { withReaderTimeout } from './reader-timeout.ts'

/** Runs each query in a process once it has a slot, and reuses the processes. */
export class QueryPool implements AsyncDisposable {
  readonly #slots = new QuerySlots()
  readonly #processes = new Set<QueryProcess>()
  /** Idle processes with their expiry timers. Reuse is LIFO, so that surplus ones expire. */
  readonly #idle = new Map<QueryProcess, NodeJS.Timeout>()
  #isClosed = false

  /**
   * Waits for a slot, and starts the query.
   * @param read Called only then, so that waiting requests hold no bodies in memory.
   * @param signal Cancels the query. It must abort when the response is over, or an unread result would hold its slot.
   * @param reader Whose share of the slots and whose timeout apply.
   * @throws BUSY, and what `read` does
   */
  async run(
    read: () => Promise<Query>,
    signal: AbortSignal,
    listener?: QueryListener,
    reader?: ListedReader,
  ): Promise<RunningQuery> {
    const release = await this.#slots.acquire(reader?.name, signal)
    try {
      const query = await read()
      signal.throwIfAborted()
      const process = this.#take()
      const running = withReaderTimeout(reader, signal, (limited, timing) =>
        process.run(query, limited, { ...listener, ...timing }),
      )
      void running.finished.then(() => {
        this.#giveBack(process)
        release()
      })
      return running
    } catch (error) {
      release()
      throw error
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
