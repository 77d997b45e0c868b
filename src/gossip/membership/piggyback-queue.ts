import type { PeerId } from '../../base/index.ts'
import type { MemberUpdate } from '../messages.ts'

interface QueuedUpdate {
  update: MemberUpdate
  sent: number
  once: boolean
}

/** The minimum estimated size of an update; a batch with less space left is full. */
const UPDATE_BYTES_MIN = 64
/** A batch counts as full once this many updates did not fit. */
const SKIPPED_MAX = 8

/**
 * Updates waiting to be piggybacked on pings and acks, like memberlist's `TransmitLimitedQueue`. Holds the newest one
 * per member, until it has been sent often enough to reach all peers with high probability (SWIM section 4.1).
 */
export class PiggybackQueue {
  readonly #queued = new Map<PeerId, QueuedUpdate>()
  /** The same updates, in one FIFO per transmission count. The least transmitted go first. */
  readonly #bySent: Map<PeerId, QueuedUpdate>[] = []

  get size(): number {
    return this.#queued.size
  }

  /**
   * Replaces any queued update for the same member.
   * @param once transmit it a single time
   */
  add(update: MemberUpdate, once = false): void {
    this.drop(update.peerId)
    this.#enqueue({ update, sent: 0, once })
  }

  drop(peer: PeerId): void {
    const queued = this.#queued.get(peer)
    if (queued === undefined) return
    this.#queued.delete(peer)
    this.#bySent[queued.sent]?.delete(peer)
  }

  /**
   * Takes the least transmitted updates that fit into `limitBytes`, and counts the transmission.
   * @param reservedBytes the part of the batch that the caller has used
   */
  take(limitBytes: number, reservedBytes: number, transmissionsMax: number): MemberUpdate[] {
    const taken = this.#choose(limitBytes, reservedBytes)
    for (const queued of taken) {
      this.drop(queued.update.peerId)
      queued.sent++
      if (!queued.once && queued.sent < transmissionsMax) this.#enqueue(queued)
    }
    return taken.map(queued => queued.update)
  }

  #choose(limitBytes: number, reservedBytes: number): QueuedUpdate[] {
    const chosen: QueuedUpdate[] = []
    let bytes = reservedBytes
    let skipped = 0
    for (const queue of this.#bySent) {
      for (const queued of queue.values()) {
        const size = estimatedBytes(queued.update)
        const fits = bytes === 0 || bytes + size <= limitBytes
        if (fits) {
          bytes += size
          chosen.push(queued)
        }
        if (!fits && ++skipped >= SKIPPED_MAX) return chosen
        if (bytes > limitBytes - UPDATE_BYTES_MIN) return chosen
      }
    }
    return chosen
  }

  #enqueue(queued: QueuedUpdate): void {
    this.#queued.set(queued.update.peerId, queued)
    const { sent } = queued
    while (this.#bySent.length <= sent) this.#bySent.push(new Map())
    this.#bySent[sent]!.set(queued.update.peerId, queued)
  }
}

/** Estimates an update's wire size, which is cheaper than encoding it. */
export function estimatedBytes(update: MemberUpdate): number {
  let bytes = UPDATE_BYTES_MIN + update.peerId.length
  for (const accuser of update.accusers) bytes += accuser.length + 2
  if (update.info === undefined) return bytes
  const { name, addresses, labels, resources = {} } = update.info
  bytes += 64 + name.length + labels.host.length + labels.zone.length
  for (const address of addresses) bytes += address.length + 3
  for (const label in resources) bytes += label.length + 16
  return bytes
}
