import { exponentialBackoff } from '../../base/time/backoff.ts'
import type { RaftContext } from './raft-context.ts'

/** Cap on the backoff of announcements, in multiples of `announceMs`. */
const BACKOFF_FACTOR_MAX = 12

/**
 * A leader's announcements over gossip, for the peers that it does not reach otherwise. Each costs every peer a
 * signature check, so they back off while nothing changes.
 */
export class RaftAnnouncer {
  readonly #context: RaftContext
  readonly #term: number
  #lastMs = -Infinity
  #repeats = 0

  constructor(context: RaftContext, term: number) {
    this.#context = context
    this.#term = term
  }

  /** Some peer may not know the leader. */
  resetBackoff(): void {
    this.#repeats = 0
  }

  announceIfDue(): void {
    const { nowMs, options, log, out, hasTree } = this.#context
    const factor = exponentialBackoff(1, Math.max(this.#repeats - 1, 0), BACKOFF_FACTOR_MAX)
    if (nowMs < this.#lastMs + factor * options.announceMs) return
    this.#lastMs = nowMs
    this.#repeats++
    const message = { type: 'leader-here', term: this.#term, commit: log.commitIndex } as const
    out.late({ type: 'publish', topic: 'leader', message: hasTree ? { ...message, hasTree } : message })
  }
}
