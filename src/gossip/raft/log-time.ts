interface Known {
  timeMs: number
  /** The local monotonic time at which log time was `timeMs`. */
  atMs: number
}

/** Bounds on the rate of log time, relative to the monotonic clock, while it is slewing. */
const SLOWEST = 0.75
const FASTEST = 1.25

/**
 * The clock for replicated leases, sessions and ages. It tracks the leader's wall clock, because users read it as
 * dates, but a wall clock that jumps must not expire or extend anything. So log time is slewed, as in NTP: it runs up
 * to a quarter faster or slower than the monotonic clock until it matches the wall clock. It steps only after the whole
 * mesh has been down.
 */
export class LogTime {
  #known: Known | undefined

  /** Records the time of a command from a live leader. Entries loaded from disk do not count: their age is unknown. */
  heard(timeMs: number, nowMs: number): void {
    if (this.#known === undefined || timeMs > this.#known.timeMs) this.#known = { timeMs, atMs: nowMs }
  }

  /** The timestamp for a command that this leader appends now; at least `lastTimeMs`, that of the previous entry. */
  next(wallMs: number, lastTimeMs: number, nowMs: number): number {
    const known = this.#known
    // Stored unrounded, or steps below a millisecond would never advance the time.
    const timeMs = Math.max(lastTimeMs, known === undefined ? wallMs : slewed(known, wallMs, nowMs))
    this.#known = { timeMs, atMs: nowMs }
    return Math.floor(timeMs)
  }
}

function slewed({ timeMs, atMs }: Known, wallMs: number, nowMs: number): number {
  const elapsedMs = nowMs - atMs
  const slowest = timeMs + elapsedMs * SLOWEST
  const fastest = timeMs + elapsedMs * FASTEST
  return Math.min(Math.max(wallMs, slowest), fastest)
}
