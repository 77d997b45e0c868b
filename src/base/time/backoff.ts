import { sleep, type AbortOptions } from './deadline.ts'
import { slowdown } from './overload.ts'

/** Retries that may happen at once, such as those of all requests that a dead peer leaves behind. */
const BURST = 500
/** The sustained rate of retries. An overloaded process divides it by its slowdown. */
const RETRIES_PER_SECOND = 200
/** The longest delay that a spent budget imposes, so that recovery is noticed soon. */
const DELAY_MAX_MS = 2_000

/** A token bucket that bounds the rate of retries, so that failures caused by overload do not add to it. */
export class RetryBudget {
  #tokens = BURST
  #atMs = 0

  /** Takes a token, and returns how long the retry has to wait for it. */
  take(nowMs: number, factor: number): number {
    const perMs = RETRIES_PER_SECOND / 1_000 / factor
    const refilled = Math.min(this.#tokens + Math.max(nowMs - this.#atMs, 0) * perMs, BURST)
    this.#tokens = Math.max(refilled - 1, -DELAY_MAX_MS * perMs)
    this.#atMs = nowMs
    return Math.max(-this.#tokens / perMs, 0)
  }
}

const processBudget = new RetryBudget()

/** The delay after this many earlier retries: `first`, doubled for each of them, and at most `max`. It has no jitter. */
export function exponentialBackoff(first: number, retries: number, max = Infinity): number {
  // The power must stay finite, because zero times infinity is NaN.
  return Math.min(first * 2 ** Math.min(retries, 32), max)
}

export interface BackoffOptions {
  /** The first delay. Each further one is twice as long. */
  minMs: number
  /** The longest delay, unless the retry budget is spent. */
  maxMs: number
}

/** Exponential backoff with jitter. All instances in a process share one retry budget. */
export class Backoff {
  readonly #options: BackoffOptions
  #retries = 0

  constructor(options: BackoffOptions) {
    this.#options = options
  }

  /** Counts a retry, and returns the delay before it. */
  nextMs(): number {
    const { minMs, maxMs } = this.#options
    const delayMs = exponentialBackoff(minMs, this.#retries++, maxMs)
    const jitter = 1 - Math.random() / 2
    return jitter * Math.max(delayMs, processBudget.take(performance.now(), slowdown()))
  }

  async wait(options: AbortOptions = {}): Promise<void> {
    await sleep(this.nextMs(), options)
  }

  /** Returns to the first delay, after a success. */
  reset(): void {
    this.#retries = 0
  }
}
