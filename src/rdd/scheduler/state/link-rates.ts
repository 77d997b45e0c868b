import { invariant } from '../../../base/errors.ts'
import { SCHEDULER } from '../../config.ts'
import type { LinkRate } from '../scheduler-types.ts'

interface Sample {
  bytesPerSecond: number
  sampledMs: number
  atMs: number
}

interface SlowLink extends Sample {
  /** The start of the current run of slow samples. */
  sinceMs: number
}

/**
 * Detects slow peers for `slowPeerFilter`, from the transfer rates that executors observe. A pair is as slow as its
 * slower end, so a peer's rate is the median of its pairs: one slow partner does not count against it.
 */
export class LinkRates {
  /** The latest sample of each pair, under both of its ends. Removed by `drop`. */
  readonly #pairs = new Map<string, Map<string, Sample>>()
  readonly #ofPeer = new Map<string, Sample>()
  #slow = new Map<string, SlowLink>()
  #typical = 0

  /** Bytes per second of the median peer. */
  get typical(): number {
    return this.#typical
  }

  /** How many peers were slow when last observed. */
  get slowCount(): number {
    return this.#slow.size
  }

  observe(peer: string, rates: readonly LinkRate[], nowMs: number): void {
    for (const { peer: other, bytesPerSecond, sampledMs } of rates) {
      // Both ends report the slower direction, which only one of them has timed.
      const earlierMs = this.#pairsOf(peer).get(other)?.sampledMs ?? 0
      const sample = { bytesPerSecond, sampledMs: Math.max(sampledMs, earlierMs), atMs: nowMs }
      this.#pairsOf(peer).set(other, sample)
      this.#pairsOf(other).set(peer, sample)
    }
    this.#update([peer, ...rates.map(other => other.peer)])
  }

  /** Forgets a lost peer, which may return on another network. */
  drop(peer: string): void {
    const others = [...this.#pairsOf(peer).keys()]
    for (const other of others) this.#pairsOf(other).delete(peer)
    this.#pairs.delete(peer)
    this.#update([peer, ...others])
  }

  /**
   * The expected rate of a slow peer, or undefined for any other. Only real transfers show that a link has recovered,
   * so the estimate rises until the peer gets work and is sampled again. The longer it has been slow, the slower the
   * rise.
   */
  ofSlow(peer: string, nowMs: number): number | undefined {
    const slow = this.#slow.get(peer)
    if (slow === undefined) return undefined
    const { rateDoublingMs, rateDoublingMaxMs } = SCHEDULER
    const doublingMs = Math.min(rateDoublingMaxMs, Math.max(rateDoublingMs, slow.atMs - slow.sinceMs))
    const expected = slow.bytesPerSecond * 2 ** ((nowMs - slow.atMs) / doublingMs)
    return expected < this.#typical ? expected : undefined
  }

  #pairsOf(peer: string): Map<string, Sample> {
    return this.#pairs.getOrInsertComputed(peer, () => new Map())
  }

  #update(changed: readonly string[]): void {
    for (const peer of changed) {
      const sample = median(this.#pairs.get(peer)?.values() ?? [])
      if (sample === undefined) this.#ofPeer.delete(peer)
      else this.#ofPeer.set(peer, sample)
    }
    this.#typical = median(this.#ofPeer.values())?.bytesPerSecond ?? 0
    const before = this.#slow
    this.#slow = new Map()
    for (const [peer, sample] of this.#ofPeer) {
      if (sample.bytesPerSecond * SCHEDULER.slowLinkFactor >= this.#typical) continue
      if (sample.sampledMs < SCHEDULER.slowLinkSampleMs) continue
      this.#slow.set(peer, { ...sample, sinceMs: before.get(peer)?.sinceMs ?? sample.atMs })
    }
  }

  assertInvariants(executors: ReadonlySet<string>): void {
    for (const peer of [...this.#pairs.keys(), ...this.#ofPeer.keys()])
      invariant(executors.has(peer), `a rate of the absent peer ${peer} is remembered`)
    invariant(2 * this.#slow.size <= executors.size, 'no more than half of the executors are slow')
  }
}

/** The upper median. */
function median(samples: Iterable<Sample>): Sample | undefined {
  const sorted = [...samples].sort((a, b) => a.bytesPerSecond - b.bytesPerSecond)
  return sorted[sorted.length >> 1]
}
