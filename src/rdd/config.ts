/** Task scheduling, retries and speculative execution. */
export const SCHEDULER = {
  /**
   * The session lease, renewed every third of it. On expiry the session's jobs are cancelled and its outputs dropped.
   */
  leaseMs: 15_000,
  /** How long a new leader retains running attempts and sealed results until their job is resubmitted. */
  orphanMs: 15_000,
  /** How long a running job waits for a peer with its resources before it fails. Enough for a restart. */
  resourceWaitMs: 60_000,
  /** Failures of user code in one task before the job fails (Spark's `spark.task.maxFailures`). */
  userFailuresMax: 4,
  /**
   * Unreadable inputs, and writes that failed during failovers, per task before the job fails. Prevents endless retries.
   * Map outputs that were lost with their executor do not count.
   */
  fetchFailuresMax: 16,
  /** Workers that a task may kill before it counts as poison. Usually its first executor detects that already. */
  poisonWorkers: 2,
  /** Temporary peers that may be lost under a task. It then runs on permanent peers, so that it can finish. */
  temporaryLossesMax: 3,
  /** Permanent peers that may then be lost under it, before it counts as poison. */
  poisonPeers: 2,
  /** How long an executor gets no tasks that others can run, after a task found its disk full. */
  diskFullMs: 15_000,
  /**
   * How long a task waits for the busy peer that caches its input, counted from the job's last cache-local launch.
   * Shorter than `spark.locality.wait`: unless a worker frees up every few milliseconds, waiting does not pay.
   */
  localityWaitMs: 500,
  /** The fraction of a stage's tasks that must finish before speculation starts (`spark.speculation.quantile`). */
  speculationQuantile: 0.75,
  /** While no task waits, speculation starts at this fraction of a stage for tasks on an executor that has finished none of it in time. */
  slowPeerQuantile: 0.5,
  /** A straggler has run for this multiple of the median task duration. */
  speculationMultiplier: 2,
  /** On a slow executor, a straggler has run for this multiple of the median, and at least `speculationMinMs` longer. */
  lateMultiplier: 1.1,
  /** The minimum run time of a straggler. A shorter delay is not worth a worker. */
  speculationMinMs: 1_000,
  /** Pending tasks that are scanned for a data-local placement before a non-local one is accepted. */
  lookAheadMax: 512,
  /** The interval of progress updates to the requester. Shorter jobs send none. */
  progressEveryMs: 200,
  /**
   * A job without locality preferences starts on the leader's executor, which costs no messages. It is spread to all
   * executors when no task ends within this interval, which bounds the time lost.
   */
  leaderLocalCheckMs: 10,
  /** A leader-local job is also spread when its estimated remaining time exceeds this. */
  leaderLocalLeftMs: 50,
  /** The longest that a job stays leader-local. */
  leaderLocalMaxMs: 100,
  /** How long a worker may idle, or a job starve, before tasks queued at executors are recalled and reassigned. */
  idleMs: 20,
  /** The maximum of the exponential backoff between recalls that return no task. */
  recallBackoffMaxMs: 500,
  /** Tombstones of ended jobs, which stop a late resubmission from restarting them. The oldest are evicted. */
  endedMax: 1_000,
  /** Reports buffered for a peer whose inventory is pending. Later ones are dropped, and their tasks run again. */
  earlyReportsMax: 10_000,
  /** The most tasks that one program is assigned per worker, on average. Queueing hides the round trip to the leader for tiny tasks. */
  queueDepthMax: 64,
  /** The most tasks that one program is assigned per worker while they are not known to be tiny, since others wait behind them. */
  unknownDepthMax: 16,
  /** The work that may always be queued per worker, estimated from the session's recent tasks. */
  queueMs: 10,
  /** The work that may be queued per worker if it is at most a quarter of the worker's share of the pending tasks. */
  manyQueueMs: 100,
  /** The work that may be queued per worker whose peer caches the tasks' input. */
  cachedQueueMs: 100,
  /** Executors prefetch buckets if the mean input of a task is at most this. */
  smallInputBytes: 256 * 1024,
  /** A stage's input is scattered if it has at least this many holders. Its tasks then go to executors in batches. */
  scatteredHoldersMin: 6,
  /** The most that a task with scattered input reads from one holder, on average. */
  scatteredBytesMax: 32 * 1024,
  /** For each holder, such a task stays this long at its executor before it is stolen. */
  refetchHolderMs: 10,
  /** The upper bound of that time. */
  refetchMaxMs: 1_000,
  /** A stage with scattered input runs on few *readers*. They may always form this many pairs with its holders. */
  freePairs: 100,
  /** The bytes of input that pay for a further pair. */
  pairBytes: 256 * 1024,
  /** The fewest readers. If one hangs, another shows that the stage could go on. */
  readersMin: 2,
  /** Costlier tasks get more readers. This much of each worker's time counts as compiling, and not as their cost. */
  readerWarmUpMs: 200,
  /** A task costs its processor time, but at least this share of its duration. */
  readerWaitShare: 0.25,
  /** The stage is opened to all executors if no task ends in this time for each holder, or in `refetchMaxMs`. */
  readerStallHolderMs: 20,
  /** The same limit until the first reader has connected to the holders and fetched its first input. */
  readerInputMaxMs: 10_000,
  /** The most tasks that a reader is assigned per worker. */
  readerDepthMax: 32,
  /** The same before the cost of the tasks is known. */
  readerFirstDepthMax: 8,
  /** A reader gets further tasks when it has this many per worker, or a quarter of a shorter queue. */
  readerRefillDepth: 2,
  /** Shorter round trips occur within one busy host, and are ignored. */
  roundTripMinMs: 5,
  /** Tasks shorter than this many round trips are queued ahead at executors, which prefetch their buckets. */
  shortTaskRoundTrips: 10,
  /** The round trips that such a queue covers: the result to the requester, the report, and the next task. */
  queueRoundTrips: 3,
  /** The cost of moving a queued task: its recall and another fetch. It is added to `idleMs`. */
  recallRoundTrips: 2,
  /**
   * A peer is slow if the median peer's link is faster by this factor. Observed rates of equal links differ by less.
   */
  slowLinkFactor: 4,
  /** The least time that its transfers must have taken. In a shorter one, a busy processor looks like a slow link. */
  slowLinkSampleMs: 500,
  /**
   * Beyond its share of a shuffle, a slow peer gets the bytes that its link carries in this fraction of the stage's run
   * time.
   */
  slowLinkShare: 0.5,
  /** The minimum of that allowance, too short to notice. */
  slowLinkMinMs: 20,
  /** The longest that a slow peer is denied map tasks while their output size is unknown. */
  firstOutputWaitMs: 1_000,
  /**
   * Without a new sample, a slow peer's expected rate doubles in this time or, if longer, in the time it has been slow.
   */
  rateDoublingMs: 30_000,
  /** The upper bound of that doubling time. */
  rateDoublingMaxMs: 300_000,
} as const

