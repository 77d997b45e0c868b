import { invariant, type PeerId } from '../../base/index.ts'
import type { MembershipOptions } from '../config.ts'
import { estimatedBytes, PiggybackQueue } from './piggyback-queue.ts'
import { compareVersions } from './member-table.ts'
import type { MemberUpdate } from '../messages.ts'

/**
 * Member updates that this peer has to disseminate. All are piggybacked on pings and acks (`PiggybackQueue`); those
 * that originate here are also published, batched for `publishIntervalMs`. Bounded by the member table: each queue
 * holds only the newest update per member.
 */
export class MemberBroadcasts {
  readonly #options: MembershipOptions
  readonly #piggybacks = new PiggybackQueue()
  readonly #unpublished = new Map<PeerId, MemberUpdate>()
  #publishAtMs: number

  constructor(options: MembershipOptions, nowMs: number) {
    this.#options = options
    this.#publishAtMs = nowMs
  }

  /** Queues another peer's update for piggybacking only, since its originator has published it. */
  relay(update: MemberUpdate): void {
    this.#piggybacks.add(update)
  }

  /** Queues an update that most peers already have, for a single transmission. */
  relayOnce(update: MemberUpdate): void {
    this.#piggybacks.add(update, true)
  }

  /** Queues a locally originated update for piggybacking and publishing. */
  announce(update: MemberUpdate): void {
    this.#piggybacks.add(update)
    this.#unpublished.set(update.peerId, update)
  }

  /** Drops an unpublished update that `update` subsumes, so that few peers publish what many detect at once. */
  dropSubsumed(update: MemberUpdate): void {
    const mine = this.#unpublished.get(update.peerId)
    if (mine === undefined || compareVersions(update, mine) < 0) return
    if (mine.accusers.every(accuser => update.accusers.includes(accuser)))
      this.#unpublished.delete(update.peerId)
  }

  forget(peer: PeerId): void {
    this.#piggybacks.drop(peer)
    this.#unpublished.delete(peer)
  }

  /** When there will be something to publish. */
  get dueAtMs(): number {
    return this.#unpublished.size > 0 ? this.#publishAtMs : Infinity
  }

  /** The batches to publish now; empty until the interval has passed. */
  due(nowMs: number): MemberUpdate[][] {
    return nowMs < this.#publishAtMs ? [] : this.publishNow(nowMs)
  }

  publishNow(nowMs: number): MemberUpdate[][] {
    const { publishIntervalMs, publishBatchesMax, batchBytes } = this.#options
    this.#publishAtMs = nowMs + publishIntervalMs
    const batches: MemberUpdate[][] = []
    while (batches.length < publishBatchesMax && this.#unpublished.size > 0) {
      const updates: MemberUpdate[] = []
      let bytes = 0
      for (const update of this.#unpublished.values()) {
        const size = estimatedBytes(update)
        if (bytes > 0 && bytes + size > batchBytes) break
        bytes += size
        updates.push(update)
        this.#unpublished.delete(update.peerId)
      }
      batches.push(updates)
    }
    return batches
  }

  /**
   * The updates to piggyback on a ping or ack.
   * @param first always included, ahead of the others
   * @param members the table's size, which determines the retransmission count
   */
  piggyback(to: PeerId, first: readonly MemberUpdate[], members: number): MemberUpdate[] {
    const { retransmitFactor, batchBytes } = this.#options
    const reserved = first.reduce((bytes, update) => bytes + estimatedBytes(update), 0)
    const transmissions = retransmitFactor * Math.ceil(Math.log10(members + 1))
    const queued = this.#piggybacks.take(batchBytes, reserved, transmissions)
    return [...first, ...queued.filter(update => update.peerId !== to)]
  }

  assertInvariants(members: number): void {
    invariant(this.#piggybacks.size <= members, 'at most one piggybacked update per member')
    invariant(this.#unpublished.size <= members, 'at most one unpublished update per member')
  }
}
