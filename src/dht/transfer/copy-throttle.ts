import { sleep, type Clock } from '../../base/index.ts'

/** The bucket's capacity. One second's worth lets small blocks pass without delay. */
const BURST_SECONDS = 1
/** The limit stays in force this long after other work was seen, which bridges the gaps between tasks or requests. */
const BUSY_HOLD_MS = 2_000

/**
 * A token bucket that limits the total rate at which this peer pulls blocks for repair. Each chunk is charged on
 * arrival and waits out any deficit, so the rate holds for any chunk size.
 */
export class CopyThrottle {
  readonly #bytesPerSecond: number
  readonly #clock: Clock
  #tokens: number
  #filledMs: number
  #busyUntilMs = -Infinity

  /** @param bytesPerSecond more than 0; Infinity for no bound. */
  constructor(bytesPerSecond: number, clock: Clock) {
    this.#bytesPerSecond = bytesPerSecond
    this.#clock = clock
    this.#tokens = bytesPerSecond * BURST_SECONDS
    this.#filledMs = clock.nowMs()
  }

  /**
   * Passes the chunks on, at the rate that is left over by the other copies.
   * @param isIdle While it returns true, the copy competes with no other work and is not limited.
   */
  async *paced(
    source: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
    isIdle: () => boolean,
  ): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of source) {
      const nowMs = this.#clock.nowMs()
      if (!isIdle()) this.#busyUntilMs = nowMs + BUSY_HOLD_MS
      const waitMs = nowMs < this.#busyUntilMs ? this.take(chunk.byteLength) : 0
      if (waitMs > 0) await sleep(waitMs, { signal })
      yield chunk
    }
  }

  /** Charges `bytes` to the bucket, and returns how long to wait, in milliseconds. */
  take(bytes: number): number {
    if (this.#bytesPerSecond === Infinity) return 0
    const nowMs = this.#clock.nowMs()
    const filled = ((nowMs - this.#filledMs) / 1_000) * this.#bytesPerSecond
    this.#filledMs = nowMs
    this.#tokens = Math.min(this.#bytesPerSecond * BURST_SECONDS, this.#tokens + filled) - bytes
    return this.#tokens >= 0 ? 0 : Math.ceil((-this.#tokens / this.#bytesPerSecond) * 1_000)
  }
}
