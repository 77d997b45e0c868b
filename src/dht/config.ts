/** Slots of the hash ring: enough for 1,000 peers. The number is fixed when a mesh is created. */
export const SLOT_COUNT = 4096
/** The default replication factor. A block survives the loss of two replicas. */
export const REPLICATION = 3

/** A block up to this size fits into the frame of its request, and goes to each owner directly: a pipeline would add round trips. */
export const SMALL_BLOCK_BYTES = 65_536
/** Limits of one batched read of small files or blocks. */
export const SMALL_READS = {
  /** Files per batch. Even with the longest paths, this many fit into the request's head. */
  files: 128,
  /** Blocks per batch. */
  blocks: 512,
  /** Bytes per batch. The peer holds all of them in memory at once. */
  bytes: 1024 * 1024,
} as const

/** Small files, changes or lookups in one request of a client and in one log entry, and small blocks in one request to their owner. */
export const BATCH_FILES_MAX = 100
/** Total content size of a batch of small files. */
export const BATCH_BYTES_MAX = 1_048_576
/** Total path size of a batch, so that the log entry fits with 16 holders for each file. */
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

/** Limits of the replicated namespace. */
export const NAMESPACE_DEFAULTS = {
  /** Slots of the hash ring. It must equal the count of the slot table. */
  slotCount: SLOT_COUNT,
  /** Open writes; more are refused with BUSY. Bounds the replicated state that writers can pin. */
  leasesMax: 10_000,
  /** The longest lease, so that the blocks of a dead writer are eventually freed. */
  leaseMsMax: 600_000,
  /** The longest lease of a resumable write (one with a token). */
  tokenLeaseMsMax: 86_400_000,
  /** Blocks in one `add-blocks` or `report-holders`; keeps a log entry under 64 KiB. */
  blocksPerCommandMax: 128,
  /** Partitions of one file. */
  blocksPerFileMax: 1_048_576, // 32 TiB at 32 MiB each
  /** Files and directories; more are refused with BUSY. Every peer holds the namespace in memory. */
  entriesMax: 10_000_000,
  /** Files that one `commit-output` makes visible; 34 bytes each in the log entry. */
  outputPartsMax: 10_000,
  /** Snapshots of one directory. */
  snapshotsPerDirectoryMax: 1_024,
  /** Snapshots in the whole mesh. */
  snapshotsMax: 65_536,
  /** Entries deleted per `expunge`, to bound its apply time; it deletes at least one whole removal. */
  expungeMax: 10_000,
  /** Client sessions retained; the least recently used is evicted. */
  sessionsMax: 10_000,
  /** Log time after which an idle session is forgotten; far longer than any client retries. */
  sessionIdleMs: 3_600_000,
  /** Results cached per session; must exceed the mutations that one client has in flight. */
  resultsPerSessionMax: 64,
}
export type NamespaceLimits = typeof NAMESPACE_DEFAULTS

/** Files in one `begin-files` or `stage-files`: with the longest names and 16 holders each, they fit into a log entry. */
export const STAGED_FILES_PER_ENTRY = 100
/** The files of one `hold-files` command. Their ids fill about half of the largest log entry. */
export const HELD_FILES_PER_ENTRY = 4_096

/** Trash retention, in log time. */
export const TRASH_AGE_MS = 86_400_000

/**
 * The most that leases, sessions and the trash age between two commands of different terms. After a full restart, log
 * time jumps to one peer's wall clock, which may be wrong, so the rest of the jump is not counted.
 */
export const AGED_BETWEEN_TERMS_MS = 10_000

/** Re-replication and rebalancing, which the leader plans. */
export const REPAIR_DEFAULTS = {
  /** Slots of the hash ring. */
  slotCount: SLOT_COUNT,
  /** Owners per slot; fewer if there are fewer peers. */
  replication: REPLICATION,
  /**
   * Grace period before a dead peer's slots are reassigned, so that a restart moves no data. Peers that left gracefully
   * are replaced immediately.
   */
  graceMs: 30_000,
  /** Block copies in flight in the whole mesh; more wait. This bounds the leader's state. */
  copiesMax: 256,
  /** Block copies in flight into one peer, and out of one, so that repair does not saturate it. */
  copiesPerPeerMax: 4,
  /** A separate `copiesMax` for blocks with a single live replica, so that they never queue behind others. */
  urgentCopiesMax: 256,
  /** A separate `copiesPerPeerMax` for those blocks. */
  urgentCopiesPerPeerMax: 16,
  /** The fraction of slots that may be moving at once; the table refuses more than a quarter. */
  movingShareMax: 0.25,
  /** Retry delay for a failed command or copy; for a copy it doubles, up to 32 times this. */
  retryMs: 1_000,
  /** Blocks scanned per step, which limits a step to a few milliseconds. */
  scanBlocksMax: 5_000,
  /** Interval of the full rescan, which catches missed changes. */
  rescanMs: 60_000,
  /** Timeout of an unanswered proposal or a stalled copy, after which it is planned again. */
  effectTimeoutMs: 120_000,
  /** How long a replica's verification stays valid for deleting an excess replica of its block. */
  checkedForMs: 600_000,
}
export type RepairOptions = typeof REPAIR_DEFAULTS

