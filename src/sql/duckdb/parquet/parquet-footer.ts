import { collect } from '../../../base/body.ts'
import { badContent } from '../../../base/content/bad-content.ts'
import { integerBytes, structListHead, ThriftReader } from './thrift-reader.ts'

/** Bytes [start, end). */
export interface Extent {
  start: number
  end: number
}

/** A stored file, as planner and tasks read it. */
export interface ByteSource {
  path: string
  sizeBytes: number
  bytes(start: number, end: number): AsyncIterable<Uint8Array>
}

/** The values of one leaf of a column in one row group. */
export interface ColumnChunk extends Extent {
  /** The index of its column at the top of the schema. */
  column: number
  /** Its values, and their encoded bytes before compression. */
  values: number
  uncompressedBytes: number
  /** Of its compression, as parquet.thrift numbers it. */
  codec: number
  bloomFilter?: Extent
  /** The writer has noted that it has no value. */
  isAllNull: boolean
  /** Of 32 or 64 bit integers without a NULL among them, where the writer has noted them. */
  bounds?: { min: bigint; max: bigint }
}

export interface RowGroup extends Extent {
  rows: number
  chunks: ColumnChunk[]
  /** Its description in the footer. */
  encoded: Uint8Array
}

export const PARQUET_MAGIC = Buffer.from('PAR1')
/** The footer's length and the magic. */
const TAIL_BYTES = 8
/** Most footers come with the first read. */
const FIRST_READ_BYTES = 64 * 1024
const FOOTER_BYTES_MAX = 256 * 2 ** 20
/** Older writers do not note the length of a Bloom filter. Theirs have 1 MiB at most, and a header. */
const BLOOM_BYTES_MAX = 2 ** 20 + 256

/** Numbers of fields in parquet.thrift. */
const FILE = { schema: 2, rows: 3, rowGroups: 4 } as const
const ELEMENT = { name: 4, children: 5 } as const
export const GROUP = { chunks: 1, rows: 3 } as const
export const CHUNK_METADATA = 3
export const METADATA = {
  type: 1,
  path: 3,
  codec: 4,
  values: 5,
  uncompressedBytes: 6,
  bytes: 7,
  data: 9,
  dictionary: 11,
  statistics: 12,
  bloom: 14,
  bloomBytes: 15,
} as const
export const STATISTICS = { nulls: 3, max: 5, min: 6 } as const
/** Bytes of a value, by physical type: INT32 and INT64. */
const INTEGER_BYTES: Record<number, number> = { 1: 4, 2: 8 }

/** Where the row groups and columns of a Parquet file lie. */
export class ParquetFooter {
  /** Equal for files with equal columns. */
  schema = ''
  groups: RowGroup[] = []
  /** As it is stored, without its length and the magic. */
  readonly bytes: Buffer
  #rowsAt: Extent = { start: 0, end: 0 }
  #groupsAt: Extent = { start: 0, end: 0 }

