/** Limits and timers of the process: unit, reason, what happens at the bound. */

export const EXECUTOR = {
  /**
   * A peer starts its first worker so long after its own start, also without a task. Everything else that
   * starts goes first.
   */
  warmUpAfterMs: 500,
  /**
   * How long a cancelled task may take to stop before its worker is ended: long enough for a slice, short for a
   * person.
   */
  cancelGraceMs: 200,
  /** The same for a worker's first task with packages. Killed while it loads them, it would lose to a speculative attempt in every job. */
  loadGraceMs: 30_000,
  /** Workers that end before they can begin a task, before the task goes to another peer. */
  startTriesMax: 3,
  /** Tasks that a worker gets at once: enough that tiny ones cost little more than their own time. */
  handMax: 32,
  /** Bytes of one piece of a bucket or result on the network. */
  chunkBytes: 256 * 1024,
  /** Smaller buckets are copied together into such pieces, for the network and for workers. */
  joinedBucketBytesMax: 32 * 1024,
  /** The share of the memory for outputs that caches pages of spilled ones, besides. */
  outputPagesShare: 1 / 4,
  /** Buckets up to this size are sent with the head of their reply: a streamed body costs a round trip more. */
  wholeReplyBytesMax: 60 * 1024,
  /** Requests for the buckets of waiting tasks that are under way or answered; further ones wait… */
  prefetchesMax: 128,
  /** …the bytes of each; a task fetches more by itself… */
  prefetchBytesMax: 1024 * 1024,
  /** …and of all. */
  prefetchedBytesMax: 8 * 1024 * 1024,
  /**
   * How long a task's result waits until the leader has taken note of the partitions that the task keeps. Then it
   * leaves all the same.
   */
  keptTimeoutMs: 1_000,
  /**
   * How long another peer may take to begin sending a cached partition. Then the next one is asked, or the partition is
   * computed.
   */
  keptFetchTimeoutMs: 5_000,
  /** How long sending a replica of a cached partition may make no progress. */
  copyTimeoutMs: 60_000,
  /** How long a result waits for others of its job that are computed beside it, so that one message offers all… */
  offerGatherMs: 25,
  /** …up to so many bytes: well below what a message head may have. */
  offerBytesMax: 256 * 1024,
  /**
   * Results that went with the answer to a submission are offered again after this, if the job goes on. Nobody hears
   * whether the answer arrived.
   */
  unheardMs: 1_000,
  /** First wait before a result is offered again to a requester that could not be reached; doubles… */
  offerAgainMs: 200,
  /** …up to this. */
  offerAgainMaxMs: 5_000,
  /** While tasks wait for a worker here, reports of ended tasks wait so long for more… */
  reportGatherMs: 25,
  /** …unless no more than so many tasks wait for each worker, and twice as many have ended: the leader has time to send others. */
  refillTasks: 4,
  /** While more tasks than that wait for each worker, reports wait so long: larger batches take fewer messages. */
  reportGatherLongMs: 100,
  /** Unanswered messages with reports. A message waits for the answer to the last one for `reportGatherMs` only. */
  reportsUnansweredMax: 16,
  /** Pause between tries to report an ended task while no leader answers… */
  reportAgainMs: 250,
  /** …and how many: 30 s, after which a leader has long asked for the inventory. */
  reportTriesMax: 120,
  /** Bytes of reports in one message: well below what a message head may have. */
  reportBytesMax: 256 * 1024,
  /** Each text of a reported error; the rest is cut. A report must fit into one message head, causes and all. */
  errorCharsMax: 8_192,
  /** Each list in the details of a reported error: peers, addresses… */
  errorItemsMax: 32,
  /** …and each text in it. */
  errorItemCharsMax: 256,
} as const

export const LEADER_CALL = {
  /** First pause between tries. It is random and doubles, up to the next value. */
  retryMinMs: 50,
  /** The longest pause between tries. */
  retryMaxMs: 1_000,
  /** How long a peer looks for a leader before it answers NO_QUORUM: the caller should know soon. */
  quorumWaitMs: 3_000,
  /** The same while a file is being stored: giving up would throw away what was sent. */
  storingWaitMs: 10_000,
  /** How long one try may make no progress. */
  tryTimeoutMs: 10_000,
} as const

export const LEADER_RETRY = {
  /** A client asks again for so long while no leader answers: an election takes a second or two, a busy machine longer. */
  waitMs: 10_000,
  /** Pause between two tries. */
  pauseMs: 100,
} as const

