/** Options and limits of the job engine: unit, reason, and what happens at the bound. */

export const SCHEDULER = {
  /** A requester not heard of for so long has its jobs cancelled and its outputs dropped. Renewed every third of it. */
  leaseMs: 15_000,
  /** What a new leader finds running or sealed waits so long for the requester to send the plan again. */
  orphanMs: 15_000,
  /** A running job waits so long for a peer with the resources that it needs, which is enough for a restart. Then it fails. */
  resourceWaitMs: 60_000,
  /** Failures by the user's code before the job fails (Spark's `spark.task.maxFailures`). */
  userFailuresMax: 4,
  /** Lost inputs, and outputs that could not be stored while leaders changed, per task before the job fails: an endless loop must end. */
  fetchFailuresMax: 16,
  /** A task that killed workers on so many peers is never tried again; mostly its first peer has found that already. */
  poisonWorkers: 2,
  /**
   * A task whose cached input is kept by a busy peer waits so long, counted from the job's last task that began near its
   * own (as `spark.locality.wait`; shorter, since a worker is free every few milliseconds or the wait is not worth it).
   */
  localityWaitMs: 500,
  /** Of a stage's tasks, done before slow ones are tried a second time elsewhere (Spark's `spark.speculation.quantile`)… */
  speculationQuantile: 0.75,
  /** …when they have run for so many times the median of the others… */
  speculationMultiplier: 2,
  /** …and for so long: a shorter delay is not worth a worker. */
  speculationMinMs: 1_000,
  /** Waiting tasks looked through for one with a place near its input, before any one goes anywhere. */
  lookAheadMax: 512,
  /** A requester is told of progress this often, and nothing of a job that is over sooner. */
  progressEveryMs: 200,
  /**
   * A job whose tasks may run anywhere runs at its leader alone at first, which costs no messages: a small one is over before
   * another peer hears of it. After so long without the end of a task there it is spread, and has lost no more than this…
   */
  nearMs: 10,
  /** …as it is when what is left of it would take longer than this by the pace so far… */
  nearLeftMs: 50,
  /** …or when it has run so long in all. */
  nearMaxMs: 100,
  /**
   * While tasks wait at one executor, a worker of another may have nothing to do for so long, and a job may have nothing that runs;
   * then those that wait are called back and handed out anew…
   */
  idleMs: 20,
  /** …and again, if none came back: after twice the time each time, up to this. */
  recallAgainMs: 500,
  /** Ended jobs that a leader remembers, so that a plan that comes late does not begin them again; the oldest go first. */
  endedMax: 1_000,
  /** Reports kept of a peer whose inventory is still awaited; later ones are dropped, and their tasks run again. */
  earlyReportsMax: 10_000,
  /** Tasks queued at an executor per worker, at most: hides the way to the leader for tiny tasks… */
  queueDepthMax: 64,
  /** …and at most so many while it is not known that they are tiny: others wait behind them. */
  unknownDepthMax: 16,
  /** Of tasks as short as the last ones of the session, so many milliseconds are queued at a worker without more ado. */
  queueMs: 10,
  /** …so many while that is at most a quarter of a worker's share of those that wait… */
  manyQueueMs: 100,
  /** …and so many where the worker's peer keeps their input, which other peers would leave to it. */
  keptQueueMs: 100,
  /** Executors prefetch the buckets of a stage of many tasks that read at most so many bytes each, on average. */
  smallInputBytes: 256 * 1024,
  /** A shorter round trip is that of one busy host, and changes nothing. */
  roundTripMinMs: 5,
  /** Tasks that take less than so many round trips are queued ahead at executors, which prefetch their buckets… */
  shortTaskRoundTrips: 10,
  /** …enough of them to last for so many round trips: the result to the requester, the report, and the next task. */
  queueRoundTrips: 3,
  /** Moving a queued task costs so many round trips, its recall and another fetch. An idle worker waits that much longer than `idleMs`. */
  recallRoundTrips: 2,
  /** A peer is slow when the median peer's link is so many times faster. Observed rates of equal links differ by less. */
  slowLinkFactor: 4,
  /** Beyond its share of a shuffle, a slow peer gets the bytes that its link carries in this part of the time that the stage has run… */
  slowLinkShare: 0.5,
  /** …and at least in this time, which nobody notices. */
  slowLinkMinMs: 20,
  /** A slow peer gets no map task until another peer's has shown how much they write, or for so long. */
  firstOutputWaitMs: 1_000,
  /** Without a new sample, the rate expected of a slow peer doubles in this time, or in the time for which it has been slow… */
  rateDoublingMs: 30_000,
  /** The maximum of that backoff. */
  rateDoublingMaxMs: 300_000,
} as const

