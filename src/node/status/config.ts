/** Sampling a peer's load. */
export const SAMPLING = {
  /** How often an idle peer samples. A log entry, a membership change or a request for history ends the pause. */
  idleEveryMs: 20_000,
  /** A peer that uses fewer cores than this is idle, unless a job runs or the log grows. */
  idleCores: 0.05,
  /** How long after an overload a peer's links are not reported as slow. Measured rates are retained for as long. */
  overloadMemoryMs: 600_000,
} as const
