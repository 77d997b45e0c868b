import { promisify } from 'node:util'
import {
  constants,
  crc32,
  zstdCompress,
  zstdCompressSync,
  zstdDecompress,
  zstdDecompressSync,
} from 'node:zlib'
import { messageOf } from '../../../base/caught-value.ts'
import { markSingleWrite } from '../../../base/index.ts'
import { badReply, viewOf } from './bucket-stream.ts'
import { SHUFFLE } from './config.ts'

/**
 * The body of a fetch between hosts. Each piece is `[u32 stored length][u32 length][u32 CRC-32][stored bytes]`, little
 * endian. The stored bytes are a zstd frame if they are fewer than the length, and else the bytes themselves. The
 * checksum is that of the bytes themselves.
 */
const HEADER_BYTES = 12

/** Level 1 keeps up with a network of several gigabits, and shrinks encoded rows two to four times. */
const params = { [constants.ZSTD_c_compressionLevel]: 1 }
/** Up to this size, the codec takes less than a millisecond, and the way through the thread pool would add much to that. */
const SYNC_BYTES_MAX = { compress: 128 * 1024, decompress: 256 * 1024 } as const
/** Bytes count as incompressible if more than this fraction of them remains. */
const INCOMPRESSIBLE = 0.98
/** A sample has slices from all over a piece, which may hold several columns. */
const SAMPLE = { slices: 8, sliceBytes: 2 * 1024 } as const
/** Pieces in a row that are judged by their samples, which miss repetitions at a distance. */
const SKIPS_MAX = 15

const compressInPool = promisify(zstdCompress)
const decompressInPool = promisify(zstdDecompress)

/**
 * Packs the replies for one shuffle. Once a piece has not shrunk, as with Parquet files of numbers, the next ones are
 * compressed only if a sample of them shrinks.
 */
export class PiecePacker {
  #skipsLeft = 0

  /** @param pieces Each has at most `replyBufferBytes`, in a buffer of its own, which is freed. */
  async *pack(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const piece of pieces) {
      const compressed = this.#skips(piece) ? undefined : await this.#compress(piece)
      const stored = compressed !== undefined && compressed.length < piece.length ? compressed : piece
      const packed = Buffer.allocUnsafeSlow(HEADER_BYTES + stored.length)
      packed.writeUInt32LE(stored.length, 0)
      packed.writeUInt32LE(piece.length, 4)
      packed.writeUInt32LE(crc32(piece), 8)
      packed.set(stored, HEADER_BYTES)
      free(piece)
      if (compressed !== undefined) free(compressed)
      markSingleWrite(packed)
      yield packed
    }
  }

  #skips(piece: Uint8Array): boolean {
    if (this.#skipsLeft === 0 || piece.length < 2 * SAMPLE.slices * SAMPLE.sliceBytes) return false
    const sample = sampleOf(piece)
    if (hasShrunk(sample, zstdCompressSync(sample, { params }))) return false
    this.#skipsLeft -= 1
    return true
  }

  async #compress(piece: Uint8Array): Promise<Uint8Array> {
    const options = { params, chunkSize: ownChunkBytes(piece.length) }
    const compressed =
      piece.length <= SYNC_BYTES_MAX.compress
        ? zstdCompressSync(piece, options)
        : await compressInPool(piece, options)
    this.#skipsLeft = hasShrunk(piece, compressed) ? 0 : SKIPS_MAX
    return compressed
  }
}

/**
 * Yields the verified bytes of each piece, in a buffer of their own.
 * @throws BAD_MESSAGE if a piece is invalid or truncated
 */
export async function* unpackPieces(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const header = new Uint8Array(HEADER_BYTES)
  let target = header
  let filledBytes = 0
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const part = chunk.subarray(at, at + target.length - filledBytes)
      target.set(part, filledBytes)
      at += part.length
      filledBytes += part.length
      if (filledBytes < target.length) break
      filledBytes = 0
      if (target === header) target = Buffer.allocUnsafeSlow(readHeader(header).storedBytes)
      else {
        yield await unpack(target, readHeader(header))
        target = header
      }
    }
  }
  if (target !== header || filledBytes > 0) throw badReply('the body ended inside a piece')
}

interface Header {
  storedBytes: number
  sizeBytes: number
  checksum: number
}

function readHeader(bytes: Uint8Array): Header {
  const view = viewOf(bytes)
  const storedBytes = view.getUint32(0, true)
  const sizeBytes = view.getUint32(4, true)
  if (storedBytes === 0 || storedBytes > sizeBytes || sizeBytes > SHUFFLE.pieceBytesMax)
    throw badReply(`a piece claims to store ${sizeBytes} bytes in ${storedBytes}`)
  return { storedBytes, sizeBytes, checksum: view.getUint32(8, true) }
}

async function unpack(stored: Uint8Array, { sizeBytes, checksum }: Header): Promise<Uint8Array> {
  const piece = stored.length === sizeBytes ? stored : await decompress(stored, sizeBytes)
  if (piece.length !== sizeBytes || crc32(piece) !== checksum)
    throw badReply('a piece differs from its checksum')
  return piece
}

async function decompress(stored: Uint8Array, sizeBytes: number): Promise<Uint8Array> {
  const options = { maxOutputLength: sizeBytes, chunkSize: ownChunkBytes(sizeBytes) }
  try {
    const piece =
      sizeBytes <= SYNC_BYTES_MAX.decompress
        ? zstdDecompressSync(stored, options)
        : await decompressInPool(stored, options)
    free(stored)
    return piece
  } catch (error) {
    throw badReply(`a piece cannot be decompressed: ${messageOf(error)}`)
  }
}

/** An output buffer that takes the codec's whole result in one step, and is too large to come from Node's pool. */
function ownChunkBytes(sizeBytes: number): number {
  return Math.max(Buffer.poolSize, sizeBytes + 1024)
}

/** It leaves out both ends, where a file's dictionary and footer would make any piece look compressible. */
function sampleOf(piece: Uint8Array): Uint8Array {
  const slices = Array.from({ length: SAMPLE.slices }, (_, slice) => {
    const start = Math.floor(((slice + 0.5) * piece.length) / SAMPLE.slices)
    return piece.subarray(start, start + SAMPLE.sliceBytes)
  })
  return Buffer.concat(slices)
}

function hasShrunk(bytes: Uint8Array, compressed: Uint8Array): boolean {
  return compressed.length <= INCOMPRESSIBLE * bytes.length
}

/** Left to the garbage collector, large buffers would trigger full collections. A small one may be Node's pool. */
function free({ buffer }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength > 2 * Buffer.poolSize) buffer.transfer(0)
}
