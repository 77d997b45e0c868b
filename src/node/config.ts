/** Running tasks on a peer, and reporting their results. */
export const EXECUTOR = {
  /** The delay before a peer pre-starts its first worker, so that the rest of start-up goes first. */
  warmUpAfterMs: 500,
  /** How long a cancelled task may take to stop before its worker is killed: enough to finish a slice of work. */
  cancelGraceMs: 200,
  /**
   * `cancelGraceMs` for a worker's first task with packages. If it were killed while loading them, it would lose to a
   * speculative attempt in every job.
   */
  loadGraceMs: 30_000,
  /** How many workers may exit before starting a task. Then the task goes to another peer. */
  startTriesMax: 3,
  /** Tasks sent to a worker in one batch, to amortize the overhead of tiny tasks. */
  workerBatchMax: 32,
  /** The chunk size of buckets and results on the network. */
  chunkBytes: 256 * 1024,
  /** Smaller buckets are coalesced into chunks, for the network and for workers. */
  joinedBucketBytesMax: 32 * 1024,
  /** The size of the page cache for spilled outputs, as a fraction of the output memory and in addition to it. */
  outputPagesShare: 1 / 4,
  /** Buckets up to this size are sent with the head of their reply: a streamed body costs a round trip more. */
  wholeReplyBytesMax: 60 * 1024,
  /** The size of one prefetch. The task fetches the rest itself. */
  prefetchBytesMax: 1024 * 1024,
  /** The total size of all prefetches. */
  prefetchedBytesMax: 16 * 1024 * 1024,
  /** How long a result waits for the leader to acknowledge what its task cached. Then it is sent anyway. */
  cacheReportTimeoutMs: 1_000,
  /** How long a peer may take to begin sending a cached partition. Then another is asked, or it is recomputed. */
  cacheFetchTimeoutMs: 5_000,
  /** How long sending a replica of a cached partition may make no progress. */
  copyTimeoutMs: 60_000,
  /** How long a result waits for concurrent tasks of its job, so that one message offers all their results. */
  offerLingerMs: 25,
  /** The size of such a message, well below the limit of a message head. */
  offerBytesMax: 256 * 1024,
  /** A result in a submission's reply is not acknowledged. If its job still runs after this, it is offered again. */
  reofferAfterMs: 1_000,
  /** The initial backoff before a result is offered again to an unreachable requester. */
  offerRetryMs: 200,
  /** The maximum of that backoff. */
  offerRetryMaxMs: 5_000,
  /** How long task reports are batched while tasks are queued for a worker. */
  reportLingerMs: 25,
  /**
   * Reports are sent early when at most this many tasks are queued per worker and twice as many have ended, so that the
   * leader can refill the queue in time.
   */
  refillTasks: 4,
  /** How long task reports are batched while more than `refillTasks` are queued per worker. */
  reportLingerLongMs: 100,
  /** Report messages in flight. Each waits at most `reportLingerMs` for the reply to the previous one. */
  reportsUnansweredMax: 16,
  /** The delay between attempts to report a task while no leader answers. */
  reportRetryMs: 250,
  /** The number of those attempts. They last 30 s, by when a new leader has requested the inventory. */
  reportTriesMax: 120,
  /** The size of the reports in one message, well below the limit of a message head. */
  reportBytesMax: 256 * 1024,
  /** Strings of a reported error are truncated to this, so that the error and its causes fit into a message head. */
  errorCharsMax: 8_192,
  /** Lists in the details of a reported error, such as peers or addresses, are truncated to this. */
  errorItemsMax: 32,
  /** Strings in those lists are truncated to this. */
  errorItemCharsMax: 256,
} as const

/** Requests that a peer forwards to the leader. */
export const LEADER_CALL = {
  /** The initial delay of the exponential backoff, which has jitter. */
  retryMinMs: 50,
  /** The maximum backoff. */
  retryMaxMs: 1_000,
  /** How long a peer waits for a leader before it fails with NO_QUORUM. It is short, so that callers learn soon. */
  quorumWaitMs: 3_000,
  /** `quorumWaitMs` while a file is being stored, when giving up would discard the upload. */
  storingWaitMs: 10_000,
  /** The idle timeout of one attempt. */
  tryTimeoutMs: 10_000,
} as const

