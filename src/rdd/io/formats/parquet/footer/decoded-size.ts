/** Estimates the size of a column chunk's values from the footer. Its stored sizes hide what a dictionary repeats. */

/** By physical type, as numbered in parquet.thrift. Byte arrays count with their length prefix. */
const VALUE_BYTES = [1, 4, 8, 12, 4, 8, 4, 4]
/** Repetitions of shorter values are not counted. Operators can spill those, and DuckDB often keeps their dictionary. */
const REPEATED_BYTES_MIN = 64
/** DuckDB truncates the bounds of longer values to about 256 bytes, or omits them. */
const LONG_BOUND_BYTES = 250
/**
 * The bits of a value's levels and run headers, beyond its dictionary index. At worst, the index and both levels are
 * runs of one, each with a header and padded to whole bytes.
 */
const OVERHEAD_BITS = { usual: 2, worst: 48 } as const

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
  /** The length of the longer of its minimum and maximum. */
  boundBytes: number | undefined
  isNested: boolean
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

/** A lower bound of the average. Zero if it is unknown. */
function dictionaryEntryBytes({
  values,
  uncompressedBytes,
  dictionaryBytes,
  distinct = 0,
  boundBytes = Infinity,
  isNested,
}: ChunkSizes): number {
  if (distinct === 0 || dictionaryBytes === 0) return 0
  // Overhead that is mistaken for a few entries makes each seem kilobytes long, so only signs of long values justify that risk.
  const overheadBits = boundBytes >= LONG_BOUND_BYTES && !isNested ? OVERHEAD_BITS.usual : OVERHEAD_BITS.worst
  const indexBytes = (values * (32 - Math.clz32(distinct) + overheadBits)) / 8
  return Math.max(dictionaryBytes, uncompressedBytes - indexBytes) / distinct
}