  private constructor(bytes: Buffer, keepsBloomFilters = true) {
    this.bytes = bytes
    const reader = new ThriftReader(bytes)
    reader.struct(field => {
      const start = reader.at
      if (field === FILE.schema) {
        reader.list(() => reader.struct())
        this.schema = bytes.toString('latin1', start, reader.at)
      } else if (field === FILE.rows) {
        reader.integer()
        this.#rowsAt = { start, end: reader.at }
      } else if (field === FILE.rowGroups) {
        this.groups = reader
          .list(() => rowGroup(reader, bytes, keepsBloomFilters))
          .filter(({ rows }) => rows > 0)
        this.#groupsAt = { start, end: reader.at }
      }
    })
    if (this.#rowsAt.end === 0 || this.#groupsAt.start < this.#rowsAt.end)
      throw new RangeError('it has no row groups')
  }

  /** Of the `bytes` of a footer that has been read. Its column chunks have no Bloom filters. */
  static withoutBloomFilters(bytes: Uint8Array): ParquetFooter {
    return new ParquetFooter(Buffer.from(bytes), false)
  }

  /** @throws BAD_CONTENT */
  static async read(file: ByteSource): Promise<ParquetFooter> {
    const { path, sizeBytes } = file
    const last = async (bytes: number): Promise<Buffer> =>
      Buffer.from(await collect(file.bytes(Math.max(0, sizeBytes - bytes), sizeBytes), bytes))
    let tail = await last(FIRST_READ_BYTES)
    if (tail.length < TAIL_BYTES || !tail.subarray(-PARQUET_MAGIC.length).equals(PARQUET_MAGIC))
      throw badContent(
        path,
        'it does not end as Parquet does: it is truncated, compressed, encrypted, or of another format',
      )
    const length = tail.readUInt32LE(tail.length - TAIL_BYTES) + TAIL_BYTES
    if (length > Math.min(sizeBytes, FOOTER_BYTES_MAX))
      throw badContent(path, `its Parquet footer claims to have ${length} bytes`)
    if (length > tail.length) tail = await last(length)
    try {
      const footer = new ParquetFooter(Buffer.from(tail.subarray(-length, -TAIL_BYTES)))
      if (footer.groups.every(({ start, end }) => start >= 0 && start < end && end <= sizeBytes))
        return footer
      throw new RangeError('a row group lies outside the file')
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      throw badContent(path, `its Parquet footer is damaged: ${error.message}`, error)
    }
  }

  /** Of the columns at the top of the schema. */
  names(): string[] {
    const reader = new ThriftReader(Buffer.from(this.schema, 'latin1'))
    const elements = reader.list(() => {
      const element = { name: '', children: 0 }
      reader.struct(field => {
        if (field === ELEMENT.name) element.name = reader.binary().toString()
        else if (field === ELEMENT.children) element.children = reader.integer()
      })
      return element
    })
    const names: string[] = []
    let below = 0
    for (const { name, children } of elements.slice(1)) {
      if (below === 0) names.push(name)
      else below--
      below += children
    }
    return names
  }

  /** The end of a file that has only these of the row groups, each in its old place. */
  tailFor(groups: readonly RowGroup[]): Buffer {
    const tail = Buffer.concat([
      this.bytes.subarray(0, this.#rowsAt.start),
      integerBytes(groups.reduce((sum, { rows }) => sum + rows, 0)),
      this.bytes.subarray(this.#rowsAt.end, this.#groupsAt.start),
      structListHead(groups.length),
      ...groups.map(({ encoded }) => encoded),
      this.bytes.subarray(this.#groupsAt.end),
      Buffer.alloc(TAIL_BYTES - PARQUET_MAGIC.length),
      PARQUET_MAGIC,
    ])
    tail.writeUInt32LE(tail.length - TAIL_BYTES, tail.length - TAIL_BYTES)
    return tail
  }
}

function rowGroup(reader: ThriftReader, bytes: Buffer, keepsBloomFilters: boolean): RowGroup {
  const from = reader.at
  const columns = new Map<string, number>()
  const chunks: ColumnChunk[] = []
  let rows = 0
  const readChunk = (): void =>
    reader.struct(field => {
      if (field === CHUNK_METADATA) chunks.push(columnChunk(reader, columns, keepsBloomFilters))
    })
  reader.struct(field => {
    if (field === GROUP.chunks) reader.list(readChunk)
    else if (field === GROUP.rows) rows = reader.integer()
  })
  const start = chunks.reduce((least, chunk) => Math.min(least, chunk.start), Infinity)
  const end = chunks.reduce((most, chunk) => Math.max(most, chunk.end), 0)
  return { start, end, rows, chunks, encoded: bytes.subarray(from, reader.at) }
}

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

/** @param columns Those of the row group so far, by name. */
function columnChunk(
  reader: ThriftReader,
  columns: Map<string, number>,
  keepsBloomFilter: boolean,
): ColumnChunk {
  const numbers: number[] = []
  let name = ''
  let statistics: Statistics = {}
  reader.struct(field => {
    const width = INTEGER_BYTES[numbers[METADATA.type] ?? 0]
    if (field === METADATA.bloom && !keepsBloomFilter) reader.clearInteger()
    else if (NUMBERS.includes(field)) numbers[field] = reader.integer()
    else if (field === METADATA.path) name = String(reader.list(() => reader.binary())[0])
    else if (field === METADATA.statistics) statistics = statisticsOf(reader, width)
  })
  const column = columns.get(name) ?? columns.size
  columns.set(name, column)
  // Some writers note 0 where there is no dictionary.
  const start = Math.min(numbers[METADATA.data] ?? 0, numbers[METADATA.dictionary] || Infinity)
  const { nulls, min, max } = statistics
  const isAllNull = nulls !== undefined && nulls === numbers[METADATA.values]
  const chunk: ColumnChunk = {
    column,
    start,
    end: start + (numbers[METADATA.bytes] ?? 0),
    values: numbers[METADATA.values] ?? 0,
    uncompressedBytes: numbers[METADATA.uncompressedBytes] ?? 0,
    codec: numbers[METADATA.codec] ?? 0,
    isAllNull,
  }
  const bloom = numbers[METADATA.bloom] ?? 0
  if (bloom > 0)
    chunk.bloomFilter = { start: bloom, end: bloom + (numbers[METADATA.bloomBytes] ?? BLOOM_BYTES_MAX) }
  if (nulls === 0 && min !== undefined && max !== undefined) chunk.bounds = { min, max }
  return chunk
}

interface Statistics {
  nulls?: number
  min?: bigint
  max?: bigint
}

/** @param width Bytes of a value, for integers. Other types give no bounds. */
function statisticsOf(reader: ThriftReader, width: number | undefined): Statistics {
  const found: Statistics = {}
  reader.struct(field => {
    if (field === STATISTICS.nulls) found.nulls = reader.integer()
    if (field !== STATISTICS.min && field !== STATISTICS.max) return
    const bytes = reader.binary()
    if (bytes.length === width)
      found[field === STATISTICS.min ? 'min' : 'max'] =
        width === 4 ? BigInt(bytes.readInt32LE()) : bytes.readBigInt64LE()
  })
  return found
}
