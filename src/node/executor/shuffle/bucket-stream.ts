import { markSingleWrite, ShoalError } from '../../../base/index.ts'
import { BatchCutter } from '../../../rdd/worker.ts'
import { EXECUTOR } from '../../config.ts'

/**
 * The wire format of one reduce partition: `[u32 map][u32 length][bytes]` for each bucket, little endian, in ascending
 * map order and with arbitrary chunking. Most buckets of a wide shuffle are empty, so these are omitted, except for the
 * last bucket, which marks the end.
 */
const HEADER_BYTES = 8
/** The largest length that fits in the header. */
export const BUCKET_BYTES_MAX = 0xffff_ffff

/**
 * A bucket, or whole batches of it: [start, end) of `view`, or of a file of this peer. Pieces are passed on in arrays,
 * because an await costs more than a bucket of a few rows.
 */
export interface BucketPiece {
  map: number
  view: DataView
  path: string | undefined
  start: number
  end: number
  isLast: boolean
}

export const NO_BYTES = viewOf(new Uint8Array())
/** Up to this size a loop copies faster than a call into the engine. */
const LOOP_BYTES_MAX = 128

export function viewOf({ buffer, byteOffset, byteLength }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, byteLength)
}

/** The piece must be in memory. */
export function bytesOf({ view, start, end }: BucketPiece): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset + start, end - start)
}

export function bucketHeader(map: number, length: number): Uint8Array {
  const header = new Uint8Array(HEADER_BYTES)
  writeHeader(viewOf(header), 0, map, length)
  return header
}

function writeHeader(target: DataView, at: number, map: number, length: number): void {
  target.setUint32(at, map, true)
  target.setUint32(at + 4, length, true)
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
  const target = viewOf(joined)
  let at = 0
  for (const piece of pieces) {
    const { map, view, start, end } = piece
    if (withHeaders) {
      writeHeader(target, at, map, end - start)
      at += HEADER_BYTES
    }
    if (end - start <= LOOP_BYTES_MAX && (end - start) % 4 === 0)
      for (let i = start; i < end; i += 4, at += 4) target.setInt32(at, view.getInt32(i, true), true)
    else {
      joined.set(bytesOf(piece), at)
      at += end - start
    }
  }
  return joined
}

/** Reads buckets off a body. */
export class BucketParser {
  readonly #header = new DataView(new ArrayBuffer(HEADER_BYTES))
  #headerBytes = 0
  /** The bucket that continues in the next chunk. */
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
    const view = viewOf(bytes)
    for (let at = 0; at < bytes.length;) {
      if (this.#open !== undefined) {
        const { map, leftBytes, cutter } = this.#open
        const part = bytes.subarray(at, at + leftBytes)
        at += part.length
        this.#open.leftBytes -= part.length
        const batches = cutter.push(part)
        if (batches !== undefined) {
          // The chunk's buffer may hold bytes of other bodies.
          if (batches.buffer !== bytes.buffer) markSingleWrite(batches)
          pieces.push(pieceOf(map, batches, false))
        }
        if (part.length < leftBytes) break
        pieces.push(pieceOf(map, cutter.end() ?? new Uint8Array(), true))
        this.#open = undefined
        continue
      }
      const isCut = this.#headerBytes > 0 || bytes.length - at < HEADER_BYTES
      const header = isCut ? this.#header : view
      const headerAt = isCut ? 0 : at
      if (isCut) {
        while (this.#headerBytes < HEADER_BYTES && at < bytes.length)
          header.setUint8(this.#headerBytes++, bytes[at++]!)
        if (this.#headerBytes < HEADER_BYTES) break
        this.#headerBytes = 0
      } else at += HEADER_BYTES
      const map = header.getUint32(headerAt, true)
      const length = header.getUint32(headerAt + 4, true)
      if (length > bytes.length - at) this.#open = { map, leftBytes: length, cutter: new BatchCutter() }
      else pieces.push({ map, view, path: undefined, start: at, end: (at += length), isLast: true })
    }
    return pieces
  }
}

function pieceOf(map: number, bytes: Uint8Array, isLast: boolean): BucketPiece {
  return { map, view: viewOf(bytes), path: undefined, start: 0, end: bytes.length, isLast }
}

export function fetchFailed(shuffle: string, map: number, peer: string, cause: unknown): ShoalError {
  return new ShoalError(
    'FETCH_FAILED',
    { shuffle, map, peer },
    `map output ${map} of shuffle ${shuffle} could not be read from ${peer}`,
    { cause },
  )
}
