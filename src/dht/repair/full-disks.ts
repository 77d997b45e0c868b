import type { BlockId, PeerId } from '../../base/index.ts'
import { exponentialBackoff } from '../../base/time/backoff.ts'

/** The interval of probes, as a multiple of the retry delay. */
const PROBE_RETRIES = 30
/** The largest exponent of the delay before the first probe. */
const REFILLS_MAX = 4

/** A copy that its target refused for lack of space. */
export interface RefusedCopy {
  slot: number
  blockId: BlockId
  to: PeerId
}

/**
 * The peers that refuse copies because their disks are full. Repair probes each by repeating the copy that it refused,
 * and uses the peer again once that succeeds.
 *
 * Cancelling the moves to a nearly full disk frees a little of it, so it may pass the probe and fill up again. Each time
 * that happens, the first probe comes twice as late.
 */
export class FullDisks {
  readonly #probeMs: number
  readonly #full = new Map<PeerId, { copy: RefusedCopy; probeAtMs: number; refills: number }>()
  readonly #released = new Map<PeerId, { atMs: number; refills: number }>()

  constructor(retryMs: number) {
    this.#probeMs = PROBE_RETRIES * retryMs
  }

  has(peer: PeerId): boolean {
    return this.#full.has(peer)
  }

  peers(): PeerId[] {
    return [...this.#full.keys()]
  }

  add(copy: RefusedCopy, nowMs: number): void {
    const last = this.#released.get(copy.to)
    const isRefill = last !== undefined && nowMs - last.atMs < exponentialBackoff(this.#probeMs, REFILLS_MAX)
    const refills = isRefill ? Math.min(last.refills + 1, REFILLS_MAX) : 0
    this.#full.set(copy.to, { copy, probeAtMs: nowMs + exponentialBackoff(this.#probeMs, refills), refills })
  }

  release(peer: PeerId, nowMs: number): void {
    const full = this.#full.get(peer)
    if (full === undefined) return
    this.#full.delete(peer)
    this.#released.set(peer, { atMs: nowMs, refills: full.refills })
  }

  /** Whether this copy is the one that the peer refused. Another may succeed only because it began earlier, or is smaller. */
  isProbe(blockId: BlockId, to: PeerId): boolean {
    return this.#full.get(to)?.copy.blockId === blockId
  }

  /** Returns the probes that are due, and schedules the next ones. */
  takeProbes(nowMs: number): RefusedCopy[] {
    const due = [...this.#full.values()].filter(({ probeAtMs }) => probeAtMs <= nowMs)
    for (const full of due) full.probeAtMs = nowMs + this.#probeMs
    return due.map(({ copy }) => copy)
  }
}