/** Functions of the user that wait: of `mapAsync`, `forEach`, … */
export const ASYNC_CALLS = {
  /** Calls under way at once in one partition, where the program names no number: enough to hide a network's latency. */
  atOnce: 16,
} as const

/** Many small files, or other small parts of files, share partitions. */
export const SMALL_PARTS = {
  /** Up to so many partitions, each file has its own… */
  alone: 64,
  /** …from there on small neighbours are read together, up to so many bytes: a quarter of a second of parsing… */
  togetherBytes: 4 * 1024 * 1024,
  /** …where opening a file counts for so many bytes. */
  openBytes: 16 * 1024,
} as const

/** What is told and kept of what happens to jobs. */
export const JOB_EVENTS = {
  /** Events of starts and good ends of tasks, for each job and leader; more are counted, and how many is said. */
  taskEventsMax: 20_000,
  /** A requester has results before the leader hears of their tasks: a job that is done waits so long for what they did. */
  lateMs: 500,
  /** Characters of an error in an event; the rest is cut. */
  messageMax: 500,
  /** Characters of an error's stack in an event. */
  stackMax: 2_000,
  /** Files that the events of a job name as read by its stages. */
  readsMax: 50,
  /** Events in one message to the requester; older ones are dropped, and can be read from the log. */
  pushedMax: 100,
  /** Bytes of one answer to who reads a log; the rest is asked for again. */
  replyBytesMax: 1024 * 1024,
  /** Bytes of such an answer that a reader takes: one line may be longer, and older peers send 4 MiB. */
  takenBytesMax: 8 * 1024 * 1024,
  /** Bytes of it that are parsed in one go. */
  parsedBytes: 64 * 1024,
  /** How long a leader holds such an answer back when there is nothing new yet. */
  waitMaxMs: 5_000,
  /** A partition with so many times the median of its stage is called skewed… */
  skewTimes: 5,
  /** …in a stage with so many finished tasks: a median of fewer says nothing… */
  skewTasksMin: 4,
  /** …when it has so many records, bytes or ms: less slows nobody down… */
  skewRecordsMin: 10_000,
  skewBytesMin: 1024 * 1024,
  skewTimeMinMs: 1_000,
  /** …and of more than so many, the worst are named. */
  skewReportedMax: 3,
} as const

export const JOBS = {
  /** Classes that may be declared in one context: they travel with every plan. */
  classesMax: 1_000,
  /** Packages that the closures of one job may name; more is refused with the plan. */
  packagesMax: 1_000,
  /** Ended jobs that stay listed; the oldest go first. */
  historyMax: 200,
  /** Starts and ends of jobs in one log entry; more go into the next. */
  changesMax: 64,
  /** A result up to this size travels inside the task's report; a larger one is sealed and pulled. */
  inlineResultBytes: 64 * 1024,
  /** Jobs of which a submission says that they are over. */
  overMax: 64,
  /** Results that are offered to their requester together. */
  offersMax: 64,
  /** A plan up to this size rides with the first tasks; a larger one is fetched from the leader by its hash. */
  inlinePlanBytes: 64 * 1024,
  /** A plan larger than this is refused: data belongs into files or a broadcast. */
  planBytesMax: 256 * 1024 * 1024,
  /** Partitions of one RDD: a leader keeps some hundred bytes a task, so a plan with more is refused… */
  partitionsMax: 100_000,
  /** …as is one whose RDDs have more together. */
  planPartitionsMax: 1_000_000,
  /** Longest time limit of a task: what timers of Node can count. */
  taskTimeoutMaxMs: 2 ** 31 - 1,
  /** Who asks how a detached job stands may have the answer wait so long for its end; then asks again. */
  standingWaitMs: 10_000,
  /** Bytes of results that wait at their requester for their turn; executors keep further ones until they are pulled. */
  waitingResultBytes: 64 * 1024 * 1024,
} as const

/** What the mesh stores about a query, to show it. The requester cuts what is longer. */
export const QUERIES = {
  /** Characters of its text in the events of each of its jobs. */
  textChars: 16_000,
  /** Characters of its text in the list of jobs, which every peer stores, and of each name in its plan. */
  nameChars: 200,
  /** Steps in its plan. Later steps run, but are not drawn. */
  stepsMax: 64,
  /** Inputs that are shown of one step. */
  inputsMax: 16,
  /** Cancelled queries whose next job a leader refuses; the oldest go first. */
  cancelledMax: 1_000,
} as const

export const DETACHED = {
  /** A result waits so long to be taken, unless the job says otherwise… */
  ttlMs: 86_400_000,
  /** …and at most so long: what nobody takes is not kept for ever. */
  ttlMaxMs: 30 * 86_400_000,
  /** Detached jobs that run or whose results wait; one more is refused (BUSY): each has a record on every peer. */
  jobsMax: 1_000,
} as const