export const JOB_CLIENT = {
  /** How long a program that ends tries to tell the leader which of its jobs are over. */
  closeTimeoutMs: 1_000,
  /** The end of a small job is told with the next submission, or after so long by itself. */
  closeLingerMs: 20,
  /** A larger partition of `toLocalIterator` or `table.bytes()` is buffered in a temporary file, not in memory. */
  spoolBytes: 32 * 1024 * 1024,
} as const

export const JOB_LEADER = {
  /** How often the leader looks at leases, and for executors that joined late. */
  tickMs: 500,
  /** A tick that late means that this process stood still; less is a busy machine. */
  stallMs: 2_000,
  /** How long an executor may take to send its inventory. */
  inventoryTimeoutMs: 2_000,
  /**
   * How long a new leader holds jobs back for these inventories. A peer that stands still must not hold up the
   * others.
   */
  inventoryWaitMs: 500,
  /** Bytes of one inventory; an output takes some hundred. */
  inventoryBytesMax: 64 * 1024 * 1024,
  /** How long starts and ends of jobs, and orders to forget jobs, are gathered before they leave together. */
  lingerMs: 250,
  /**
   * How long an executor may take to say whether it has a job's packages. One that does not answer is asked again
   * with its first tasks.
   */
  packagesTimeoutMs: 2_000,
  /** A task of more stored blocks is not told their holders: the list would cost more than small blocks do, and outgrow its message. */
  namedBlocksMax: 16,
  /** Bytes of results in the answer to a submission: well below what a message head may have. */
  answerBytesMax: 256 * 1024,
  /** Buckets that one batch of tasks names to be fetched ahead. Its other tasks fetch their own. */
  prefetchBucketsMax: 1_024,
  /** How long an executor may take to accept tasks that have reached it. Then it counts as gone. */
  runTimeoutMs: 10_000,
} as const

/** Files of the mesh that last as long as a session: local files that datasets read, elements of streams, and stored results. */
export const SESSION_FILES = {
  /** Each session has a folder below this one. */
  folder: '/.sessions',
  /**
   * Copies of each local file and stream. One peer may die. After that the session's datasets fail, and its process has the originals.
   */
  replication: 2,
  /** Bytes of local files that one session may store. What is read again and again belongs into the mesh. */
  localBytesMax: 64 * 2 ** 30,
  /** Local files that are stored at the same time. Thousands of small ones take seconds, not minutes. */
  uploadsAtOnce: 16,
  /** A local file up to this size is stored together with others: each file of the mesh costs several writes to disks… */
  smallBytesMax: 256 * 1024,
  /** …so many bytes at once, which are one block. */
  batchBytesMax: 4 * 2 ** 20,
  /** Of the files that are stored together, so many are read at the same time: opening one takes longer than reading it. */
  readsAtOnce: 16,
  /** How long the end of a session waits for its files to be removed. Else the leader removes them. */
  closeTimeoutMs: 2_000,
  /** How often a leader looks for folders of sessions that it does not know… */
  sweepEveryMs: 30_000,
  /** …and after how many looks it removes them. A session needs time to renew its lease with a new leader. */
  sweepsMin: 3,
} as const

/** What a leader keeps on its disk of what happened to jobs. */
export const EVENT_LOG = {
  /**
   * How long events are gathered before they are written, those of a job's beginning twice as long. A leader that is
   * killed loses them.
   */
  writeEveryMs: 250,
  /** Events that are turned into text at once. */
  writeEventsMax: 1_000,
  /** Latest events of a running job that are also kept in memory, for those who follow it. */
  recentMax: 1_000,
  /** A job with at most so many events, which ends before they are written, shares a file with others… */
  shortEventsMax: 200,
  /** …until the file has so many bytes… */
  sharedBytes: 1024 * 1024,
  /** …and so many of these files are kept. Whoever asks for a job may have to read them all. */
  sharedFilesMax: 16,
  /** From this size on the events of a job are packed with zstd when it ends. */
  compressBytesMin: 64 * 1024,
  /** Most files of events. The oldest are removed. */
  filesMax: 500,
  /** Most bytes of all files together. The oldest are removed. */
  bytesMax: 256 * 1024 * 1024,
} as const

