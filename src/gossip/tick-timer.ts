import { timerMs, type Clock } from '../base/index.ts'

/** One timer for a machine's next deadline. */
export class TickTimer {
  readonly #clock: Clock
  readonly #slackMs: number
  readonly #onTick: () => void
  #timer: NodeJS.Timeout | undefined
  #atMs = Infinity

  /** @param slackMs a tick may be this early, so that a burst of messages does not set the timer for each */
  constructor(clock: Clock, slackMs: number, onTick: () => void) {
    this.#clock = clock
    this.#slackMs = slackMs
    this.#onTick = onTick
  }

  /** An infinite deadline stops the timer. */
  set(atMs: number): void {
    if (atMs >= this.#atMs && atMs <= this.#atMs + this.#slackMs) return
    this.clear()
    if (atMs === Infinity) return
    this.#atMs = atMs
    // Node's timers may fire a millisecond early.
    const delayMs = timerMs(Math.ceil(Math.max(atMs - this.#clock.nowMs(), 0)) + 1)
    this.#timer = setTimeout(() => {
      this.#atMs = Infinity
      this.#onTick()
    }, delayMs)
  }

  clear(): void {
    clearTimeout(this.#timer)
    this.#atMs = Infinity
  }
}
