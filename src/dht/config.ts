/** Arcs of the hash ring. Fixed at genesis: every peer of a mesh must use the same. Enough for 1,000 peers. */
export const SLOT_COUNT = 4096
/** The default replication factor. A block survives the loss of two replicas. */
export const REPLICATION = 3

/** A block up to this size fits into the frame of its request, and goes to each owner directly: a pipeline would add round trips. */
export const SMALL_BLOCK_BYTES = 65_536
/** Limits of one batched read of small files or blocks. */
export const SMALL_READS = {
  /** Even with the longest paths, this many fit into the request's head. */
  files: 128,
  blocks: 512,
  /** The peer holds all of these bytes in memory at once. */
  bytes: 1024 * 1024,
} as const

/** Small files in one request of a client and in one log entry, and small blocks in one request to their owner. */
export const BATCH_FILES_MAX = 100
/** Total content size of such a batch. */
export const BATCH_BYTES_MAX = 1_048_576
/** Total path size of such a batch, so that the log entry fits with 16 holders for each file. */
export const BATCH_PATHS_BYTES_MAX = 65_536
/** Fewer blocks for one peer are sent singly and stored as separate files, which workers can read directly. */
export const PACK_BLOCKS_MIN = 4

/** Sources of one `concat`: their paths must fit into a log entry. */
export const CONCAT_SOURCES_MAX = 1_000
/** Sources of `concat` whose new location is remembered for running jobs. */
export const CONCAT_REDIRECTS_MAX = 100_000

/** Thresholds at which an append merges the small blocks at the end of a file. */
export const TAIL_MERGES = {
  /** A smaller block takes a page of the disk anyway, and is always merged. */
  alwaysBytes: 4_096,
  /**
   * Below this size, opening a block costs more than reading it. A larger one is merged once as many bytes follow it.
   */
  smallBytes: 1_048_576,
  /** A small block is merged if its size is at most this multiple of the bytes that follow it. */
  smallRatio: 32,
} as const

export interface NamespaceLimits {
  /** Must equal the slot table's. @default 4096 */
  slotCount: number
  /** Open writes; more are refused with BUSY. Bounds the replicated state that writers can pin. @default 10_000 */
  leasesMax: number
  /** The longest lease, so that the blocks of a dead writer are eventually freed. @default 600_000 */
  leaseMsMax: number
  /** The longest lease of a resumable write (one with a token). @default 86_400_000 */
  tokenLeaseMsMax: number
  /** Blocks in one `add-blocks` or `report-holders`; keeps a log entry under 64 KiB. @default 128 */
  blocksPerCommandMax: number
  /** Partitions of one file. @default 1_048_576 (32 TiB at 32 MiB each) */
  blocksPerFileMax: number
  /**
   * Files and directories; more are refused with BUSY. Every peer holds the namespace in memory. @default 10_000_000
   */
  entriesMax: number
  /** Files that one `commit-output` makes visible; 34 bytes each in the log entry. @default 10_000 */
  outputPartsMax: number
  /** Snapshots of one directory. @default 1_024 */
  snapshotsPerDirectoryMax: number
  /** Snapshots of the mesh. @default 65_536 */
  snapshotsMax: number
  /** Entries deleted per `expunge`, to bound its apply time; it deletes at least one whole removal. @default 10_000 */
  expungeMax: number
  /** Client sessions retained; the least recently used is evicted. @default 10_000 */
  sessionsMax: number
  /** Log time after which an idle session is forgotten; far longer than any client retries. @default 3_600_000 */
  sessionIdleMs: number
  /** Results cached per session; must exceed the mutations that one client has in flight. @default 64 */
  resultsPerSessionMax: number
}

export const NAMESPACE_DEFAULTS: NamespaceLimits = {
  slotCount: SLOT_COUNT,
  leasesMax: 10_000,
  leaseMsMax: 600_000,
  tokenLeaseMsMax: 86_400_000,
  blocksPerCommandMax: 128,
  blocksPerFileMax: 1_048_576,
  entriesMax: 10_000_000,
  outputPartsMax: 10_000,
  snapshotsPerDirectoryMax: 1_024,
  snapshotsMax: 65_536,
  expungeMax: 10_000,
  sessionsMax: 10_000,
  sessionIdleMs: 3_600_000,
  resultsPerSessionMax: 64,
}

/** Files in one `begin-files` or `stage-files`: with the longest names and 16 holders each, they fit into a log entry. */
export const STAGED_FILES_PER_ENTRY = 100

/** Trash retention, in log time. */
export const TRASH_AGE_MS = 86_400_000

