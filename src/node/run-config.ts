/** Limits and timers of submitted programs. */

const MIB = 2 ** 20

/** The process of a program, and requests about it. */
export const RUNS = {
  /** The resident memory of a program's process, unless `--memory` is given. */
  memoryBytes: 2_048 * MIB,
  /** The smallest `--memory`. */
  memoryBytesMin: 256 * MIB,
  /** The largest `--timeout`, which a timer can hold. */
  timeoutMaxMs: 24 * 86_400_000,
  /** The share of the memory limit for the JavaScript heap. */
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
  /** Due times in one backfill. */
  backfillMax: 1_000,
  /** Failed streams in the status of a peer. */
  failedStreamsMax: 200,
} as const

/** Limits of runs and schedules. They decide the outcome of log entries, so a change needs a new mesh version. */
export const RUN_LIMITS = {
  /** Runs on one peer at a time. Others wait. */
  perPeerMax: 4,
  /** Runs that wait or run. More are refused. */
  openMax: 500,
  /** Ended runs that the mesh remembers, with their output. */
  historyMax: 200,
  /** Which of them stay: the latest ones, older failures, and some of each name. */
  historyShares: { recent: 10, failures: 50, perOrigin: 1 },
  /** The latest checkpoints of a run, which are reported if it fails. */
  checkpointsMax: 100,
  /** Consecutive restarts of a run that is interrupted and makes no progress. */
  restartsMax: 10,
  /** An attempt of an unscheduled run that lasts this long resets the count of interruptions. */
  steadyMs: 600_000,
  /** The latest attempts that a run keeps, with their output. Stored runs may have this many. */
  attemptsMax: 21,
  /** The largest `--retries`. */
  retriesMax: 10,
  /** The pause before the first retry. It doubles for each further one. */
  retryMs: 5_000,
  /** The longest pause before a retry. */
  retryMaxMs: 300_000,
  /** Schedules in a mesh. */
  schedulesMax: 200,
  /** Characters of a name, a file name or a cron expression. */
  nameMax: 128,
  /** Characters of the reason why an attempt ended. */
  reasonMax: 500,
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
