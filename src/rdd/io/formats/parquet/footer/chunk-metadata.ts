import { decodedBytesOf } from './decoded-size.ts'
import { METADATA, STATISTICS, UNENCODED_BYTES } from './footer-fields.ts'
import { isInteger, TYPE, type ThriftReader } from './thrift-reader.ts'

/** Bytes [start, end). */
export interface Extent {
  start: number
  end: number
}

/** The values of one leaf of a column in one row group. */
export interface ColumnChunk extends Extent {
  /** The index of the top-level column. */
  column: number
  /** The number of values, and their encoded size before compression. */
  values: number
  uncompressedBytes: number
  /** The estimated size of the values without any encoding. */
  decodedBytes: number
  /** The CompressionCodec of parquet.thrift. */
  codec: number
  /** Its Type in parquet.thrift. */
  physicalType: number
  /** Some of its pages have the encoding BYTE_STREAM_SPLIT. */
  hasSplitStreams: boolean
  bloomFilter?: Extent
  /** The statistics show only NULLs. */
  isAllNull: boolean
  /** Min/max statistics. Set only for INT32 and INT64 chunks without NULLs. */
  bounds?: { min: bigint; max: bigint }
  /** Where the footer has its statistics. Cached footers would be too large with their values. */
  statisticsAt: number | undefined
}

/** The statistics of a column chunk, with its bounds in their plain encoding. */
export interface Statistics {
  nulls?: number
  distinct?: number
  min?: Buffer
  max?: Buffer
}

/** Older writers omit the length of a Bloom filter. Theirs take at most 1 MiB plus a header. */
const BLOOM_BYTES_MAX = 2 ** 20 + 256
/** Bytes of a value, by physical type: INT32 and INT64. */
export const INTEGER_BYTES: Record<number, number> = { 1: 4, 2: 8 }

const BYTE_STREAM_SPLIT = 9

const NUMBERS: readonly number[] = [
  METADATA.type,
  METADATA.codec,
  METADATA.values,
  METADATA.uncompressedBytes,
  METADATA.bytes,
  METADATA.data,
  METADATA.dictionary,
  METADATA.bloom,
  METADATA.bloomBytes,
]

/** @param columns Indexes of the columns seen so far in this row group, by name. */
export function columnChunk(
  reader: ThriftReader,
  columns: Map<string, number>,
  keepsBloomFilter: () => boolean,
): ColumnChunk {
  const numbers: number[] = []
  let path: Buffer[] = []
  let statistics: Statistics = {}
  let statisticsAt: number | undefined
  let unencodedBytes: number | undefined
  let hasSplitStreams = false
  reader.struct((field, type) => {
    // Some writers have put fields of their own under ids that Parquet assigned later. Thrift skips those by their type.
    if (isInteger(type)) {
      if (field === METADATA.bloom && !keepsBloomFilter()) reader.clearInteger()
      else if (NUMBERS.includes(field)) numbers[field] = reader.integer()
    } else if (field === METADATA.encodings)
      hasSplitStreams = reader.list(() => reader.integer()).includes(BYTE_STREAM_SPLIT)
    else if (field === METADATA.path) path = reader.list(() => reader.binary())
    else if (field === METADATA.sizeStatistics && type === TYPE.struct)
      unencodedBytes = reader.field(UNENCODED_BYTES, () => reader.integer())
    else if (field === METADATA.statistics) {
      statisticsAt = reader.at
      statistics = statisticsOf(reader)
    }
  })
  const name = String(path[0] ?? '')
  const column = columns.get(name) ?? columns.size
  columns.set(name, column)
  // Some writers store offset 0 when there is no dictionary.
  const start = Math.min(numbers[METADATA.data] ?? 0, numbers[METADATA.dictionary] || Infinity)
  const { nulls, distinct, min, max } = statistics
  const values = numbers[METADATA.values] ?? 0
  const uncompressedBytes = numbers[METADATA.uncompressedBytes] ?? 0
  const isAllNull = nulls !== undefined && nulls === numbers[METADATA.values]
  const chunk: ColumnChunk = {
    column,
    start,
    end: start + (numbers[METADATA.bytes] ?? 0),
    values,
    uncompressedBytes,
    decodedBytes: decodedBytesOf({
      type: numbers[METADATA.type] ?? 0,
      values,
      nulls: nulls ?? 0,
      uncompressedBytes,
      unencodedBytes,
      dictionaryBytes: (numbers[METADATA.data] ?? 0) - start,
      distinct,
      minBytes: min?.length,
      maxBytes: max?.length,
      path,
    }),
    codec: numbers[METADATA.codec] ?? 0,
    physicalType: numbers[METADATA.type] ?? 0,
    hasSplitStreams,
    isAllNull,
    statisticsAt,
  }
  const bloom = numbers[METADATA.bloom] ?? 0
  if (bloom > 0)
    chunk.bloomFilter = { start: bloom, end: bloom + (numbers[METADATA.bloomBytes] ?? BLOOM_BYTES_MAX) }
  const width = INTEGER_BYTES[numbers[METADATA.type] ?? 0]
  if (nulls === 0 && width !== undefined && min?.length === width && max?.length === width)
    chunk.bounds = { min: integerOf(min), max: integerOf(max) }
  return chunk
}

/** Decodes a bound. DuckDB writes wide decimals as 16 big-endian bytes. */
export function integerOf(bytes: Buffer): bigint {
  if (bytes.length === 4) return BigInt(bytes.readInt32LE())
  if (bytes.length === 8) return bytes.readBigInt64LE()
  return BigInt.asIntN(8 * bytes.length, BigInt(`0x${bytes.toString('hex')}`))
}

export function statisticsOf(reader: ThriftReader): Statistics {
  const found: Statistics = {}
  reader.struct(field => {
    if (field === STATISTICS.nulls) found.nulls = reader.integer()
    else if (field === STATISTICS.distinct) found.distinct = reader.integer()
    else if (field === STATISTICS.min) found.min = reader.binary()
    else if (field === STATISTICS.max) found.max = reader.binary()
  })
  return found
}
