import type { FeedState, LogLife } from './raft-types.ts'

/**
 * What the leader knows of one peer's log (etcd `tracker.Progress`).
 *
 * - probe: the leader does not know where the two logs agree. It sends one append, and the next after a reply to it or
 *   to a heartbeat.
 * - replicate: the leader sends ahead, at most `inflightMax` appends without a reply.
 * - snapshot: the leader no longer has the entries that the peer needs. It sent a snapshot and waits for its arrival.
 */
export class RaftProgress {
  /** The peer has acknowledged every entry up to this one as durable. */
  match = 0
  /** The peer has answered in this term; until then `match` and `heardMs` are only where counting begins. */
  answered = false
  /** Next index to send. */
  next: number
  state: FeedState = 'probe'
  /** The highest commit index that the leader told the peer. */
  commitTold = 0
  /** When the peer last answered in this term. */
  heardMs: number
  /** The same, without the time during which the leader's process stood still. */
  heardAwakeMs: number
  /** Which life of its log the peer is in, by its answers; undefined in the first. */
  life: LogLife | undefined
  /** The peer has no room on its disk, so it should not lead. */
  unfit = false
  /** In the state `snapshot`: index of the snapshot. Sending may take any time; the driver reports its end. */
  snapshotIndex = 0
  /** The latest round of heartbeats that the peer answered. */
  #heardRound = 0
  /** The round that was the latest when the peer first refused an append after `match`. */
  #deniedRound: number | undefined
  #probeSent = false
  /** The appends in flight, oldest first. */
  #inflight: { lastIndex: number; bytes: number }[] = []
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

  /** An append that ends at `lastIndex` was sent, with so many bytes of entries. */
  sent(bytes: number, lastIndex: number): void {
    if (this.state === 'probe') {
      this.#probeSent = true
    } else if (bytes > 0) {
      this.next = lastIndex + 1
      this.#inflight.push({ lastIndex, bytes })
    }
  }

  /** The peer has everything up to `match`. True when that is news, or answers a probe. */
  acknowledged(match: number): boolean {
    const answersProbe = this.state === 'probe' && match === this.match
    const news = match > this.match
    this.answered = true
    if (match >= this.match) this.#deniedRound = undefined
    if (news) this.match = match
    this.next = Math.max(this.next, match + 1)
    while (this.#inflight.length > 0 && this.#inflight[0]!.lastIndex <= match) this.#inflight.shift()
    return news || answersProbe
  }

  /**
   * An append after `rejected` did not fit; `agreement` is where it might. False when nothing is to be sent for it.
   * @param round the latest round of heartbeats
   */
  backUp(rejected: number, agreement: number, round: number): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false
      this.becomeProbe()
      return true
    }
    if (this.state !== 'probe' || this.next - 1 !== rejected) return false
    if (rejected === this.match) {
      // The peer lacks what it acknowledged. The next heartbeat shows it that, and it begins a new life of its log.
      this.#deniedRound ??= round
      if (this.#heardRound <= this.#deniedRound) return false
      // A peer of 0.2.0 does not, and is fed all the same.
      this.#deniedRound = undefined
      this.match = 0
    }
    this.next = Math.max(Math.min(rejected, agreement + 1), this.match + 1)
    this.#probeSent = false
    return true
  }

  /** Another log answers than before: nothing that was known of the old one holds. */
  begin(life: LogLife, next: number): void {
    this.life = life
    this.match = 0
    this.answered = false
    this.snapshotIndex = 0
    this.commitTold = 0
    this.#deniedRound = undefined
    this.next = next
    this.#enter('probe')
  }

  /** A heartbeat came back: the link works, so what is still unanswered may be lost. */
  resume(round: number): void {
    this.#heardRound = Math.max(this.#heardRound, round)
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

  #enter(state: FeedState): void {
    this.state = state
    this.#probeSent = false
    this.#inflight = []
  }
}