/**
 * The most that leases, sessions and the trash age between two commands of different terms. After a full restart, log
 * time jumps to one peer's wall clock, which may be wrong, so the rest of the jump is not counted.
 */
export const AGED_BETWEEN_TERMS_MS = 10_000

export interface RepairOptions {
  /** @default 4096 */
  slotCount: number
  /** Owners per slot; fewer if there are fewer peers. @default 3 */
  replication: number
  /**
   * Grace period before a dead peer's slots are reassigned, so that a restart moves no data. Peers that left gracefully
   * are replaced immediately. @default 30_000 (1_000–5_000 in tests)
   */
  graceMs: number
  /** Block copies in flight in the whole mesh; more wait. This bounds the leader's state. @default 256 */
  copiesMax: number
  /** Block copies in flight into one peer, and out of one, so that repair does not saturate it. @default 4 */
  copiesPerPeerMax: number
  /** Separate limits for blocks with a single live replica, so that they never queue behind others. @default 256 */
  urgentCopiesMax: number
  /** @default 16 */
  urgentCopiesPerPeerMax: number
  /** The fraction of slots that may be moving at once; the table refuses more than a quarter. @default 0.25 */
  movingShareMax: number
  /** Retry delay for a failed command or copy; for a copy it doubles, up to 32 times this. @default 1_000 */
  retryMs: number
  /** Blocks scanned per step, which limits a step to a few milliseconds. @default 5_000 */
  scanBlocksMax: number
  /** Interval of the full rescan, which catches missed changes. @default 60_000 */
  rescanMs: number
  /** Timeout of an unanswered proposal or a stalled copy, after which it is planned again. @default 120_000 */
  effectTimeoutMs: number
  /** How long a replica's verification stays valid for deleting an excess replica of its block. @default 600_000 */
  checkedForMs: number
}

export const REPAIR_DEFAULTS: RepairOptions = {
  slotCount: SLOT_COUNT,
  replication: REPLICATION,
  graceMs: 30_000,
  copiesMax: 256,
  copiesPerPeerMax: 4,
  urgentCopiesMax: 256,
  urgentCopiesPerPeerMax: 16,
  movingShareMax: 0.25,
  retryMs: 1_000,
  scanBlocksMax: 5_000,
  rescanMs: 60_000,
  effectTimeoutMs: 120_000,
  checkedForMs: 600_000,
}

/** The slowest rate assumed for the phases of a copy that report no progress, such as the final sync. */
const COPY_BYTES_PER_SECOND_MIN = 1024 * 1024

/** The size-dependent part of a copy's stall timeout. */
export function copyDeadlineMs(sizeBytes: number): number {
  return Math.ceil((sizeBytes * 1_000) / COPY_BYTES_PER_SECOND_MIN)
}

export interface BlockStoreOptions {
  /** Largest block accepted. @default 2_147_483_648 (twice the splitter's hard limit) */
  blockBytesMax: number
  /** Free space that blocks never use, so that the metadata log can still be written. @default 268_435_456 */
  diskReserveBytes: number
}

export const BLOCK_STORE_DEFAULTS: BlockStoreOptions = {
  blockBytesMax: 2 ** 31,
  diskReserveBytes: 256 * 2 ** 20,
}