/** A client's retries while there is no leader. */
export const LEADER_RETRY = {
  /** How long a client retries while no leader answers. An election takes a second or two, longer on a busy machine. */
  waitMs: 10_000,
  /** The first delay between attempts. It grows to four times as much. */
  pauseMs: 100,
} as const

/** The program that submits a job. */
export const JOB_CLIENT = {
  /** How long an exiting program tries to report its closed jobs to the leader. */
  closeTimeoutMs: 1_000,
  /** How long the close of a small job waits to be piggybacked on the next submission. */
  closeLingerMs: 20,
  /** A larger partition of `toLocalIterator` or `table.bytes()` is buffered in a temporary file, not in memory. */
  spoolBytes: 32 * 1024 * 1024,
} as const

/** The leader's side of jobs. */
export const JOB_LEADER = {
  /** How long a draining peer waits for a program's next job, which may read what the last one has left there. */
  nextJobMs: 5_000,
  /** How often the leader checks leases and registers new executors. */
  tickMs: 500,
  /** A tick this late means that the process was paused, not merely busy. */
  stallMs: 2_000,
  /** How long an executor may take to send its inventory. */
  inventoryTimeoutMs: 2_000,
  /** How long a new leader delays jobs for the inventories. A hung peer must not block the others. */
  inventoryWaitMs: 500,
  /** The size of one inventory. Each output takes a few hundred bytes. */
  inventoryBytesMax: 64 * 1024 * 1024,
  /** How long job starts, job ends and commands to forget jobs are batched. */
  lingerMs: 250,
  /** How long the commands to forget a query's inner steps wait for that of its last. */
  innerStepsLingerMs: 3_000,
  /** A query that succeeds within this time causes no log entry of its own. */
  shortQueryMs: 1_000,
  /** How long the records of such queries wait for an entry to share. */
  shortQueriesLingerMs: 5_000,
  /** How long a peer that lists the jobs, or stops, waits for these records. */
  flushTimeoutMs: 500,
  /** The timeout of an executor's package check. If it expires, the executor checks again with its first tasks. */
  packagesTimeoutMs: 2_000,
  /**
   * A task with more blocks is sent without their holders: the list would cost more than small blocks do, and overflow
   * its message.
   */
  namedBlocksMax: 16,
  /** The size of the results in a submission's reply, well below the limit of a message head. */
  answerBytesMax: 256 * 1024,
  /** Buckets to prefetch per batch of tasks. The remaining tasks fetch their own. */
  prefetchBucketsMax: 1_024,
  /** How long an executor may take to accept tasks that have reached it. Then it counts as gone. */
  runTimeoutMs: 10_000,
} as const

/** The summaries of queries that ran without a job, on their way to the job history. */
export const SMALL_QUERIES = {
  /** How long a client batches them. */
  lingerMs: 500,
  /** Summaries that wait in a client, or in the leader. The oldest are dropped, as they would be from the history. */
  waitingMax: 64,
  /** Summaries in one log entry; more go into the next. */
  entryMax: 16,
  /** Characters of SQL in a summary. */
  textChars: 1_000,
  /** How long a batch waits for a leader; then it is dropped. */
  sendTimeoutMs: 2_000,
} as const

