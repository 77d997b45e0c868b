import type { BlockId, FileId, PeerId } from '../base/index.ts'
import type { BlockReport } from './command-schemas.ts'
import type { FileFormat, Seam } from './messages/message-fields.ts'
import type { FileEntry } from './messages/namespace-messages.ts'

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
