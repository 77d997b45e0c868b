export interface SilenceWatchOptions {
  /** How often the watch looks, and asks a silent remote for a sign of life. */
  intervalMs: number
  /** Silence after which the remote counts as gone. */
  limitMs: number
  /** False: nothing is under way, and it does not matter whether the remote lives. */
  isNeeded(): boolean
  /** Asks the remote for a sign of life. */
  onQuiet(): void
  onSilent(): void
}

/** Notices when a remote falls silent while requests are under way with it. */
export class SilenceWatch {
  readonly #options: SilenceWatchOptions
  #timer: NodeJS.Timeout | undefined
  #heardMs = 0
  #lookedMs = 0

  constructor(options: SilenceWatchOptions) {
    this.#options = options
  }

  /** Bytes of the remote have arrived. */
  heard(): void {
    this.#heardMs = performance.now()
  }

  /** A request is under way: watches the remote until none is. */
  start(): void {
    if (this.#timer !== undefined) return
    this.#heardMs = performance.now()
    this.#lookedMs = this.#heardMs
    this.#timer = setInterval(() => this.#look(), this.#options.intervalMs)
    this.#timer.unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  #look(): void {
    const { intervalMs, limitMs } = this.#options
    if (!this.#options.isNeeded()) return this.stop()
    const nowMs = performance.now()
    // When this process stood still, the remote's bytes may be unread. The remote is not to blame for that time.
    const lateMs = nowMs - this.#lookedMs - intervalMs
    this.#lookedMs = nowMs
    if (lateMs > intervalMs) this.#heardMs += lateMs
    const silentMs = nowMs - this.#heardMs
    if (silentMs >= limitMs) this.#options.onSilent()
    else if (silentMs >= intervalMs / 2) this.#options.onQuiet()
  }
}
