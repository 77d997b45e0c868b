/** Limits and timers of submitted programs. `RUN_LIMITS` has those that the log enforces. */

const MIB = 2 ** 20

export const RUNS = {
  /** The resident memory of a program's process, unless `--memory` is given. */
  memoryBytes: 2_048 * MIB,
  /** The smallest `--memory`. */
  memoryBytesMin: 256 * MIB,
  /** The share of that memory for the JavaScript heap. */
  heapShare: 0.75,
  /** Bytes of the stored description of a program: its arguments, variables and packages. */
  descriptionBytesMax: 4 * MIB,
  /** How long a cancelled program may take to exit before it is killed. */
  exitMs: 5_000,
  /** The timeout of one request to the mesh about a run. */
  requestTimeoutMs: 60_000,
  /** The pause before a peer repeats a report about a run. */
  retryMs: 1_000,
  /** Missed due times that are counted at once. */
  missedMax: 100,
} as const

/** The output of an attempt, which is stored in segments. */
export const RUN_OUTPUT = {
  /** Characters in a segment. */
  segmentChars: 32_768,
  /** Segments that are retained: the first one, and the latest ones. */
  segmentsMax: 64,
  /** How often the peer stores new output, and a reader looks for it. */
  everyMs: 500,
  /** How long the end of an attempt waits for its last output to be stored. */
  closeMs: 30_000,
  /** How long a reader that follows a run waits for a mesh that is unavailable. */
  outageMs: 600_000,
} as const
