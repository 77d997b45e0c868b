import { adaptiveTimeout, hasCode, raceAbort, sleep, slowdown, withDeadline } from '../../base/index.ts'
import type { AbortOptions, ShoalError } from '../../base/index.ts'
import type { ReplicatedLogOptions } from '../config.ts'

export interface LogReadsPort {
  /** Starts a ReadIndex request; any reply arrives through `answered`. */
  ask(id: string): void
  /** The error of a read that gets no answer in time. */
  noQuorum(): ShoalError
  /** Prefix of request ids, unique to this run of the process. */
  prefix: string
}

/** The index, or why there is none. */
type Answer = number | 'refused' | 'unanswered'

/** Delay between requests while there is no leader. */
const NO_LEADER_PAUSE_MS = 50

/**
 * Batches a peer's linearizable reads, with one ReadIndex request in flight at a time. Reads that start meanwhile share
 * the next request, because a request must be sent after the read began.
 */
export class LogReads {
  readonly #limits: ReplicatedLogOptions
  readonly #port: LogReadsPort
  #running: Promise<number> | undefined
  #next: Promise<number> | undefined
  #request: { id: string; resolve: (answer: Answer) => void } | undefined
  #asked = 0
  /** Requests sent after the running reads began: a reply to any of them is recent enough. */
  readonly #valid = new Set<string>()
  #stopped: ShoalError | undefined

  constructor(limits: ReplicatedLogOptions, port: LogReadsPort) {
    this.#limits = limits
    this.#port = port
  }

  async read(options: AbortOptions & { timeoutMs?: number }): Promise<number> {
    this.#next ??= this.#startAfter(this.#running)
    // Avoids an unhandled rejection when no reader is waiting any more.
    this.#next.catch(() => undefined)
    const timeoutMs = options.timeoutMs ?? this.#limits.readTimeoutMs
    using deadline = withDeadline('a linearizable read', timeoutMs, options.signal)
    try {
      return await raceAbort(this.#next, deadline)
    } catch (error) {
      throw error === deadline.reason && hasCode(error, 'TIMEOUT') ? this.#port.noQuorum() : error
    }
  }

  /** `index` is undefined if the request was refused. */
  answered(id: string, index: number | undefined): void {
    // On a slow link or a busy machine, every reply may arrive after its request was retried.
    if (index === undefined ? this.#request?.id === id : this.#valid.has(id))
      this.#request?.resolve(index ?? 'refused')
  }

  failAll(reason: ShoalError): void {
    this.#stopped = reason
    this.#request?.resolve('unanswered')
  }

  async #startAfter(previous: Promise<number> | undefined): Promise<number> {
    await previous?.catch(() => undefined)
    // At least one turn, in which others may join and `#next` is set.
    await Promise.resolve()
    this.#running = this.#next
    this.#next = undefined
    return await this.#askUntilAnswered()
  }

  async #askUntilAnswered(): Promise<number> {
    using deadline = withDeadline('finding a leader', this.#limits.readTimeoutMs)
    this.#valid.clear()
    while (!deadline.aborted) {
      if (this.#stopped !== undefined) throw this.#stopped
      const answer = await this.#askOnce()
      if (typeof answer === 'number') return answer
      if (answer === 'refused') await sleep(NO_LEADER_PAUSE_MS * slowdown())
    }
    throw this.#port.noQuorum()
  }

  async #askOnce(): Promise<Answer> {
    const { promise, resolve } = Promise.withResolvers<Answer>()
    const id = `${this.#port.prefix}/${++this.#asked}`
    this.#request = { id, resolve }
    this.#valid.add(id)
    const timer = adaptiveTimeout(() => resolve('unanswered'), this.#limits.readRetryMs)
    try {
      this.#port.ask(id)
      return await promise
    } finally {
      timer.clear()
      this.#request = undefined
    }
  }
}