/** The slowest rate assumed for the phases of a copy that report no progress, such as the final sync. */
const COPY_BYTES_PER_SECOND_MIN = 1024 * 1024

/** The size-dependent part of a copy's stall timeout. */
export function copyDeadlineMs(sizeBytes: number): number {
  return Math.ceil((sizeBytes * 1_000) / COPY_BYTES_PER_SECOND_MIN)
}

/** Limits of a peer's block store. */
export const BLOCK_STORE_DEFAULTS = {
  /** Largest block accepted. */
  blockBytesMax: 2 ** 31, // twice the splitter's hard limit
  /** Free space that blocks never use, so that the metadata log can still be written. */
  diskReserveBytes: 256 * 2 ** 20,
}
export type BlockStoreOptions = typeof BLOCK_STORE_DEFAULTS

/** Writing, reading and scrubbing files. */
export const FILE_DEFAULTS = {
  /** Default target partition size: large enough to amortise a task, small enough to distribute. */
  partitionBytes: 32 * 2 ** 20,
  /** Lease of an open write, renewed every third of it. A dead writer's blocks stay until it expires. */
  leaseMs: 60_000,
  /** Lease of a resumable upload, from its last renewal. At most `tokenLeaseMsMax`. */
  resumableLeaseMs: 86_400_000,
  /** Interval at which a resumable upload records its durable blocks in the log. */
  recordMs: 1_000,
  /**
   * Blocks in flight per put: one streams while the previous one syncs. Blocks up to 1 MiB overlap three times as much.
   */
  blocksInFlight: 2,
  /** Blocks recorded in one log entry of a long put. Keeps the entry near 16 KiB. */
  blocksPerEntry: 64,
  /** Bytes waiting for this peer's disk, or for an owner outside a pipeline, before the source waits. */
  replicaQueueBytes: 2 ** 20,
  /**
   * The window of unacknowledged bytes in a pipeline, buffered for pipeline recovery. This much of a block's start is
   * also retained, so that a spare can replace an owner that fails early.
   */
  replayBytes: 4 * 2 ** 20,
  /** An owner that stalls this long while others progress is dropped. Longer than a slow fsync. */
  replicaStallMs: 5_000,
  /** The stall timeout once enough owners have synced the block. */
  lateReplicaMs: 2_000,
  /** The stall timeout of a required or syncing owner, and how long a broken pipeline awaits recovery. */
  ackTimeoutMs: 30_000,
  /** A source that is silent for this long has paused: its pipeline is closed. Well below the idle limit of a body. */
  pauseMs: 10_000,
  /** Longest pause of an upload before TIMEOUT. A dead client is detected much sooner, by its connection. */
  uploadIdleMs: 3_600_000,
  /** Uploads of clients that may pause at one peer for longer than the idle limit of a body; another fails with BUSY. Half the `ingress` budget. */
  pausedUploadsMax: 32,
  /** How long the request that carries a replica may make no progress. The limits above end it much sooner. */
  blockWriteTimeoutMs: 3_600_000,
  /** Timeout for a holder's reply to begin, after which the read fails over. */
  readHeadTimeoutMs: 3_000,
  /** Idle timeout within a read, after which it resumes at the next holder. */
  readIdleMs: 5_000,
  /** Minimum delay of a hedged read, which otherwise starts at the p95 latency, and never while bytes arrive. */
  hedgeFloorMs: 50,
  /** The largest fraction of reads that are hedged. */
  hedgeShareMax: 0.05,
  /** How often all holders are tried for one block without any progress. */
  readRounds: 3,
  /** Pause between two rounds. */
  readRetryMs: 200,
  /** A block is opened once the reader is within this many bytes of it. */
  prefetchBytes: 2 ** 20,
  /** How long a block copy or a verification may make no progress. */
  copyTimeoutMs: 120_000,
  /**
   * Total rate at which one peer pulls blocks for repair and rebalancing. It leaves most of a disk and of a 1 Gbit/s
   * link to users. Blocks with a single live replica are not throttled. Unless the rate is set explicitly, neither are
   * copies between idle peers.
   */
  copyBytesPerSecond: 32 * 2 ** 20,
  /** Concurrent on-demand checks and repairs of replicas, local and remote; more are left to the scrub. */
  mendsMax: 4,
  /** Timeout for reporting a lost replica to the log; the next audit retries. */
  reportTimeoutMs: 10_000,
  /** Delay before deleting an excess replica, or an unreferenced block found at start-up. */
  orphanGraceMs: 600_000,
  /** Delay before deleting a block of a removed file or abandoned write, for reads in progress. */
  removedGraceMs: 15_000,
  /** How often the disk is compared with the namespace. With `removedGraceMs`, deleted files free the disk within a minute. */
  orphanSweepMs: 15_000,
  /** Interval for comparing this peer's blocks in the log with those on its disk. */
  auditMs: 60_000,
  /** Interval at which each block is read and verified. */
  scrubPeriodMs: 604_800_000, // 7 days
  /** Bytes per second that the scrub reads at most: a terabyte in a day and a half. */
  scrubBytesPerSecond: 8 * 2 ** 20,
  /** The longest that each read of the scrub yields to other I/O: 1 to 4 MiB/s under constant load. */
  scrubYieldMs: 250,
}
export type FileOptions = typeof FILE_DEFAULTS
