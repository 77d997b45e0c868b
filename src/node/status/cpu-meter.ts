import type { Clock } from '../../base/index.ts'
import { REPORT } from '../config.ts'

/** Measures CPU usage in cores over a sliding window, for `PeerReporter`. */
export class CpuMeter {
  readonly #clock: Pick<Clock, 'nowMs'>
  readonly #spentMs: () => number
  #before: { atMs: number; spentMs: number }
  #last: { atMs: number; spentMs: number }

  /** @param spentMs processor time so far */
  constructor(clock: Pick<Clock, 'nowMs'>, spentMs: () => number) {
    this.#clock = clock
    this.#spentMs = spentMs
    this.#before = this.#last = this.#now()
  }

  /** Starts a new window if one is due. The measurement includes the previous one, so it always spans a full window. */
  sample(): void {
    if (this.#clock.nowMs() - this.#last.atMs < REPORT.cpuWindowMs) return
    this.#before = this.#last
    this.#last = this.#now()
  }

  cores(): number {
    const { atMs, spentMs } = this.#now()
    const tookMs = atMs - this.#before.atMs
    return tookMs <= 0 ? 0 : Math.max(0, (spentMs - this.#before.spentMs) / tookMs)
  }

  #now(): { atMs: number; spentMs: number } {
    return { atMs: this.#clock.nowMs(), spentMs: this.#spentMs() }
  }
}

/** Processor time, by default of all threads of this process. */
export function processorMs({ user, system } = process.cpuUsage()): number {
  return (user + system) / 1_000
}