export const EVENT_REPLICAS = {
  /** Peers to which the leader replicates the events of jobs. */
  peers: 2,
  /** Events that may wait to be replicated. Further ones are not replicated. */
  waitingMax: 25_000,
  /** A batch is sent when it has so many characters. */
  batchChars: 256 * 1024,
  /** Of the successful jobs that begin and end between two rounds, so many are replicated. */
  wholeJobsMax: 10,
  /** How long a peer may take to accept a batch. */
  timeoutMs: 5_000,
  /** How often a peer releases the memory of jobs whose end it has not received. */
  releaseEveryMs: 60_000,
} as const

export const EVENT_READER = {
  /** Peers that are asked for a job's events: the leader, the voters, then others. Few ever lead. */
  peersMax: 16,
  /** Pause before the next look for a leader, while there is none or it does not answer. */
  pauseMs: 250,
} as const

export const MESH_LOG = {
  /** Heap that one file or directory takes on each peer, measured with files of one partition… */
  nameBytes: 530,
  /** …and the share of the heap that names may fill: snapshots and garbage need the rest. Then the leader makes no more. */
  namesHeapShare: 0.6,
  /**
   * How long to wait for the leader's own view of its election. Without it the answer has only that of the asked
   * peer.
   */
  whyTimeoutMs: 2_000,
  /** How long a peer that waits for an entry after the leader's answer may make no progress in catching up. */
  applyTimeoutMs: 10_000,
} as const

export const REPORT = {
  /** How long a peer may take to report how it is. */
  peerTimeoutMs: 2_000,
  /** A living peer is behind when it takes longer than this to apply what the leader had applied at the start of a report. */
  catchUpMs: 3_000,
  /** A peer that has not heard the leader for this long is cut off from it: more than two heartbeats to a learner. */
  leaderSilentMs: 2_000,
  /** Broken, relayed and slow links that one peer reports… */
  linksMax: 64,
  /** …and that one answer holds in all: up to 150 bytes each. */
  pageLinks: 4_000,
  /** A link is slow when it is so many times worse than the median link of its peer… */
  slowFactor: 4,
  /** …and carries less than this… */
  slowBytesPerSecond: 2_000_000,
  /** …or has a longer round trip than this. */
  slowRttMs: 100,
  /** Peers asked at the same time. */
  parallel: 32,
  /** Peers in one answer: about half a kilobyte each. */
  pagePeers: 200,
  /** Processor time is measured over the last one to two of these windows. */
  cpuWindowMs: 5_000,
} as const

export const HISTORY = {
  /** How often a peer notes its load, memory and disk… */
  sampleEveryMs: 2_000,
  /** …and how many of these samples it keeps: ten minutes. */
  samplesMax: 300,
  /** Events of the mesh that a peer keeps beside those that still hold. The oldest go first. */
  eventsMax: 1_000,
  /** Changes of members and leader that come within this time are noted together. */
  debounceMs: 50,
} as const

export const PLACEMENT = {
  /** Paths in one request of `mesh.placement()`; more are refused. */
  pathsMax: 100,
  /** Partitions in its answer. The others are counted. */
  placesMax: 800,
  /** It ends sooner when it has looked at so many files and folders… */
  namesVisitedMax: 2_000,
  /** …or when the paths in it have so many bytes. */
  pathBytesMax: 256 * 1024,
} as const

export const MEMBER_RECONCILER = {
  /** How often the leader compares gossip's view with the log's. */
  intervalMs: 250,
  /** First pause between tries of a joining peer to be admitted. It doubles, up to the next value. */
  joinRetryMinMs: 250,
  /** The longest pause between tries of a joining peer. */
  joinRetryMaxMs: 5_000,
  /** A peer that left stays listed so long. */
  leftListedMs: 7 * 86_400_000,
} as const

export const VERSION_KEEPER = {
  /** How often the leader looks whether all peers know a newer version, ms: only while an upgrade is not finished. */
  everyMs: 2_000,
} as const

export const VERSION_GATE = {
  /** How long a job waits for peers whose version is unknown to answer or to be marked down. Then it is TOO_OLD. */
  waitMs: 30_000,
  /** Pause between two requests for the version meanwhile. */
  pauseMs: 250,
} as const

