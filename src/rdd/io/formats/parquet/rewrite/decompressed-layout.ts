import { CHUNK_METADATA, GROUP, METADATA } from '../footer/footer-fields.ts'
import { integerBytes, ThriftReader } from '../footer/thrift-reader.ts'
import type { ColumnChunk, Extent } from '../footer/chunk-metadata.ts'
import type { RowGroup } from '../footer/parquet-footer.ts'

/** The codecs that are decompressed, by their numbers in parquet.thrift. */
export const CODEC = { snappy: 1, gzip: 2, zstd: 6 } as const
const UNCOMPRESSED = 0

/** Smaller chunks save too little time, and larger ones take too much memory. */
const CHUNK_BYTES = { min: 32 * 1024, max: 16 * 2 ** 20 } as const
/** Below the minimum ratio, decompression is about as fast as copying. Above the maximum, the copy is too large. */
const RATIO = { min: 1.1, max: 4 } as const
/** Headroom for page headers, which grow and which some writers do not count. Unused space stays sparse. */
const SLOT_SIZE_FACTOR = 9 / 8

/** The offsets of decompressed column chunks, which are placed after the end of the original file. */
export class DecompressedLayout {
  /** Only for chunks worth decompressing. The others stay compressed at their original offsets. */
  readonly slots = new Map<ColumnChunk, Extent>()
  readonly sizeBytes: number
  readonly #groups: readonly RowGroup[]

  constructor(groups: readonly RowGroup[], originalBytes: number) {
    let end = originalBytes
    for (const chunk of groups.flatMap(({ chunks }) => chunks).filter(isWorthDecompressing))
      this.slots.set(chunk, {
        start: end,
        end: (end += Math.ceil(SLOT_SIZE_FACTOR * chunk.uncompressedBytes)),
      })
    this.sizeBytes = end
    this.#groups = groups
  }

  /** The row groups, with their metadata rewritten to point to the slots. */
  describe(): RowGroup[] {
    return this.#groups.map(group => ({ ...group, encoded: this.#moved(group) }))
  }

  #moved({ encoded, chunks }: RowGroup): Buffer {
    const reader = new ThriftReader(Buffer.from(encoded))
    const parts: Uint8Array[] = []
    let done = 0
    let index = 0
    const move = (slot: Extent | undefined, field: number): void => {
      const value = slot && movedField(slot, field)
      if (value === undefined) return
      parts.push(encoded.subarray(done, reader.at), integerBytes(value))
      reader.integer()
      done = reader.at
    }
    const visitChunk = (field: number): void => {
      if (field !== CHUNK_METADATA) return
      const slot = this.slots.get(chunks[index++]!)
      reader.struct(inner => move(slot, inner))
    }
    reader.struct(field => {
      if (field === GROUP.chunks) reader.list(() => reader.struct(visitChunk))
    })
    return Buffer.concat([...parts, encoded.subarray(done)])
  }
}

function isWorthDecompressing({ codec, start, end, uncompressedBytes }: ColumnChunk): boolean {
  const ratio = uncompressedBytes / (end - start)
  return (
    Object.values<number>(CODEC).includes(codec) &&
    uncompressedBytes >= CHUNK_BYTES.min &&
    uncompressedBytes <= CHUNK_BYTES.max &&
    ratio >= RATIO.min &&
    ratio <= RATIO.max
  )
}

/** DuckDB reads a chunk from the lesser offset on, page by page, until it has all values. */
function movedField({ start, end }: Extent, field: number): number | undefined {
  if (field === METADATA.codec) return UNCOMPRESSED
  if (field === METADATA.bytes) return end - start
  return field === METADATA.data || field === METADATA.dictionary ? start : undefined
}
