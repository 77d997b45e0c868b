/** Distributing broadcast values along chains of peers. */
export const BROADCAST = {
  /** The largest serialized value. Larger ones are refused, and belong in a file. */
  valueBytesMax: 1024 * 1024 * 1024,
  /** The target number of pieces per value, each with a hash. Every peer of a chain adds one piece of delay. */
  pieces: 128,
  /** The smallest piece. A value of this size needs no chain: all peers fetch it from the tracker. */
  pieceBytesMin: 64 * 1024,
  /** The largest piece. */
  pieceBytesMax: 4 * 1024 * 1024,
  /** How often a fetching peer reports its progress to the tracker and learns its source. */
  reportMs: 500,
  /** A peer is removed from the chain after this long without a report. */
  silentMs: 3_000,
  /** A peer is slow if its source received this many times faster. */
  slowTimes: 3,
  /** Consecutive slow reports after which a peer is removed from the chain. */
  slowReports: 3,
  /** Peers that are asked for the whole value when the tracker names no source that works. */
  askedMax: 8,
  /** Pause before sources that have failed, or are busy, are tried again. */
  retryMs: 100,
  /** Tasks that need a value fail when no peer has received any of it for this long. */
  stallTimeoutMs: 30_000,
  /** Ids of destroyed broadcasts that a peer remembers, to give late tasks a clear error. The oldest are evicted. */
  destroyedMax: 10_000,
} as const

/** The rows of `parallelize`, when they are too large to be sent in the plan. */
export const ROWS = {
  /** In a mesh on loopback, rows up to this size stay in the plan: there, pulling them costs more than copying them. */
  oneMachineBytes: 4 * 1024 * 1024,
  /** A partition is fetched, verified and stored in pieces of this size. */
  pieceBytes: 1024 * 1024,
  /** Concurrent piece fetches per task. */
  piecesAtOnce: 3,
  /** The total size of the partitions that are prefetched for tasks launched together. */
  readAheadBytes: 256 * 1024,
  /** The most pieces in one such prefetch. */
  requestPiecesMax: 256,
  /** A detached job stores its rows in files of this size. Each renews the time that the leader waits for the job. */
  fileBytes: 16 * 1024 * 1024,
  /** The blocks of those files: small, so that many peers can read locally. */
  blockBytes: 4 * 1024 * 1024,
} as const

/** Limits on what tasks print. */
export const TASK_OUTPUT = {
  /** Lines that an attempt may print in a burst. */
  taskBurst: 200,
  /** The sustained rate per attempt. Excess lines are counted and dropped. */
  taskPerSecond: 100,
  /** Lines that all tasks of a job may print in a burst, counted at the requester. */
  jobBurst: 1_000,
  /** The sustained rate per job. */
  jobPerSecond: 500,
  /** Characters of one line. The rest is truncated. */
  lineCharsMax: 4_096,
  /** The longest that a line waits for its batch to fill. */
  lingerMs: 100,
  /** Lines per batch. */
  batchLines: 50,
  /** Lines of one job that wait at a peer for the requester; more are counted and left out. */
  waitingLinesMax: 2_000,
  /**
   * How long an ending attempt waits for its lines to be delivered, so that an absent requester does not stall the job.
   */
  flushMs: 1_000,
  /** How long the leader may take to accept lines. */
  leaderTimeoutMs: 5_000,
  /** Lines of a job that the leader stores in a burst. */
  storedBurst: 1_000,
  /** The sustained rate of stored lines, so that a long job has late lines too. */
  storedPerSecond: 2,
  /** The most stored lines per job. */
  storedLinesMax: 10_000,
  /** The most stored characters per job. */
  storedCharsMax: 2_000_000,
} as const

/** Sending accumulator updates to the requester. */
export const ACCUMULATOR = {
  /** The serialized size of one task's updates. More fails the task: such data should be a result. */
  updateBytesMax: 16 * 1024 * 1024,
  /** The largest piece of them in one message. */
  pieceBytes: 256 * 1024,
  /** The initial backoff when the requester is unreachable. It doubles with each retry. */
  retryMs: 100,
  /** The maximum of that backoff. */
  retryMaxMs: 2_000,
  /** Shuffles whose map updates are deduplicated. The oldest are evicted, and would count again. */
  shufflesMax: 10_000,
  /** The same for persisted RDDs, each in one action. */
  cachesMax: 1_000,
} as const
