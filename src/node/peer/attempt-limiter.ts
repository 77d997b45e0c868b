export interface AttemptLimits {
  attemptsMax: number
  windowMs: number
  sourcesMax: number
}

/** The key of all sources for which the table has no room. */
const OTHERS = '*'

/**
 * Allows each source some attempts in a window of time. An attempt counts from its start, so that many at once gain nothing.
 * There is no common limit, with which one source could lock out all others.
 */
export class AttemptLimiter {
  readonly #limits: AttemptLimits
  readonly #windows = new Map<string, { untilMs: number; attempts: number }>()

  constructor(limits: AttemptLimits) {
    this.#limits = limits
  }

  /** @returns undefined when the source must wait; else a function that takes a successful attempt off the count */
  begin(source: string, nowMs: number): (() => void) | undefined {
    const { attemptsMax, windowMs, sourcesMax } = this.#limits
    for (const [key, { untilMs }] of this.#windows) if (untilMs <= nowMs) this.#windows.delete(key)
    const key = this.#windows.has(source) || this.#windows.size < sourcesMax ? source : OTHERS
    const window = this.#windows.get(key) ?? { untilMs: nowMs + windowMs, attempts: 0 }
    this.#windows.set(key, window)
    if (window.attempts >= attemptsMax) return undefined
    window.attempts++
    return () => void window.attempts--
  }
}
