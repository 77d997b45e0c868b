import { ShoalError } from '../../../base/index.ts'
import { BatchCutter } from '../../../rdd/worker.ts'
import { EXECUTOR } from '../../config.ts'

/**
 * Buckets of one reduce partition on the wire: `[u32 map][u32 length][bytes]` each, in ascending map order, little
 * endian. Bytes arrive in any chunking. Empty buckets are left out, but for the last one, which says that the rest is
 * complete: of thousands of maps and reduces most buckets are empty.
 */
const HEADER_BYTES = 8
/** What the header can say. */
export const BUCKET_BYTES_MAX = 0xffff_ffff

/**
 * A bucket, or whole batches of it: [start, end) of `bytes`, or of a file of this peer. Pieces are passed on in arrays,
 * because an await costs more than a bucket of a few rows.
 */
export interface BucketPiece {
  map: number
  bytes: Uint8Array
  path: string | undefined
  start: number
  end: number
  isLast: boolean
}

export const NO_BYTES = new Uint8Array()

export function bucketHeader(map: number, length: number): Uint8Array {
  const header = new Uint8Array(HEADER_BYTES)
  writeUint32(header, 0, map)
  writeUint32(header, 4, length)
  return header
}

/** Larger pieces are passed on by themselves: a copy would cost more than a message. */
export function isSmall({ path, start, end }: BucketPiece): boolean {
  return path === undefined && end - start < EXECUTOR.joinedBucketBytesMax
}

/** Copies pieces that are in memory into one buffer. @param options.withHeaders Each is a bucket, and goes on the wire. */
export function joinPieces(pieces: readonly BucketPiece[], { withHeaders = false } = {}): Uint8Array {
  let sizeBytes = withHeaders ? HEADER_BYTES * pieces.length : 0
  for (const { start, end } of pieces) sizeBytes += end - start
  const joined = new Uint8Array(sizeBytes)
  let at = 0
  for (const { map, bytes, start, end } of pieces) {
    if (withHeaders) {
      writeUint32(joined, at, map)
      writeUint32(joined, at + 4, end - start)
      at += HEADER_BYTES
    }
    // A view costs as much as copying some dozen bytes.
    if (end - start <= 64) for (let i = start; i < end; i++) joined[at++] = bytes[i]!
    else {
      joined.set(bytes.subarray(start, end), at)
      at += end - start
    }
  }
  return joined
}

/** Reads buckets off a body. */
export class BucketParser {
  readonly #header = new Uint8Array(HEADER_BYTES)
  #headerBytes = 0
  /** The bucket that goes on in the next chunk. */
  #open: { map: number; leftBytes: number; cutter: BatchCutter } | undefined

  /** @throws BAD_MESSAGE when the body has ended inside a bucket */
  end(): void {
    if (this.#headerBytes === 0 && this.#open === undefined) return
    throw new ShoalError('BAD_MESSAGE', {
      type: 'rdd.shuffle.fetch',
      reason: 'the body ended inside a bucket',
    })
  }

  /** @returns the pieces that the chunk completes */
  push(bytes: Uint8Array): BucketPiece[] {
    const pieces: BucketPiece[] = []
    const header = this.#header
    for (let at = 0; at < bytes.length;) {
      if (this.#open !== undefined) {
        const { map, leftBytes, cutter } = this.#open
        const part = bytes.subarray(at, at + leftBytes)
        at += part.length
        this.#open.leftBytes -= part.length
        const batches = cutter.push(part)
        if (batches !== undefined) pieces.push(pieceOf(map, batches, false))
        if (part.length < leftBytes) break
        pieces.push(pieceOf(map, cutter.end() ?? NO_BYTES, true))
        this.#open = undefined
        continue
      }
      while (this.#headerBytes < HEADER_BYTES && at < bytes.length) header[this.#headerBytes++] = bytes[at++]!
      if (this.#headerBytes < HEADER_BYTES) break
      this.#headerBytes = 0
      const map = readUint32(header, 0)
      const length = readUint32(header, 4)
      if (length > bytes.length - at) this.#open = { map, leftBytes: length, cutter: new BatchCutter() }
      else pieces.push({ map, bytes, path: undefined, start: at, end: (at += length), isLast: true })
    }
    return pieces
  }
}

function pieceOf(map: number, bytes: Uint8Array, isLast: boolean): BucketPiece {
  return { map, bytes, path: undefined, start: 0, end: bytes.length, isLast }
}

function readUint32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
}

function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  for (let i = 0; i < 4; i++) bytes[at + i] = value >>> (8 * i)
}

export function fetchFailed(shuffle: string, map: number, peer: string, cause: unknown): ShoalError {
  return new ShoalError(
    'FETCH_FAILED',
    { shuffle, map, peer },
    `map output ${map} of shuffle ${shuffle} could not be read from ${peer}`,
    { cause },
  )
}
