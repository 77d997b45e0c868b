import { raceAbort, withDeadline } from '../base/index.ts'
import type { QueryHost } from '../node/index.ts'
import type { ListedReader } from '../node/readers.ts'
import { ATTEMPT } from '../sql/serving.ts'
import { SQL_API } from './config.ts'
import type { Query } from './messages.ts'
import { QueryProcess, type ProcessRun, type QueryListener, type RunningQuery } from './query-process.ts'
import { QuerySlots } from './query-slots.ts'
import { withReaderTimeout } from './reader-timeout.ts'

/** Runs each query in a process once it has a slot, and reuses the processes. */
export class QueryPool implements AsyncDisposable {
  readonly #host: QueryHost | undefined
  readonly #slots = new QuerySlots()
  readonly #processes = new Set<QueryProcess>()
  /** Idle processes with their expiry timers. Reuse is LIFO, so that surplus ones expire. */
  readonly #idle = new Map<QueryProcess, NodeJS.Timeout>()
  readonly #closing = new AbortController()
  #warmUpQuery: (() => Query) | undefined
  /** The end of a warm-up that no query waits for yet. */
  #warming: Promise<void> | undefined
  /** The process that has been started ahead, until a query uses it. */
  #unused: QueryProcess | undefined

  /** @param host The peer whose disk and memory small queries use. @default those of an ordinary client */
  constructor(host?: QueryHost) {
    this.#host = host
  }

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
    const waiting = AbortSignal.any([signal, listener?.interrupt ?? []].flat())
    const release = await this.#slots.acquire(reader?.name, waiting)
    try {
      await this.#awaitWarmUp(waiting)
      const query = await read()
      waiting.throwIfAborted()
      const running = withReaderTimeout(reader, signal, (limited, timing) =>
        this.#runTwiceAtMost(query, limited, { ...listener, ...timing }),
      )
      void running.finished.then(release)
      return running
    } catch (error) {
      release()
      throw error
    }
  }

  /** From now on one process is always ready. A new one first runs this query, whose answer has one piece at most. */
  async keepWarm(query: () => Query): Promise<void> {
    this.#warmUpQuery = query
    await this.#warmUp()
  }

  async #warmUp(): Promise<void> {
    if (this.#warmUpQuery === undefined || this.#closing.signal.aborted || this.#usable().length > 0) return
    using deadline = withDeadline('the start of a query process', SQL_API.warmUpMs, this.#closing.signal)
    this.#warming = this.#start(this.#warmUpQuery(), false, deadline, {}).finished
    this.#unused = this.#usable()[0]
    await this.#warming
  }

  /** That is sooner than a process of its own would be ready. */
  async #awaitWarmUp(signal: AbortSignal): Promise<void> {
    const warming = this.#warming
    this.#warming = undefined
    if (warming !== undefined) await raceAbort(warming, signal)
  }

  /** A small query runs in its process, which may die of it. It then runs again, as a job. */
  #runTwiceAtMost(query: Query, signal: AbortSignal, listener: QueryListener): RunningQuery {
    const first = this.#start(query, this.#hasMemory(), signal, listener)
    const second = first.finished.then(() =>
      first.isRepeatable() && !signal.aborted && !this.#closing.signal.aborted
        ? this.#start(query, false, signal, listener, first.warnings)
        : undefined,
    )
    async function* pieces(): RunningQuery['pieces'] {
      try {
        yield* first.pieces
      } catch (error) {
        const again = first.isRepeatable() ? await second : undefined
        if (again === undefined) throw error
        yield* again.pieces
      }
    }
    return { pieces: pieces(), warnings: first.warnings, finished: second.then(again => again?.finished) }
  }

  /** Whether the peer's budget has room for one more small query. */
  #hasMemory(): boolean {
    const attempts = this.#usable().filter(({ mayBeInAttempt }) => mayBeInAttempt).length + 1
    return attempts * ATTEMPT.memoryBytes <= (this.#host?.spareBytes() ?? Infinity)
  }

  #start(
    query: Query,
    mayAttempt: boolean,
    signal: AbortSignal,
    listener: QueryListener,
    warnings?: string[],
  ): ProcessRun {
    const process = this.#take()
    const run = process.run({ query, mayAttempt, disk: this.#host?.disk }, signal, listener, warnings)
    return { ...run, finished: run.finished.then(() => this.#giveBack(process)) }
  }

  #usable(): QueryProcess[] {
    return [...this.#processes].filter(({ isUsable }) => isUsable)
  }

  #take(): QueryProcess {
    const last = [...this.#idle.keys()].findLast(({ isUsable }) => isUsable)
    if (last !== undefined) {
      this.#leaveIdle(last)
      if (last === this.#unused) this.#unused = undefined
      return last
    }
    const process = new QueryProcess()
    this.#processes.add(process)
    void process.exited.then(() => {
      this.#processes.delete(process)
      this.#leaveIdle(process)
      this.#host?.removeFiles(process.filePrefix)
      // One that cannot even warm up would be started again and again. A repeated query starts its own first.
      if (process !== this.#unused) setImmediate(() => void this.#warmUp())
    })
    return process
  }

  #giveBack(process: QueryProcess): void {
    if (!process.isUsable) return
    const expire = (): void => {
      if (this.#warmUpQuery === undefined || this.#usable().length > 1) process.kill()
    }
    if (this.#closing.signal.aborted) process.kill()
    else this.#idle.set(process, setTimeout(expire, SQL_API.idleMs).unref())
  }

  #leaveIdle(process: QueryProcess): void {
    clearTimeout(this.#idle.get(process))
    this.#idle.delete(process)
  }

  /** Resolves when all processes are gone. The signals of running queries must have aborted. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort()
    for (const process of this.#processes)
      if (this.#idle.has(process) || process === this.#unused) process.kill()
    await Promise.all(Array.from(this.#processes, ({ exited }) => exited))
  }
}