/** Temporary files of a session: local files that datasets read, elements of streams, and stored results. */
export const SESSION_FILES = {
  /** Each session has a directory below this one. */
  folder: '/.sessions',
  /** Replicas of each local file and stream. If both are lost, datasets fail, but the program has the originals. */
  replication: 2,
  /** The total size of one session's local files. Data that is read repeatedly belongs in the mesh. */
  localBytesMax: 64 * 2 ** 30,
  /** Concurrent uploads of local files. With them, thousands of small files take seconds instead of minutes. */
  uploadsAtOnce: 16,
  /** Local files up to this size are batched into one file, because each file in the mesh costs several disk writes. */
  smallBytesMax: 256 * 1024,
  /** The size of such a batch, which is one block. */
  batchBytesMax: 4 * 2 ** 20,
  /** Concurrent reads within a batch. Opening a small file takes longer than reading it. */
  readsAtOnce: 16,
  /** How long a closing session waits for the removal of its files. After that, the leader removes them. */
  closeTimeoutMs: 2_000,
  /** Concurrent removals of directories that the session no longer needs. */
  removalsAtOnce: 16,
  /** The pause before a failed removal is tried again. */
  removalRetryMs: 10_000,
  /** How often the leader scans for directories of unknown sessions. */
  sweepEveryMs: 30_000,
  /** Consecutive scans before it removes one: ten minutes, so that a suspended program can still finish its save. */
  sweepsMin: 21,
  /** How long a job waits for a hold on its files, before it runs without one. */
  holdTimeoutMs: 5_000,
  /** A job requests an older hold again, because the leader may have removed it while the program was suspended. */
  holdConfirmedMs: 300_000,
  /** A new hold forces a garbage collection if none has ended a hold for this long, like Spark's periodic one. */
  holdCollectionMs: 1_800_000,
} as const

/** The snapshots that `shoal fs sync` reads from. */
export const SNAPSHOT_LEASES = {
  /** Each lease is a directory below this one. */
  folder: '/.leases',
  /** How often the command renews its lease. */
  renewEveryMs: 20_000,
  /** The leader deletes a snapshot whose lease has not been renewed for this long. */
  leaseMs: 300_000,
  /** The timeout for deleting a snapshot. After that, the leader's next sweep tries again. */
  releaseTimeoutMs: 10_000,
} as const

/** The job events on a leader's disk. */
export const EVENT_LOG = {
  /** The flush interval. A job's first events wait for two intervals. A killed leader loses unflushed events. */
  writeEveryMs: 250,
  /** Events serialized in one batch. */
  writeEventsMax: 1_000,
  /** Recent events of a running job that stay in memory for readers that follow it. */
  recentMax: 1_000,
  /** A job with at most this many events that ends before their flush shares a file with other jobs. */
  shortEventsMax: 200,
  /** The size at which a shared file is rotated. */
  sharedBytes: 1024 * 1024,
  /** Shared files to retain. Looking up a job may read all of them. */
  sharedFilesMax: 16,
  /** Event files of at least this size are compressed with zstd when their job ends. */
  compressBytesMin: 64 * 1024,
  /** Event files to retain. Those of jobs that are no longer listed go first, and then the oldest. */
  filesMax: 500,
  /** The total size of the event files. */
  bytesMax: 256 * 1024 * 1024,
} as const

/** Replication of job events to other peers. */
export const EVENT_REPLICAS = {
  /** Peers to which the leader replicates the events of jobs. */
  peers: 2,
  /** Events that may wait to be replicated. Further ones are not replicated. */
  waitingMax: 25_000,
  /** A batch is sent when it reaches this many characters. */
  batchChars: 256 * 1024,
  /** How many of the successful jobs that start and end within one round are replicated. */
  wholeJobsMax: 10,
  /** How long a peer may take to accept a batch. */
  timeoutMs: 5_000,
  /** How often a peer releases the memory of jobs whose end it has not received. */
  releaseEveryMs: 60_000,
} as const

/** Reading a job's events. */
export const EVENT_READER = {
  /** Peers that are asked for a job's events: the leader, the voters, then others. Few ever lead. */
  peersMax: 16,
  /** The retry delay while there is no leader, or it does not answer. */
  pauseMs: 250,
} as const

/** A peer's copy of the replicated log and the namespace. */
export const MESH_LOG = {
  /** The heap that one file or directory takes on each peer, measured with files of one block. */
  nameBytes: 530,
  /** The fraction of the heap that names may fill before creation fails. Snapshots and garbage need the rest. */
  namesHeapShare: 0.6,
  /** The timeout for the leader's election state. After it, the reply has only that of the queried peer. */
  whyTimeoutMs: 2_000,
  /** The idle timeout while a peer waits to apply an entry that the leader has committed for it. */
  applyTimeoutMs: 10_000,
} as const

