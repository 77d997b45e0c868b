import { brotliDecompressSync, constants as zlib, gunzipSync, zstdDecompressSync } from 'node:zlib'
import type { Compressors, RowGroup } from 'hyparquet'
import { snappyUncompressor } from 'hysnappy'

/** Node's native codecs. */
export const COMPRESSORS: Compressors = {
  GZIP: (bytes, length) => gunzipSync(bytes, oneBuffer(length)),
  ZSTD: (bytes, length) => zstdDecompressSync(bytes, oneBuffer(length)),
  BROTLI: (bytes, length) => brotliDecompressSync(bytes, oneBuffer(length)),
}

/** By default zlib joins small buffers, and so holds a page twice. It also begins another buffer when one is full. */
function oneBuffer(length: number): { chunkSize: number; maxOutputLength: number } {
  return { chunkSize: length + zlib.Z_MIN_CHUNK, maxOutputLength: length + 1 }
}

/** The codecs that decompress the pages of these row groups. */
export async function compressorsOf(groups: readonly RowGroup[]): Promise<Compressors> {
  const usual = { ...COMPRESSORS, SNAPPY: lazySnappy() }
  const hasLz4 = groups.some(({ columns }) =>
    columns.some(({ meta_data: meta }) => meta?.codec.startsWith('LZ4')),
  )
  if (!hasLz4) return usual
  const { decompressLz4, decompressLz4Raw } = await import('hyparquet-compressors')
  return { ...usual, LZ4: decompressLz4, LZ4_RAW: decompressLz4Raw }
}

/** Snappy in WebAssembly. It is compiled for the first page that needs it. */
export function lazySnappy(): (bytes: Uint8Array, length: number) => Uint8Array {
  let uncompress: ReturnType<typeof snappyUncompressor> | undefined
  return (bytes, length) => (uncompress ??= snappyUncompressor())(bytes, length)
}
