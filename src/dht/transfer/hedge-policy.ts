import type { FileOptions } from '../config.ts'

type HedgeOptions = Pick<FileOptions, 'hedgeFloorMs' | 'hedgeShareMax'>

export interface ReadCounts {
  reads: number
  /** How many reads were hedged, and how often the hedge won. */
  hedged: number
  won: number
}

/** The size of the latency window. */
const SAMPLES = 128
/** The largest burst of hedges: a holder that stalls affects several reads at once. */
const BUDGET_MAX = 16

/**
 * Decides when to hedge a read with a second holder: after the p95 latency, and within a budget of a small fraction of
 * all reads, so that a general slowdown does not double the load.
 */
export class HedgePolicy {
  readonly #options: HedgeOptions
  readonly #waitsMs: number[] = []
  #next = 0
  /** The remaining hedge budget. */
  #budget = 1
  #delayMs: number
  readonly counts: ReadCounts = { reads: 0, hedged: 0, won: 0 }

  constructor(options: HedgeOptions) {
    this.#options = options
    this.#delayMs = options.hedgeFloorMs
  }

  onRead(): void {
    this.counts.reads++
    this.#budget = Math.min(BUDGET_MAX, this.#budget + this.#options.hedgeShareMax)
  }

  /** Records a time to first byte. */
  observe(waitMs: number): void {
    this.#waitsMs[this.#next] = waitMs
    this.#next = (this.#next + 1) % SAMPLES
    // Recompute the percentile only periodically, because it needs a sort.
    if (this.#next % 16 !== 0) return
    const sorted = this.#waitsMs.toSorted((a, b) => a - b)
    this.#delayMs = Math.max(this.#options.hedgeFloorMs, sorted[Math.floor(sorted.length * 0.95)]!)
  }

  /** The current delay before hedging. */
  get delayMs(): number {
    return this.#delayMs
  }

  /** Takes one hedge from the budget; false if it is exhausted. */
  take(): boolean {
    if (this.#budget < 1) return false
    this.#budget -= 1
    this.counts.hedged++
    return true
  }

  /** Records that a hedge was faster. */
  won(): void {
    this.counts.won++
  }
}
