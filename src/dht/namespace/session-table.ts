import { minOf, ShoalError, toWire } from '../../base/index.ts'
import type { NamespaceLimits } from '../config.ts'
import type { NamespaceResult, SessionSeq } from './namespace-commands.ts'

/** Sessions per snapshot part; each has up to 64 results. */
const SESSIONS_IN_PART = 32

interface Session {
  /** Log time of its last mutation. */
  seenMs: number
  /** The results of sequence numbers up to this one have been evicted. */
  forgottenSeq: number
  results: Map<number, NamespaceResult>
}

/** One session in a snapshot. */
export type SessionRow = [
  clientId: string,
  seenMs: number,
  forgottenSeq: number,
  results: [number, NamespaceResult][],
]

/**
 * Client sessions for exactly-once mutations (Raft thesis §6.3): a duplicate gets the cached result. Eviction depends
 * only on log time and log order, so it is the same on every peer. Sessions are stored in LRU order.
 */
export class SessionTable {
  readonly #limits: NamespaceLimits
  readonly #sessions = new Map<string, Session>()

  constructor(limits: NamespaceLimits) {
    this.#limits = limits
  }

  /** The cached result; UNKNOWN_OUTCOME if it was evicted; undefined for a new mutation. */
  cachedResult({ clientId, seq }: SessionSeq): NamespaceResult | undefined {
    const session = this.#sessions.get(clientId)
    if (session === undefined) return undefined
    const result = session.results.get(seq)
    if (result !== undefined || seq > session.forgottenSeq) return result
    const what = `request ${seq} of client ${clientId}`
    const error = new ShoalError('UNKNOWN_OUTCOME', { what }, `the answer to ${what} is no longer remembered`)
    return { ok: false, error: toWire(error) }
  }

  cacheResult({ clientId, seq }: SessionSeq, result: NamespaceResult, timeMs: number): void {
    const session = this.#sessions.get(clientId) ?? { seenMs: timeMs, forgottenSeq: 0, results: new Map() }
    session.seenMs = timeMs
    session.results.set(seq, result)
    if (session.results.size > this.#limits.resultsPerSessionMax) {
      const oldest = minOf(session.results.keys())
      session.results.delete(oldest)
      session.forgottenSeq = Math.max(session.forgottenSeq, oldest)
    }
    this.#sessions.delete(clientId)
    this.#sessions.set(clientId, session)
    this.#evict(timeMs)
  }

  /** Excludes a jump in log time from the sessions' idle time. */
  onTimeJump(jumpMs: number): void {
    for (const session of this.#sessions.values()) session.seenMs += jumpMs
  }

  #evict(timeMs: number): void {
    for (const [clientId, session] of this.#sessions) {
      const idle = timeMs - session.seenMs > this.#limits.sessionIdleMs
      if (!idle && this.#sessions.size <= this.#limits.sessionsMax) return
      this.#sessions.delete(clientId)
    }
  }

  /** Returns small parts, so that restoring can yield between them. */
  snapshot(): SessionRow[][] {
    const rows = [...this.#sessions].map(([clientId, session]): SessionRow => [
      clientId,
      session.seenMs,
      session.forgottenSeq,
      [...session.results],
    ])
    const parts = Math.ceil(rows.length / SESSIONS_IN_PART)
    return Array.from({ length: parts }, (_, at) =>
      rows.slice(at * SESSIONS_IN_PART, (at + 1) * SESSIONS_IN_PART),
    )
  }

  /** Adds the sessions of one part of a snapshot. */
  restore(rows: readonly SessionRow[]): void {
    for (const [clientId, seenMs, forgottenSeq, results] of rows) {
      this.#sessions.set(clientId, { seenMs, forgottenSeq, results: new Map(results) })
    }
  }

  get size(): number {
    return this.#sessions.size
  }
}
