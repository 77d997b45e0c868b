/** Estimates the size of a column chunk's values from the footer. Its stored sizes hide what a dictionary repeats. */

/** By physical type, as numbered in parquet.thrift. Byte arrays count with their length prefix. */
const VALUE_BYTES = [1, 4, 8, 12, 4, 8, 4, 4]
/** Repetitions of shorter values are not counted. Operators can spill those, and DuckDB often keeps their dictionary. */
const REPEATED_BYTES_MIN = 64
/** DuckDB truncates the bounds of longer values to about 256 bytes, or omits them. */
const LONG_BOUND_BYTES = 250
const BYTE_ARRAY = 6
/**
 * The bits of a value's run headers and padding, beyond its packed dictionary index and levels. At worst, all three are
 * runs of one, each with a header and padded to whole bytes.
 */
const OVERHEAD_BITS = { least: 0.1, usual: 2, worst: 48 } as const
/** DuckDB's names for the repeated groups of lists and maps. */
const REPEATED_NAMES = ['list', 'key_value']

export interface ChunkSizes {
  type: number
  values: number
  nulls: number
  uncompressedBytes: number
  /** The total length of its byte arrays, which recent writers other than DuckDB record. */
  unencodedBytes: number | undefined
  /** The compressed size of the dictionary page. DuckDB also records its number of entries. */
  dictionaryBytes: number
  distinct: number | undefined
  /** The lengths of its minimum and maximum. */
  minBytes: number | undefined
  maxBytes: number | undefined
  /** The names that lead to its leaf. */
  path: readonly Buffer[]
}

export function decodedBytesOf(sizes: ChunkSizes): number {
  const { type, values, nulls, uncompressedBytes } = sizes
  const expandedBytes = sizes.unencodedBytes ?? (values - nulls) * dictionaryEntryBytes(sizes)
  return Math.max(
    uncompressedBytes,
    values * (VALUE_BYTES[type] ?? 0),
    expandedBytes >= REPEATED_BYTES_MIN * values ? expandedBytes : 0,
  )
}

/** The average, from what indexes and levels leave of the chunk. Zero if it is unknown. */
function dictionaryEntryBytes(sizes: ChunkSizes): number {
  const { values, nulls, uncompressedBytes, dictionaryBytes, distinct = 0 } = sizes
  if (distinct === 0 || dictionaryBytes === 0) return 0
  const dataBits = (values - nulls) * bitsOf(distinct) + values * bitsBesideIndex(sizes)
  return Math.max(dictionaryBytes, uncompressedBytes - dataBits / 8) / distinct
}

/** Overhead that is mistaken for a few entries makes each seem kilobytes long, so only signs of long values justify that risk. */
function bitsBesideIndex(sizes: ChunkSizes): number {
  const { type, minBytes, maxBytes } = sizes
  const mayBeLong =
    type === BYTE_ARRAY && Math.max(minBytes ?? Infinity, maxBytes ?? Infinity) >= LONG_BOUND_BYTES
  if (!mayBeLong) return OVERHEAD_BITS.worst
  const areBothLong = Math.min(minBytes ?? 0, maxBytes ?? 0) >= LONG_BOUND_BYTES
  return levelBits(sizes) + (areBothLong ? OVERHEAD_BITS.least : OVERHEAD_BITS.usual)
}

/** Without NULLs and empty lists, the definition levels are one run. */
function levelBits({ nulls, path }: ChunkSizes): number {
  const repeated = path.filter(name => REPEATED_NAMES.includes(name.toString()))
  return (nulls > 0 ? bitsOf(path.length) : 0) + bitsOf(repeated.length)
}

function bitsOf(highest: number): number {
  return 32 - Math.clz32(highest)
}
