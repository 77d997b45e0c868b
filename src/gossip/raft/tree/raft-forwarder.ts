import { invariant, type PeerId } from '../../../base/index.ts'
import type { RaftContext } from '../raft-context.ts'
import { entrySizeBytes } from '../raft-log.ts'
import type { LogPosition, MessageOf, RaftEntry } from '../raft-types.ts'

/** A learner renews its subscription after this many heartbeats. It lapses after three times as many. */
export const RENEWAL_HEARTBEATS = 10
/** Further learners get no answer, and turn to another parent. */
const CHILDREN_MAX = 64

/** What every batch says of the leader. */
export type LeaderNews = Pick<MessageOf<'batch'>, 'term' | 'leader'>

interface Child {
  /** The last index that it holds or was sent. */
  index: number
  /** Sent since it last asked. At `appendBytesMax` it gets only heartbeats until it asks again. */
  bytes: number
  /** On the `awakeMs` clock. */
  expiresMs: number
}

/**
 * Sends committed entries to learners: periodically to this peer's children in the tree, and at once to one that asks.
 * Batches are not acknowledged; a learner that misses one asks again.
 */
export class RaftForwarder {
  readonly #context: RaftContext
  readonly #news: () => LeaderNews
  readonly #children = new Map<PeerId, Child>()
  /** The last index sent to each proposer, so that concurrent proposals do not each bring the same entries. */
  readonly #proposers = new Map<PeerId, number>()
  #flushed = { atMs: -Infinity, commit: 0, term: 0 }

  constructor(context: RaftContext, news: () => LeaderNews) {
    this.#context = context
    this.#news = news
  }

  /** When the children are due their next batch. */
  get dueMs(): number {
    if (this.#children.size === 0) return Infinity
    const { self, log, options } = this.#context
    const { atMs, commit, term } = this.#flushed
    const news = this.#news()
    if (news.leader !== undefined && news.term !== term) return atMs
    const intervalMs = options.learnerHeartbeatMs / (log.commitIndex > commit ? 2 : 1)
    // The roots set the pace. A learner's own timer only stands in for a parent that is late.
    return atMs + intervalMs * (log.voters.includes(self) ? 1 : 1.25)
  }

  assertInvariants(): void {
    invariant(this.#children.size <= CHILDREN_MAX, 'a forwarder has a bounded number of children')
  }

  flushIfDue(): void {
    if (this.#context.nowMs >= this.dueMs) this.#flush()
  }

  /** Passes a parent's batch on. The rate is limited, because peers with different views may form a cycle. */
  relay(): void {
    const { nowMs, options } = this.#context
    if (nowMs - this.#flushed.atMs >= options.learnerHeartbeatMs / 4) this.#flush()
  }

  connectionClosed(peer: PeerId): void {
    this.#children.delete(peer)
    this.#proposers.delete(peer)
  }

  peersChanged(): void {
    this.#proposers.clear()
  }

  /** False if the entries that follow the position are compacted. */
  canServe(position: LogPosition): boolean {
    return this.#matchOf(position) >= this.#context.log.firstIndex - 1
  }

  subscribe(peer: PeerId, position: LogPosition): void {
    const { awakeMs, options } = this.#context
    if (this.#children.size >= CHILDREN_MAX && !this.#children.has(peer)) return
    const expiresMs = awakeMs + 3 * RENEWAL_HEARTBEATS * options.learnerHeartbeatMs
    const child = { index: this.#matchOf(position), bytes: 0, expiresMs }
    this.#children.set(peer, child)
    this.#feed(peer, child)
  }

  serve(peer: PeerId, position: LogPosition): void {
    this.#send(peer, this.#matchOf(position))
  }

  /** Sends a learner the entries up to its own proposal, which has just been committed. */
  serveProposer(peer: PeerId, position: LogPosition): void {
    const { commitIndex } = this.#context.log
    const sent = this.#proposers.get(peer) ?? 0
    if (sent === commitIndex) return
    this.#proposers.set(peer, commitIndex)
    this.#send(peer, Math.max(sent, this.#matchOf(position)))
  }

  /** A restarted learner holds far more than it knows to be committed. */
  #matchOf({ commit, lastIndex, lastTerm }: LogPosition): number {
    const { log } = this.#context
    return log.termAt(lastIndex) === lastTerm
      ? Math.max(commit, Math.min(lastIndex, log.commitIndex))
      : commit
  }

  #flush(): void {
    const { nowMs, awakeMs, log } = this.#context
    const { term, leader } = this.#news()
    this.#flushed = { atMs: nowMs, commit: log.commitIndex, term: leader === undefined ? 0 : term }
    for (const [peer, child] of this.#children) {
      if (awakeMs < child.expiresMs) this.#feed(peer, child)
      else this.#children.delete(peer)
    }
  }

  #feed(peer: PeerId, child: Child): void {
    const { peers, options } = this.#context
    // A peer that has just joined may subscribe before its parent has applied the join.
    if (!peers.has(peer)) return
    for (const entry of this.#send(peer, child.index, child.bytes >= options.appendBytesMax)) {
      child.index = entry.index
      child.bytes += entrySizeBytes(entry)
    }
  }

  #send(to: PeerId, after: number, isPaused = false): RaftEntry[] {
    const { log, out, options, awakeMs } = this.#context
    const news = this.#news()
    const commit = log.commitIndex
    // If the entries are compacted, the learner sees that it is behind, and asks the leader.
    const prevIndex = after < log.firstIndex - 1 ? commit : Math.min(after, commit)
    const count = isPaused || news.leader === undefined ? 0 : commit - prevIndex
    const entries = log.slice(
      prevIndex + 1,
      Math.min(count, options.appendEntriesMax),
      options.appendBytesMax,
    )
    const prev = log.entryAt(prevIndex)
    const message: MessageOf<'batch'> = {
      type: 'batch',
      ...news,
      prevIndex,
      prevTerm: log.termAt(prevIndex)!,
      ...(prev && { prevTimeMs: prev.timeMs }),
      entries,
      commit,
    }
    // Committed entries are durable on a majority, whatever this disk holds.
    const urgent = out.mayBypassDisk(awakeMs, options.writeStallMs)
    if (urgent) out.early({ type: 'send', to, message, urgent })
    else out.late({ type: 'send', to, message })
    return entries
  }
}