/** Collecting the health of all peers, for `shoal status` and `shoal report`. */
export const REPORT = {
  /** How long a peer may take to report its vitals. */
  peerTimeoutMs: 2_000,
  /** A live peer lags if it takes longer than this to reach the leader's applied index from the start of the report. */
  catchUpMs: 3_000,
  /** A peer that has not heard the leader for this long is cut off from it: more than two heartbeats to a learner. */
  leaderSilentMs: 2_000,
  /** Broken, relayed and slow links that one peer reports. */
  linksMax: 64,
  /** Such links in one page of the reply, at up to 150 bytes each. */
  pageLinks: 4_000,
  /** A link is slow if it is this many times worse than its peer's median, and crosses one of the next two limits. */
  slowFactor: 4,
  /** The throughput below which a link can count as slow. */
  slowBytesPerSecond: 2_000_000,
  /** The round-trip time above which a link can count as slow. */
  slowRttMs: 100,
  /** Peers queried concurrently. */
  parallel: 32,
  /** Peers in one page of the reply, at about half a kilobyte each. */
  pagePeers: 200,
  /** Processor time is measured over the last one to two of these windows. */
  cpuWindowMs: 5_000,
} as const

/** The load samples and events of `mesh.history()`. */
export const HISTORY = {
  /** How often a peer samples its load, memory and disk. */
  sampleEveryMs: 2_000,
  /** Samples to retain: ten minutes. */
  samplesMax: 300,
  /** Superseded mesh events to retain. The oldest are dropped. */
  eventsMax: 1_000,
  /** Membership and leader changes within this time are recorded together. */
  debounceMs: 50,
} as const

/** Limits of `mesh.placement()`. */
export const PLACEMENT = {
  /** Paths in one request of `mesh.placement()`; more are refused. */
  pathsMax: 100,
  /** Blocks listed in its answer. The others are only counted. */
  placesMax: 800,
  /** Files and directories that one request may visit before its answer is truncated. */
  namesVisitedMax: 2_000,
  /** The total size of the paths in its answer. */
  pathBytesMax: 256 * 1024,
} as const

/** Recording membership changes in the replicated log. */
export const MEMBER_RECONCILER = {
  /** How often the leader compares gossip's view with the log's. */
  intervalMs: 250,
  /** The initial backoff between a peer's attempts to join. */
  joinRetryMinMs: 250,
  /** The maximum of that backoff. */
  joinRetryMaxMs: 5_000,
  /** How long a peer that has left stays listed. */
  leftListedMs: 7 * 86_400_000,
  /** The same for a temporary peer. */
  temporaryListedMs: 3_600_000,
} as const

/** Raising the protocol version of the mesh after an upgrade. */
export const VERSION_MONITOR = {
  /** How often the leader checks, during an upgrade, whether all peers support a newer version. */
  everyMs: 2_000,
  /** How long a member that is down keeps the version from rising. */
  downGraceMs: 120_000,
} as const

/** Jobs that need a newer protocol version than the mesh uses. */
export const VERSION_GATE = {
  /** How long a job waits for peers of unknown version to answer or to be marked down. Then it fails with TOO_OLD. */
  waitMs: 30_000,
  /** The delay between requests for the version during that wait. */
  pauseMs: 250,
} as const

