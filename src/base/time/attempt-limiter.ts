export interface AttemptLimits {
  attemptsMax: number
  windowMs: number
  sourcesMax: number
}

/** The shared key of new sources while the table is full. */
const OTHERS = '*'

/**
 * Limits each source's attempts to prove a secret, in fixed windows. Attempts count when they start, so
 * concurrency does not evade it. There is no global limit, with which one source could lock out all others.
 */
export class AttemptLimiter {
  readonly #limits: AttemptLimits
  readonly #windows = new Map<string, { untilMs: number; attempts: number }>()

  constructor(limits: AttemptLimits) {
    this.#limits = limits
  }

  /** @returns undefined if the source is over its limit; else a function that refunds a successful attempt */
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
