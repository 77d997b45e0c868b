import type { ProgressState, LogLife } from './raft-types.ts'

/**
 * What the leader knows of one peer's log (etcd `tracker.Progress`).
 *
 * - probe: the leader does not know where the two logs agree. It sends one append, and the next after a reply to it or
 *   to a heartbeat.
 * - replicate: the leader sends ahead, at most `inflightMax` appends without a reply.
 * - snapshot: the leader no longer has the entries that the peer needs. It sent a snapshot and waits for its arrival.
 */
export class RaftProgress {
  /**
   * The highest index known to be durable on the peer and to match the leader's log.
   * Invariant: at most the leader's last index. It never decreases, except on `reset`.
   */
  match = 0
  /** Whether the peer has acknowledged an append. Invariant: `match` is 0 while this is false. */
  answered = false
  /**
   * The index of the next entry to send. In `replicate`, the entries in (match, next) are in flight.
   * Invariant: 0 <= match < next.
   */
  next: number
  /** Invariant: changes only in `#enter`, which clears the appends in flight. */
  state: ProgressState = 'probe'
  /** The commit index in the last append sent. Invariant: at most the leader's commit index; it may exceed `match`. */
  sentCommit = 0
  /** When the peer last replied; initially, when tracking began. Invariant: never decreases. */
  heardMs: number
  /** The same instant on the `awakeMs` clock, which excludes the leader's stalls. Invariant: at most `heardMs`. */
  heardAwakeMs: number
  /** As last reported by the peer; undefined if it never lost its log. Invariant: the number never decreases. */
  life: LogLife | undefined
  /** The peer's last heartbeat reply asked not to be made leader: it is stopping or short of disk space. */
  unfit = false
  /** The commit index at the previous heartbeat. A learner that has reached it can be left to the tree. */
  goal = Infinity
  /**
   * The index of the snapshot in flight. Valid only in `snapshot`, which has no timeout: the driver reports the
   * outcome.
   */
  snapshotIndex = 0
  /** A probe is unanswered, which pauses appends. Invariant: false outside `probe`. */
  #probeSent = false
  /** Unacknowledged appends, by ascending index. Invariant: at most `inflightMax`, and none outside `replicate`. */
  #inflight: { lastIndex: number; bytes: number }[] = []
  /** The flow-control window: `replicate` pauses at this many unacknowledged appends. */
  readonly #inflightMax: number

  constructor(next: number, now: { nowMs: number; awakeMs: number }, inflightMax: number) {
    this.next = next
    this.heardMs = now.nowMs
    this.heardAwakeMs = now.awakeMs
    this.#inflightMax = inflightMax
  }

  heard(now: { nowMs: number; awakeMs: number }): void {
    this.heardMs = now.nowMs
    this.heardAwakeMs = now.awakeMs
  }

  get paused(): boolean {
    if (this.state === 'probe') return this.#probeSent
    return this.state === 'snapshot' || this.#inflight.length >= this.#inflightMax
  }

  get inflightBytes(): number {
    return this.#inflight.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Records a sent append that ends at `lastIndex` and has `bytes` of entries. */
  sent(bytes: number, lastIndex: number): void {
    if (this.state === 'probe') {
      this.#probeSent = true
    } else if (bytes > 0) {
      this.next = lastIndex + 1
      this.#inflight.push({ lastIndex, bytes })
    }
  }

  /** Records an acknowledgement. Returns true if it advances `match` or answers a probe. */
  acknowledged(match: number): boolean {
    const answersProbe = this.state === 'probe' && match === this.match
    const advances = match > this.match
    this.answered = true
    if (advances) this.match = match
    this.next = Math.max(this.next, match + 1)
    while (this.#inflight.length > 0 && this.#inflight[0]!.lastIndex <= match) this.#inflight.shift()
    return advances || answersProbe
  }

  /**
   * Handles a rejected append (etcd's `MaybeDecrTo`). Returns whether to send another.
   * @param agreement the highest index at which the logs may match
   */
  backUp(rejected: number, agreement: number): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false
      this.becomeProbe()
      return true
    }
    if (this.state !== 'probe' || this.next - 1 !== rejected) return false
    // The peer lacks entries that it acknowledged. The next heartbeat makes it start a new `LogLife`.
    if (rejected === this.match) return false
    this.next = Math.max(Math.min(rejected, agreement + 1), this.match + 1)
    this.#probeSent = false
    return true
  }

  /** The peer has started a new `LogLife`, which invalidates all progress. */
  reset(life: LogLife, next: number): void {
    this.life = life
    this.match = 0
    this.answered = false
    this.snapshotIndex = 0
    this.sentCommit = 0
    this.next = next
    this.#enter('probe')
  }

  /** A heartbeat reply shows that the link works, so unanswered appends may be lost. Allows one more. */
  resume(): void {
    this.#probeSent = false
    if (this.#inflight.length >= this.#inflightMax) this.#inflight.shift()
  }

  becomeProbe(): void {
    this.next = Math.max(this.match, this.state === 'snapshot' ? this.snapshotIndex : 0) + 1
    this.#enter('probe')
  }

  becomeReplicate(): void {
    this.next = this.match + 1
    this.#enter('replicate')
  }

  becomeSnapshot(snapshotIndex: number): void {
    this.snapshotIndex = snapshotIndex
    this.#enter('snapshot')
  }

  /** The snapshot did not arrive: probe from what is known. */
  abandonSnapshot(): void {
    this.snapshotIndex = 0
    this.becomeProbe()
  }

  #enter(state: ProgressState): void {
    this.state = state
    this.#probeSent = false
    this.#inflight = []
  }
}
