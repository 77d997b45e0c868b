import type { BlockId, FileId, PeerId, Revision } from '../base/index.ts'
import type { BlockReport } from './command-schemas.ts'
import type { FileFormat, Seam } from './messages/message-fields.ts'
import type { Usage, FileEntry } from './messages/namespace-messages.ts'
import type { TrashEntry, QuotaStatus, SnapshotStatus } from './messages/admin-messages.ts'
import type { UnderReplicatedBlock } from './messages/block-messages.ts'

export type { BlockReport, FileFormat, Seam }
export type FileStatus = FileEntry

/** A committed block and its holders. */
export interface BlockStatus {
  blockId: BlockId
  index: number
  slot: number
  sizeBytes: number
  /** Offset of its first byte in the file. */
  offset: number
  sha256: string
  midLine?: boolean
  seam?: Seam
  /** An append wrote it, and a later one may merge it with its neighbours. */
  tail?: boolean
  holders: readonly PeerId[]
  /** Its file's replication factor. */
  replication: number
}

/** A block as repair sees it, of a visible file or of an open write. */
export interface SlotBlock {
  blockId: BlockId
  sizeBytes: number
  sha256: string
  holders: readonly PeerId[]
  replication: number
}

export interface ReplicaCounts {
  /** Blocks of files and snapshots with fewer live replicas than `min(replication, live peers)`. */
  underReplicated: number
  /** The subset with no live replica. */
  missing: number
  /** Blocks with a replication factor above 1 and a single live replica. */
  lastCopies: number
  /** Blocks that are on every live peer, but still below their replication factor: only more peers can help. */
  short: number
}

/** A write that was begun and not committed yet. */
export interface OpenWriteStatus {
  fileId: FileId
  path: string
  token?: string
  /** True if it appends to an existing file. */
  append: boolean
  expiresAtMs: number
  /** The fencing token: the log index of the command that last opened the write. */
  lease: number
  format: FileFormat
  replication: number
  partitionBytes?: number
  /** Recorded so far, by index. */
  blocks: BlockReport[]
}

export interface LeaseStatus {
  fileId: FileId
  path: string
  expiresAtMs: number
  blocks: number
}

/** Read-only queries on the local namespace. They throw `ShoalError` for invalid or missing paths. */
export interface NamespaceView {
  stat(path: string): FileEntry
  exists(path: string): boolean
  /** Its id changes with everything below a directory, or beside a file. @param newId Never repeats a value. */
  revisionOf(path: string, since: string | undefined, newId: () => string): Revision
  /** Entries in code-unit order of their names; of a file, the file itself. `startAfter`: a name, exclusive. */
  list(path: string, options?: { startAfter?: string; limit?: number }): FileEntry[]
  /** The blocks of a file in order: all, or those with bytes of a range. */
  blocksOf(path: string, within?: { start: number; end: number }): BlockStatus[]
  /** One visible block by its id. */
  blockOf(blockId: BlockId): BlockStatus | undefined
  /** The block that has a byte of a file now, and where in it that byte is. It follows the sources of `concat` into their target. */
  blockAt(fileId: FileId, offset: number): { path: string; block: BlockStatus; start: number } | undefined
  pathOf(fileId: FileId): string | undefined
  /** A path to show in messages: that of some file that contains the block. */
  pathOfBlock(blockId: BlockId): string | undefined
  hasLease(fileId: FileId): boolean
  leaseOf(fileId: FileId): LeaseStatus | undefined
  openWrite(fileId: FileId): OpenWriteStatus | undefined
  /** Open writes of a path (appends by the file's present path), or those of all paths below a directory. */
  openWritesAt(path: string, token?: string): OpenWriteStatus[]
  /** Open writes; an expired one is among them until an `expire-leases` entry drops it. */
  openWrites(): number
  /** True while a file, snapshot or open write may need the block. Other blocks are garbage, but see `fenceFor`. */
  isReferenced(blockId: BlockId): boolean
  /**
   * For a block that nothing references but that a `put-file` may still name: the index for the `fence-puts` that must be applied
   * before it is deleted.
   */
  fenceFor(blockId: BlockId, appliedIndex: number): number | undefined
  /** Blocks of a slot, of visible files, of snapshots and of open writes. */
  blocksInSlot(slot: number): SlotBlock[]
  slotsWithData(): number[]
  /** Visible blocks with fewer live holders than `min(replication, live peers)`, the worst first. */
  underReplicated(live: ReadonlySet<PeerId>, limit?: number): UnderReplicatedBlock[]
  /** Counts under-replicated blocks without scanning them. */
  replicaCounts(live: ReadonlySet<PeerId>): ReplicaCounts
  /** Totals of a subtree, excluding data that only snapshots reference. */
  usage(path?: string): Usage
  quota(path: string): QuotaStatus
  /** Snapshots of a directory, oldest first. */
  snapshots(path: string): SnapshotStatus[]
  /** Lists the trash, oldest first. */
  trash(options?: { startAfterMs?: number; limit?: number }): TrashEntry[]
  /** Log time of the oldest removal in the trash. */
  oldestTrashMs(): number | undefined
}
