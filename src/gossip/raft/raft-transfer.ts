import type { PeerId } from '../../base/index.ts'
import type { RaftContext } from './raft-context.ts'
import type { RaftProgress } from './raft-progress.ts'

/** A transfer of leadership (thesis §3.10): the leader pauses proposals until a voter has all entries, and has it campaign. */
export class RaftTransfer {
  readonly #context: RaftContext
  readonly #term: number
  readonly #progress: ReadonlyMap<PeerId, RaftProgress>
  #pending: { to: PeerId; sinceMs: number; isSent: boolean } | undefined

  constructor(context: RaftContext, term: number, progress: ReadonlyMap<PeerId, RaftProgress>) {
    this.#context = context
    this.#term = term
    this.#progress = progress
  }

  /** A new entry would cost the transferee its election. The pause is short, because the transferee may be dead. */
  get pausesProposals(): boolean {
    const to = this.#targetWithin(2 * this.#context.options.heartbeatMs)
    return to !== undefined && this.#progress.get(to)?.unfit === false
  }

  begin(to: PeerId): void {
    const { log, awakeMs, options } = this.#context
    // Two transferees would split the vote.
    if ((this.#targetWithin(options.electionMinMs) ?? to) !== to) return
    if (!log.voters.includes(to) || this.#progress.get(to)?.life?.forgot === true) return
    this.#pending = { to, sinceMs: awakeMs, isSent: false }
    this.sendIfCaughtUp()
  }

  sendIfCaughtUp(): void {
    const { log, out, options } = this.#context
    const to = this.#targetWithin(2 * options.heartbeatMs)
    if (
      to === undefined ||
      this.#pending?.isSent !== false ||
      this.#progress.get(to)?.match !== log.lastIndex
    )
      return
    this.#pending.isSent = true
    out.late({ type: 'send', to, message: { type: 'timeout-now', term: this.#term } })
  }

  #targetWithin(windowMs: number): PeerId | undefined {
    const pending = this.#pending
    return pending !== undefined && this.#context.awakeMs - pending.sinceMs < windowMs
      ? pending.to
      : undefined
  }
}