/** A peer's start and stop, and the division of its memory. */
export const PEER = {
  /** The default listen address: loopback, on any free port. */
  listen: ['/ip4/127.0.0.1/tcp/0'],
  /** How long the first start on a data directory waits for other peers to report their release. */
  upgradeCheckMs: 5_000,
  /** How often a peer checks its interfaces for changed addresses. */
  addressCheckMs: 1_000,
  /** How often a peer checks that its data directory was not removed or replaced. */
  directoryCheckMs: 2_000,
  /** Disk space for cached partitions, whether spilled or persisted to disk by their storage level. */
  cacheDiskBytes: 8 * 1024 * 1024 * 1024,
  /** The memory for one task's tables and buffers. The excess spills to disk. */
  taskBytes: 512 * 1024 * 1024,
  /** The maximum heap of a worker. It exceeds `taskBytes` to leave space for user code. */
  oldSpaceMb: 1024,
  /** The minimum heap of a worker. */
  oldSpaceMinMb: 128,
  /** The default worker count leaves each worker at least this much memory. An idle thread takes about 25 MB. */
  workerBytes: 128 * 1024 * 1024,
  /** Without a memory budget, worker heaps get 1/n of the machine's memory. */
  machineForHeaps: 2,
  /** Tasks get an estimated 1/n of the machine's memory, within those heaps: 512 MiB per worker at 2 GiB per core. */
  machineForTasks: 4,
  /** Cached partitions get 1/n of the machine's memory: 256 MiB per worker at 2 GiB per core. */
  machineForCache: 8,
  /** Sealed (stored) task outputs get 1/n of the machine's memory, then spill: 128 MiB per worker at 2 GiB per core. */
  machineForOutputs: 16,
  /** Broadcasts get 1/n of the machine's memory: 128 MiB per worker at 2 GiB per core. */
  machineForBroadcasts: 16,
  /** Total resident memory may reach 1/n of the machine's. Above that, the largest worker is killed. */
  machineForAll: 4 / 3,
  /** When the machine or container has less free memory than this, workers are killed to prevent swapping. */
  memoryReserveBytes: 192 * 1024 * 1024,
  /** The smallest memory budget of a peer. A single map task may need this much. */
  memoryBytesMin: 64 * 1024 * 1024,
  /** With a memory budget, tasks get 1/n of it. */
  memoryForTasks: 3,
  /** Cached partitions get 1/n of the budget. */
  memoryForCache: 4,
  /** Sealed outputs get 1/n of the budget. */
  memoryForOutputs: 8,
  /** Broadcasts get 1/n of the budget. The remainder is for garbage and data in flight. */
  memoryForBroadcasts: 8,
  /** Worker heap per byte of task memory. Size estimates are accurate to about 25 %. */
  heapPerTaskByte: 1.25,
  /** Additional worker heap for user code. */
  heapFreeMb: 96,
  /** How long a peer keeps running after it leaves, so that gossip can spread the news. */
  leaveLingerMs: 500,
  /** How long it then waits for the log to record that it has left. */
  leaveLogMs: 5_000,
  /** How long a draining peer waits for its jobs. With the time to stop, it fits the two minutes' notice of a spot instance. */
  noticeMs: 90_000,
  /** How often a temporary peer checks that it still hears a leader, and how long a silence it accepts. */
  temporaryCheckMs: 5_000,
  /** How often a draining peer checks its progress. */
  drainPollMs: 500,
  /** The timeout of one such check. */
  drainCheckTimeoutMs: 30_000,
} as const

/** The driver of detached jobs, which runs on the leader. */
export const DETACHED_DRIVER = {
  /** How often the leader renews the sessions of detached jobs, which have no client. */
  renewEveryMs: 5_000,
  /** The timeout of one effect for a detached job, and the idle timeout for reading its plan. */
  effectTimeoutMs: 60_000,
  /** The retry delay of a failed effect. */
  retryMs: 500,
  /** The retry delay for a result that has expired by the wall clock, but perhaps not in log time. */
  expireRetryMs: 60_000,
  /** How often per `ttlMs` of a retained result the leader logs `age-results`, from which a new leader counts. */
  agingsPerTtl: 100,
  /** The shortest interval between two such entries. */
  ageEveryMinMs: 1_000,
  /** The grace period of a directory that no job in the log claims. Its client may be about to submit the job. */
  orphanMs: 600_000,
} as const

/** Requests about detached jobs. */
export const DETACHED_CLIENT = {
  /** How long the answer may take beyond the time that the peer was asked to wait. */
  answerTimeoutMs: 30_000,
  /** Attempts at a request about a detached job while peers are lost. They last about half a minute. */
  triesMax: 12,
} as const

/** CPU profiles of workers. */
export const PROFILES = {
  /** A worker ends a CPU profile after this time. A task that still runs starts the next one. */
  durationMs: 60_000,
  /** The compressed profiles that a peer holds. Further ones are dropped. */
  peerBytesMax: 32 * 1024 * 1024,
  /** How long a peer holds a profile. */
  retentionMs: 3_600_000,
  /** How long a peer waits for its workers to end their profiles. */
  stopTimeoutMs: 5_000,
  /** How long a closing program waits for the profiles of all peers. */
  collectTimeoutMs: 30_000,
} as const
