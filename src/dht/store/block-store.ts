import { ShoalError, type AbortOptions, type BlockId } from '../../base/index.ts'
import type { BlockChecksums } from './block-file.ts'

/** Metadata of a block on the local disk. */
export interface StoredBlock {
  blockId: BlockId
  sizeBytes: number
  /** SHA-256 over the whole block, 64 hexadecimal digits, computed while it was written. */
  sha256: string
}

/** A block of 1 to `SMALL_BLOCK_BYTES` bytes. */
export interface SmallBlock {
  blockId: BlockId
  bytes: Uint8Array
}

export interface BlockIoOptions extends AbortOptions {
  /** The bytes are a copy for repair or rebalancing, which `busy` can leave out. @default false */
  isCopy?: boolean
}

export interface BlockWriteOptions extends BlockIoOptions {
  /** The expected size and hash. A mismatch fails with CORRUPT_REPLICA and stores nothing. */
  expect?: { sizeBytes?: number; sha256?: string }
  /** A longer source fails with TOO_LARGE. @default blockBytesMax of the store */
  sizeBytesMax?: number
}

export interface BlockReadOptions extends BlockIoOptions {
  /** First byte. @default 0 */
  start?: number
  /** One past the last byte; past the end means to the end. @default the end */
  end?: number
}

export interface SmallReadProgress extends AbortOptions {
  /** Called as blocks are read. */
  onProgress?: () => void
}

export interface BlockVerifyOptions extends AbortOptions {
  /** Awaited with the length of each chunk read, so that background verification can be throttled. */
  pace?: (bytes: number) => Promise<void>
}

export interface StoreUsage {
  blocks: number
  /** Bytes of the blocks, without their checksums. */
  usedBytes: number
  /** Free bytes of the disk, including the reserve. */
  freeBytes: number
}

/**
 * The blocks of one peer. A block is either complete and durable, or absent.
 * Errors: DISK_FULL (no space above the reserve), DISK_FAILED (I/O error), CORRUPT_REPLICA (checksum mismatch),
 * NOT_FOUND (no such block), and the signal's reason.
 * Once the whole disk has failed (`failure`), the store appears empty and refuses writes.
 */
export interface BlockStore extends AsyncDisposable {
  /**
   * Writes all of `source`, and resolves once data and checksums are durable. Yielded chunks must not be modified. An
   * existing block is replaced, which is how a corrupt replica is repaired, and its quarantined copy is deleted. On
   * failure, closes the source with `return()`.
   */
  write(
    blockId: BlockId,
    source: AsyncIterable<Uint8Array>,
    options?: BlockWriteOptions,
  ): Promise<StoredBlock>
  /**
   * Like `write`, for a complete data file that another process wrote under `tmp/`: syncs it and moves it into place.
   * Throws CORRUPT_REPLICA if its size differs from the checksums'. The file may be gone after a failure.
   */
  adopt(
    blockId: BlockId,
    path: string,
    checksums: BlockChecksums,
    options?: AbortOptions,
  ): Promise<StoredBlock>
  /** Writes small blocks as one pack, and resolves once all are durable. Existing blocks are left unchanged. */
  writeMany(blocks: readonly SmallBlock[]): Promise<StoredBlock[]>
  /** Streams the block, verifying each chunk before it is yielded. The caller owns the chunks. */
  read(blockId: BlockId, options?: BlockReadOptions): AsyncIterable<Uint8Array>
  /** Whole small blocks, each verified against the given size and SHA-256; undefined for one that is missing, unreadable or corrupt. */
  readSmall(blocks: readonly StoredBlock[], options?: SmallReadProgress): Promise<(Uint8Array | undefined)[]>
  has(blockId: BlockId): boolean
  /** Undefined when there is no such block. */
  sizeOf(blockId: BlockId): number | undefined
  /** From the checksum file; undefined when there is no such block. */
  stat(blockId: BlockId): Promise<StoredBlock | undefined>
  list(): BlockId[]
  /** Reads everything and compares chunk checksums and SHA-256; rejects with CORRUPT_REPLICA, NOT_FOUND or DISK_FAILED. */
  verify(blockId: BlockId, options?: BlockVerifyOptions): Promise<StoredBlock>
  /**
   * When the block was written or last verified, in milliseconds of the wall clock; survives a restart. Undefined when there
   * is no such block.
   */
  verifiedMs(blockId: BlockId): number | undefined
  /** Returns false if there is no such block. Open readers are unaffected. */
  delete(blockId: BlockId): Promise<boolean>
  /**
   * Hides a corrupt block, but retains its bytes until `write` or `release`. Returns false if there is no such block.
   */
  quarantine(blockId: BlockId): Promise<boolean>
  /** The quarantined blocks, which persist across restarts. */
  quarantined(): BlockId[]
  /** Deletes the block's quarantined copy. */
  release(blockId: BlockId): Promise<void>
  usage(): Promise<StoreUsage>
  /** The number of reads and writes in progress, excluding `verify`. Copies count by default. */
  busy(options?: { withCopies: boolean }): number
  /** Tests the disk in that block's directory. If it fails, returns false and sets `failure` permanently. */
  probe(blockId: BlockId): Promise<boolean>
  readonly failure: ShoalError | undefined
  onFailure(listener: (failure: ShoalError) => void): void
  /** The data file's path, for workers (`readBlockFile`). It may be deleted at any time; a block in a pack has none. */
  pathOf(blockId: BlockId): string
}

/** True for errors that indicate a bad replica rather than a network failure. */
export function isBadReplica(error: unknown): error is ShoalError {
  return error instanceof ShoalError && ['CORRUPT_REPLICA', 'NOT_FOUND', 'DISK_FAILED'].includes(error.code)
}