export const PEER = {
  /** Where a peer listens unless told otherwise: on loopback, at any free port. */
  listen: ['/ip4/127.0.0.1/tcp/0'],
  /** How long the first start on a data directory waits for other peers to show their release. */
  upgradeCheckMs: 5_000,
  /** How often a peer looks whether the addresses of its interfaces have changed. */
  addressCheckMs: 1_000,
  /** How often a peer looks whether its data directory is still the one that it opened. */
  directoryCheckMs: 2_000,
  /** Cached partitions on disk: those for which there is no memory, and those that are to be there. */
  cacheDiskBytes: 8 * 1024 * 1024 * 1024,
  /** What one task may hold in tables and buffers, at most; what is more goes to disk. */
  taskBytes: 512 * 1024 * 1024,
  /** Heap of a worker thread, at most: above what a task may hold, for what the user's code holds… */
  oldSpaceMb: 1024,
  /** …and at least, where workers share little memory. */
  oldSpaceMinMb: 128,
  /** A peer has no more workers than its memory has this for each, unless it is told how many: a thread takes some 25 MB by itself. */
  workerBytes: 128 * 1024 * 1024,
  /** Of the machine's memory, heaps of workers get this fraction (1 ÷ n), where a peer is not told how much it may take… */
  machineForHeaps: 2,
  /** …of which tasks may hold so much, by estimate… */
  machineForTasks: 4,
  /** …cached partitions get this… */
  machineForCache: 8,
  /** …sealed outputs, before the oldest go to disk, this… */
  machineForOutputs: 16,
  /** …and broadcasts this: 2 GiB for each core give a worker with one of them 512, 256, 128 and 128 MiB. */
  machineForBroadcasts: 16,
  /** All of that together, as the system sees it: what has more loses the worker that has the most. */
  machineForAll: 4 / 3,
  /** Where the machine, or the container, has less than this left, workers go before it swaps. */
  memoryReserveBytes: 192 * 1024 * 1024,
  /** The smallest memory budget of a peer, as a map task may need it alone. */
  memoryBytesMin: 64 * 1024 * 1024,
  /** Of a peer's memory, where one number is given, all tasks get this fraction (1 ÷ n)… */
  memoryForTasks: 3,
  /** …cached partitions this… */
  memoryForCache: 4,
  /** …sealed outputs this… */
  memoryForOutputs: 8,
  /** …and broadcasts this; the rest is for garbage and for bytes on their way. */
  memoryForBroadcasts: 8,
  /** Bytes of a worker's heap for each byte that its task may hold. Estimates are right within about a quarter… */
  heapPerTaskByte: 1.25,
  /** …and MiB beside that, for user code. */
  heapFreeMb: 96,
  /** How long a saved part file waits for the rest of its dataset. */
  partLeaseMs: 600_000,
  /** How long a peer stays after it has left the mesh, so that gossip can tell the others. */
  leaveLingerMs: 500,
  /** How long it then waits for the log to say that it has left. */
  leaveLogMs: 5_000,
  /** Pause between two looks of a draining peer at what still keeps it… */
  drainPollMs: 500,
  /** …and how long one look may take. */
  drainCheckTimeoutMs: 30_000,
} as const

export const DETACHED_DRIVER = {
  /** How often the leader renews the sessions of detached jobs, which have no client. */
  renewEveryMs: 5_000,
  /** How long one duty for a detached job may take, or the reading of its plan may stall. */
  effectTimeoutMs: 60_000,
  /** Pause before a failed duty is tried again… */
  retryMs: 500,
  /** …and the pause for a result whose time is over by the wall clock, but perhaps not in log time. */
  expireRetryMs: 60_000,
  /** How often in the `ttlMs` of a waiting result the leader logs that the mesh runs. A new leader counts from the last time… */
  agingsPerTtl: 100,
  /** …and the shortest interval between two such entries. */
  ageEveryMinMs: 1_000,
  /** How long a directory may stay that no job in the log claims. Its client may be about to hand the job over. */
  orphanMs: 600_000,
} as const

export const FAILOVER = {
  /** A question whose peer was lost is put to another one, so often in all… */
  triesMax: 6,
  /** …after a pause that doubles, up to the next value: half a minute in all. */
  retryMs: 50,
  /** The longest of these pauses. */
  retryMaxMs: 5_000,
} as const

export const DETACHED_CLIENT = {
  /** How long the answer may take beyond the time that the peer was asked to wait. */
  answerTimeoutMs: 30_000,
  /** Questions about a job that outlives its requester are put so often while peers are lost: for half a minute. */
  triesMax: 12,
} as const
