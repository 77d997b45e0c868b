import { hash } from 'node:crypto'
import { hasCode, type BlockId } from '../../base/index.ts'
import {
  CHECKSUMS_SUFFIX,
  chunksAgree,
  chunkSpan,
  corruptReplica,
  decodeChecksums,
  READ_BYTES,
  type BlockChecksums,
} from './block-file.ts'
import { blockDataPath } from './block-paths.ts'
import type { BlockReadOptions, SmallReadProgress, StoredBlock } from './block-store.ts'
import { BATCH_BYTES, ChecksumChannel, countChecksummed, hasChecksumThread } from './checksum-channel.ts'
import type { VerifyRequest } from './checksum-worker.ts'
import { readFully, type StoreDisk } from './store-disk.ts'
import type { StoreFile } from './store-fs.ts'

type Verifier = ChecksumChannel<VerifyRequest, Uint8Array | null>

/**
 * Streams a block's verified bytes, with one piece of read-ahead. A piece has about READ_BYTES, or BATCH_BYTES while the
 * checksum thread verifies them.
 */
export async function* readBlockFiles(
  disk: StoreDisk,
  blockId: BlockId,
  path: string,
  { start, end, signal }: BlockReadOptions,
): AsyncGenerator<Uint8Array, void> {
  disk.throwIfFailed()
  const file = await disk.do('open', blockId, () => disk.fs.open(path, 'r'))
  let ahead: Promise<Uint8Array> | undefined
  try {
    const checksums = await loadChecksums(disk, blockId, path)
    const span = chunkSpan(checksums, start, end)
    const spanBytes = span.alignedEnd - span.alignedStart
    using verifier: Verifier | undefined = hasChecksumThread(spanBytes) ? new ChecksumChannel() : undefined
    const pieceBytes = verifier === undefined ? READ_BYTES : BATCH_BYTES
    // The block's chunk size may differ from the default, and only whole chunks can be verified.
    const stepBytes = Math.max(1, Math.floor(pieceBytes / checksums.chunkBytes)) * checksums.chunkBytes
    const readVerified = async (at: number): Promise<Uint8Array> => {
      const bytes = await readPiece(disk, blockId, file, at, Math.min(stepBytes, span.alignedEnd - at))
      if (verifier === undefined) countChecksummed(bytes.length, spanBytes)
      const verified = await verify(checksums, bytes, at, verifier)
      if (verified !== null) return verified
      throw corruptReplica(blockId, disk.peer, `bytes from ${at} differ from their checksums`)
    }
    const piece = (at: number): Promise<Uint8Array> | undefined => {
      if (at >= span.alignedEnd) return undefined
      const reading = readVerified(at)
      // A rejection surfaces when the piece is awaited, which may never happen.
      reading.catch(() => undefined)
      return reading
    }
    ahead = piece(span.alignedStart)
    for (let at = span.alignedStart; ahead !== undefined; at += stepBytes) {
      signal?.throwIfAborted()
      const bytes = await ahead
      ahead = piece(at + stepBytes)
      yield bytes.subarray(Math.max(span.start - at, 0), Math.min(span.end - at, bytes.length))
    }
  } finally {
    // The file must not be closed during a read.
    await ahead?.catch(() => undefined)
    await file.close()
  }
}

/** Resolves to the bytes, or to null if they are corrupt. Their buffer moves to the thread and back without a copy. */
async function verify(
  checksums: BlockChecksums,
  bytes: Buffer<ArrayBuffer>,
  offset: number,
  verifier: Verifier | undefined,
): Promise<Uint8Array | null> {
  if (verifier === undefined) return chunksAgree(checksums, bytes, offset) ? bytes : null
  const { chunkBytes } = checksums
  const crcs = checksums.crcs.slice(offset / chunkBytes, Math.ceil((offset + bytes.length) / chunkBytes))
  const verified = await verifier.ask({ bytes, expected: { chunkBytes, crcs } })
  return verified && Buffer.from(verified.buffer)
}

/** Files that one call of `readSmallBlocks` has open at a time. */
const SMALL_READS_AT_ONCE = 16

/** Implements `BlockStore.readSmall`. The SHA-256 is known, so no checksum file is opened. */
export async function readSmallBlocks(
  disk: StoreDisk,
  blocks: readonly StoredBlock[],
  { signal, onProgress }: SmallReadProgress,
): Promise<(Uint8Array | undefined)[]> {
  const read: (Uint8Array | undefined)[] = blocks.map(() => undefined)
  const waiting = blocks.entries()
  const lane = async (): Promise<void> => {
    for (const [index, { blockId, sizeBytes, sha256 }] of waiting) {
      signal?.throwIfAborted()
      if (disk.failure !== undefined) return
      const bytes = Buffer.allocUnsafe(sizeBytes)
      const count = await disk
        .do('read', blockId, async () => {
          await using file = await disk.fs.open(blockDataPath(disk.directory, blockId), 'r')
          return await readFully(file, bytes, 0)
        })
        .catch(() => undefined)
      if (count === sizeBytes && hash('sha256', bytes) === sha256) read[index] = bytes
      onProgress?.()
    }
  }
  await Promise.all(Array.from({ length: SMALL_READS_AT_ONCE }, lane))
  return read
}

/** Throws CORRUPT_REPLICA if the checksum file is damaged or missing, and NOT_FOUND if the data is gone too. */
export async function loadChecksums(
  disk: StoreDisk,
  blockId: BlockId,
  path: string,
): Promise<BlockChecksums> {
  const raw = await disk
    .do('read', blockId, () => disk.fs.readFile(path + CHECKSUMS_SUFFIX))
    .catch(async (error: unknown) => {
      if (!hasCode(error, 'NOT_FOUND')) throw error
      // If the data is missing too, the block was deleted meanwhile.
      await disk.do('stat', blockId, () => disk.fs.stat(path))
      return undefined
    })
  const checksums = raw === undefined ? undefined : decodeChecksums(raw)
  if (checksums === undefined) {
    throw corruptReplica(blockId, disk.peer, 'its checksum file is missing or damaged')
  }
  return checksums
}

/** Throws CORRUPT_REPLICA on a short read. */
async function readPiece(
  disk: StoreDisk,
  blockId: BlockId,
  file: StoreFile,
  at: number,
  sizeBytes: number,
): Promise<Buffer<ArrayBuffer>> {
  // The buffer is either filled or discarded; zeroing it would cost as much as verifying it.
  const bytes = Buffer.allocUnsafeSlow(sizeBytes)
  const count = await disk.do('read', blockId, () => readFully(file, bytes, at))
  if (count < sizeBytes) throw corruptReplica(blockId, disk.peer, `it ends at byte ${at + count}`)
  return bytes
}