/** Async user functions, as in `mapAsync` and `forEach`. */
export const ASYNC_CALLS = {
  /** The default number of concurrent calls per partition: enough to hide network latency. */
  concurrency: 16,
  /** The memory of results that wait for an earlier, slow call. At this size no further call begins. */
  aheadBytesMax: 16 * 1024 * 1024,
  /** The longest Retry-After that a task waits for: enough for a quota per minute, but not for one per day. */
  retryAfterMaxMs: 300_000,
  /** The default of `stopAfterFailures` for an operator with `onError`. */
  stopAfterFailures: 20,
  /** A task of this many calls, or a job of this many rows, stops if none of its calls succeeds. */
  allFailedMin: 10,
  /** One bad row fails a whole call of `mapBatches`, so a stream that has had a success stops only after this many. */
  allFailedBatchesMin: 3,
  /** A job of this many calls warns if `onError` has replaced more than half of them. */
  mostFailedMin: 20,
  /** How often a running task reports the counts of its calls. */
  reportEveryMs: 1_000,
} as const

/** Many small files, or other small parts of files, share partitions. */
export const SMALL_PARTS = {
  /** Up to this number of partitions, each file has its own. */
  ungroupedMax: 64,
  /** Beyond it, adjacent small files are grouped up to this size: a quarter of a second of parsing. */
  groupBytes: 4 * 1024 * 1024,
  /** The cost of opening a file (`spark.sql.files.openCostInBytes`). */
  openBytes: 16 * 1024,
} as const

/** Limits of job events and their logs. */
export const JOB_EVENTS = {
  /** Events of task starts and ordinary ends, per job and leader. Further ones are dropped and counted. */
  taskEventsMax: 20_000,
  /** How long a finished job waits for its last task reports, which may trail the results. */
  lateMs: 500,
  /** Characters of an error message in an event. The rest is truncated. */
  messageMax: 500,
  /** Characters of an error's stack in an event. */
  stackMax: 2_000,
  /** The interval of a stage's stored `stage-calls` events: a share of its age, within bounds. */
  callsStoredMs: { min: 2_000, max: 30_000, shareOfAge: 0.02 },
  /** The period over which the rate of a running stage's calls is measured. */
  callRateWindowMs: 60_000,
  /** Input files that the events of a job list. */
  readsMax: 50,
  /** Events in one message to the requester; older ones are dropped, and can be read from the log. */
  pushedMax: 100,
  /** The size of one page of an event log. */
  replyBytesMax: 1024 * 1024,
  /** The largest page that a reader accepts. A single line may exceed `replyBytesMax`. */
  acceptedBytesMax: 8 * 1024 * 1024,
  /** Bytes of a page that are parsed at a time. */
  parsedBytes: 64 * 1024,
  /** The longest that a leader holds a long poll for new events. */
  waitMaxMs: 5_000,
  /** A partition is skewed at this multiple of its stage's median. */
  skewTimes: 5,
  /** Finished tasks that a stage needs for a meaningful median. */
  skewTasksMin: 4,
  /** Below this many records, skew in records is harmless and not reported. */
  skewRecordsMin: 10_000,
  /** Below this many bytes, skew in bytes is not reported. */
  skewBytesMin: 1024 * 1024,
  /** Below this run time, skew in time is not reported. */
  skewTimeMinMs: 1_000,
  /** The most skewed partitions that are reported per stage, worst first. */
  skewReportedMax: 3,
} as const

