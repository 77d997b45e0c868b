/** Monotonic milliseconds. Machines get the time with each event; only drivers read a clock. */
export interface Clock {
  /** Never decreases. The origin is arbitrary. */
  nowMs(): number
}

export const systemClock: Clock = { nowMs: () => performance.now() }
