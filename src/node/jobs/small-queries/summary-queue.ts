import { toWire, withDeadline, type Logger } from '../../../base/index.ts'
import { SMALL_QUERIES } from '../../config.ts'
import type { EndedQuery } from '../../messages/small-query-messages.ts'

/** @param omitted How many earlier queries the queue has dropped. */
type Send = (queries: EndedQuery[], omitted: number, signal: AbortSignal) => Promise<unknown>

/**
 * Batches the summaries of small queries on their way to the job history, in a client and again in the leader. No query waits for
 * them, and they keep no process alive. A full queue drops its oldest, and a batch that fails is dropped.
 */
export class SummaryQueue {
  readonly #send: Send
  readonly #lingerMs: number
  readonly #log: Logger
  #waiting: { query: EndedQuery; atMs: number }[] = []
  #omitted = 0
  #timer: NodeJS.Timeout | undefined
  /** One batch is in flight at a time, which preserves their order. */
  #sending: Promise<void> | undefined

  constructor(send: Send, lingerMs: number, log: Logger) {
    this.#send = send
    this.#lingerMs = lingerMs
    this.#log = log
  }

  add(query: EndedQuery): void {
    if (this.#waiting.push({ query, atMs: performance.now() }) > SMALL_QUERIES.waitingMax) {
      this.#waiting.shift()
      this.#omitted++
    }
    this.#timer ??= setTimeout(() => void this.flush(), this.#lingerMs).unref()
  }

  /** Sends all summaries so far. It never rejects. @returns whether there were any */
  async flush(): Promise<boolean> {
    const earlier = this.#sending
    await earlier
    if (this.#waiting.length === 0 && this.#sending === undefined) return earlier !== undefined
    await (this.#sending ??= this.#sendWaiting().finally(() => (this.#sending = undefined)))
    return true
  }

  async #sendWaiting(): Promise<void> {
    const waiting = this.#waiting.splice(0)
    const omitted = this.#omitted
    const nowMs = performance.now()
    this.#omitted = 0
    clearTimeout(this.#timer)
    this.#timer = undefined
    const queries = waiting.map(({ query, atMs }) => ({
      ...query,
      agoMs: query.agoMs + Math.round(nowMs - atMs),
    }))
    try {
      using signal = withDeadline('listing small queries', SMALL_QUERIES.sendTimeoutMs)
      await this.#send(queries, omitted, signal)
    } catch (error) {
      this.#log.debug({ queries: queries.length, error: toWire(error) }, 'could not list small queries')
    }
  }
}