/** Limits of plans, results and the job history. */
export const JOBS = {
  /** Classes that one context may register. They are sent with every plan. */
  classesMax: 1_000,
  /** Packages that the closures of one job may name; more is refused with the plan. */
  packagesMax: 1_000,
  /** Ended jobs that stay listed. */
  historyMax: 200,
  /** Which of them stay: the latest ones, older failures, and some of each call site. */
  historyShares: { recent: 100, failures: 50, perOrigin: 10 },
  /** Paths in the record of a job, which every peer stores. */
  pathsMax: 8,
  /** Characters of each of those paths. */
  pathChars: 160,
  /** Starts and ends of jobs in one log entry; more go into the next. */
  changesMax: 64,
  /** A result up to this size is sent inline. A larger one is sealed and pulled. */
  inlineResultBytes: 64 * 1024,
  /** Earlier jobs that one submission may close. */
  overMax: 64,
  /** Results that are offered to their requester together. */
  offersMax: 64,
  /** A plan up to this size is sent with the first tasks. A larger one is fetched from the leader by its hash. */
  inlinePlanBytes: 64 * 1024,
  /** A larger plan is refused. Large data belongs in files or a broadcast. */
  planBytesMax: 256 * 1024 * 1024,
  /** Partitions of one RDD. A plan with more is refused, since the leader needs a few hundred bytes per task. */
  partitionsMax: 100_000,
  /** Partitions of all RDDs of a plan together. */
  planPartitionsMax: 1_000_000,
  /** The most partitions of an RDD that `explain()` accepts. The planner lists them in a `Set`, which holds no more. */
  explainedPartitionsMax: 2 ** 24,
  /** How often one task may read a partition of a source, shuffle or cache. At this limit the reads take an hour, even of no rows. */
  taskReadsMax: 2 ** 28,
  /** The longest task timeout: the limit of Node's timers. */
  taskTimeoutMaxMs: 2 ** 31 - 1,
  /** The longest that a peer holds a long poll for the end of a detached job. */
  statusWaitMs: 10_000,
  /** Out-of-order results that a requester buffers. Further ones stay at their executors until they are pulled. */
  waitingResultBytes: 64 * 1024 * 1024,
} as const

/** Bounds the condition by which a plan skips row groups. */
export const CONDITION = { depthMax: 8, partsMax: 1_000, valueBytesMax: 4_096 } as const

/** What the mesh stores about a query for display. Longer values are truncated. */
export const QUERIES = {
  /** Characters of its text in the events of each of its jobs. */
  textChars: 16_000,
  /** Characters of its text in the list of jobs, which every peer stores, and of each name in its plan. */
  nameChars: 200,
  /** Steps in its plan. Later steps run, but are not drawn. */
  stepsMax: 64,
  /** Inputs that are shown of one step. */
  inputsMax: 16,
  /** Operators, and udfs, in the profile of one step. The slowest are retained. */
  operatorsMax: 32,
  /** Computed columns that are shown of one step, and functions of one column. */
  columnsMax: 8,
  /** Characters of the name of such a column or function. */
  columnChars: 60,
  /** Cancelled queries that a leader remembers, to refuse their next job. The oldest are evicted. */
  cancelledMax: 1_000,
} as const

/** Limits of detached jobs. */
export const DETACHED = {
  /** The default retention of a result that is not fetched. */
  ttlMs: 86_400_000,
  /** The longest retention that a job may ask for. */
  ttlMaxMs: 30 * 86_400_000,
  /** Detached jobs that are running or have a retained result. Each has a record on every peer, so more are refused with BUSY. */
  jobsMax: 1_000,
} as const

/** What tasks and events report of the sampling of a long stage. */
export const SAMPLES = {
  /** The functions with the most time that are kept. */
  functionsMax: 8,
  /** Longer names of functions and files are truncated. */
  nameChars: 80,
} as const