export interface FileOptions {
  /** Default target partition size: large enough to amortise a task, small enough to distribute. @default 33_554_432 */
  partitionBytes: number
  /**
   * Lease of an open write, renewed every third of it. A dead writer's blocks stay until it expires. @default 60_000
   */
  leaseMs: number
  /** Lease of a resumable upload, from its last renewal. At most `tokenLeaseMsMax`. @default 86_400_000 */
  resumableLeaseMs: number
  /** Interval at which a resumable upload records its durable blocks in the log. @default 1_000 */
  recordMs: number
  /**
   * Blocks in flight per put: one streams while the previous one syncs. Blocks up to 1 MiB overlap three times as much.
   * @default 2
   */
  blocksInFlight: number
  /** Blocks recorded in one log entry of a long put. Keeps the entry near 16 KiB. @default 64 */
  blocksPerEntry: number
  /** Bytes waiting for this peer's disk, or for an owner outside a pipeline, before the source waits. @default 1_048_576 */
  replicaQueueBytes: number
  /**
   * The window of unacknowledged bytes in a pipeline, buffered for pipeline recovery. This much of a block's start is
   * also retained, so that a spare can replace an owner that fails early. @default 4_194_304
   */
  replayBytes: number
  /** An owner that stalls this long while others progress is dropped. Longer than a slow fsync. @default 5_000 */
  replicaStallMs: number
  /** The stall timeout once enough owners have synced the block. @default 2_000 */
  lateReplicaMs: number
  /**
   * The stall timeout of a required or syncing owner, and how long a broken pipeline awaits recovery. @default 30_000
   */
  ackTimeoutMs: number
  /** A source that is silent for this long has paused: its pipeline is closed. Well below the idle limit of a body. @default 10_000 */
  pauseMs: number
  /**
   * Longest pause of an upload before TIMEOUT. A dead client is detected much sooner, by its connection. @default
   * 3_600_000
   */
  uploadIdleMs: number
  /** Uploads of clients that may pause at one peer for longer than the idle limit of a body; another fails with BUSY. Half the `ingress` budget. @default 32 */
  pausedUploadsMax: number
  /** How long the request that carries a replica may make no progress. The limits above end it much sooner. @default 3_600_000 */
  blockWriteTimeoutMs: number
  /** Timeout for a holder's reply to begin, after which the read fails over. @default 3_000 */
  readHeadTimeoutMs: number
  /** Idle timeout within a read, after which it resumes at the next holder. @default 5_000 */
  readIdleMs: number
  /**
   * Minimum delay of a hedged read, which otherwise starts at the p95 latency, and never while bytes arrive. @default
   * 50
   */
  hedgeFloorMs: number
  /** The largest fraction of reads that are hedged. @default 0.05 */
  hedgeShareMax: number
  /** How often all holders are tried for one block without any progress. @default 3 */
  readRounds: number
  /** Pause between two rounds. @default 200 */
  readRetryMs: number
  /** A block is opened once the reader is within this many bytes of it. @default 1_048_576 */
  prefetchBytes: number
  /** How long a block copy or a verification may make no progress. @default 120_000 */
  copyTimeoutMs: number
  /**
   * Total rate at which one peer pulls blocks for repair and rebalancing. It leaves most of a disk and of a 1 Gbit/s
   * link to users. Blocks with a single live replica are not throttled. @default 33_554_432
   */
  copyBytesPerSecond: number
  /** Concurrent on-demand checks and repairs of replicas, local and remote; more are left to the scrub. @default 4 */
  mendsMax: number
  /** Timeout for reporting a lost replica to the log; the next audit retries. @default 10_000 */
  reportTimeoutMs: number
  /** Delay before deleting an excess replica, or an unreferenced block found at start-up. @default 600_000 */
  orphanGraceMs: number
  /** Delay before deleting a block of a removed file or abandoned write, for reads in progress. @default 15_000 */
  removedGraceMs: number
  /** How often the disk is compared with the namespace. With the value above, removed files free the disk within a minute. @default 15_000 */
  orphanSweepMs: number
  /** Interval for comparing this peer's blocks in the log with those on its disk. @default 60_000 */
  auditMs: number
  /** Interval at which each block is read and verified. @default 604_800_000 (7 days) */
  scrubPeriodMs: number
  /** Bytes per second that the scrub reads at most: a terabyte in a day and a half. @default 8_388_608 */
  scrubBytesPerSecond: number
  /** The longest that each read of the scrub yields to other I/O: 1 to 4 MiB/s under constant load. @default 250 */
  scrubYieldMs: number
}

export const FILE_DEFAULTS: FileOptions = {
  partitionBytes: 32 * 2 ** 20,
  leaseMs: 60_000,
  resumableLeaseMs: 86_400_000,
  recordMs: 1_000,
  blocksInFlight: 2,
  blocksPerEntry: 64,
  replicaQueueBytes: 2 ** 20,
  replayBytes: 4 * 2 ** 20,
  replicaStallMs: 5_000,
  lateReplicaMs: 2_000,
  ackTimeoutMs: 30_000,
  pauseMs: 10_000,
  uploadIdleMs: 3_600_000,
  pausedUploadsMax: 32,
  blockWriteTimeoutMs: 3_600_000,
  readHeadTimeoutMs: 3_000,
  readIdleMs: 5_000,
  hedgeFloorMs: 50,
  hedgeShareMax: 0.05,
  readRounds: 3,
  readRetryMs: 200,
  prefetchBytes: 2 ** 20,
  copyTimeoutMs: 120_000,
  copyBytesPerSecond: 32 * 2 ** 20,
  mendsMax: 4,
  reportTimeoutMs: 10_000,
  orphanGraceMs: 600_000,
  removedGraceMs: 15_000,
  orphanSweepMs: 15_000,
  auditMs: 60_000,
  scrubPeriodMs: 604_800_000,
  scrubBytesPerSecond: 8 * 2 ** 20,
  scrubYieldMs: 250,
}
