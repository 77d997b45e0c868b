import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { collect } from '../../../../../base/transport/body.ts'
import { badContent } from '../../../../../base/content/bad-content.ts'
import { CHUNK_METADATA, ELEMENT, FILE, GROUP } from './footer-fields.ts'
import { integerBytes, structListHead, ThriftReader, TYPE } from './thrift-reader.ts'
import { withoutUndefinedBounds } from './undefined-bounds.ts'
import { INSTANT_KEY } from '../parquet-types.ts'
import {
  columnChunk,
  INTEGER_BYTES,
  statisticsOf,
  type ColumnChunk,
  type Extent,
  type Statistics,
} from './chunk-metadata.ts'
import { fileTail, readFooter, TAIL_BYTES } from './file-tail.ts'
import { legacyTypes } from './legacy-types.ts'
import { schemaColumns, type SchemaElement } from './schema-tree.ts'

/** A stored file, as planner and tasks read it. */
export interface ByteSource {
  path: string
  sizeBytes: number
  bytes(start: number, end: number): AsyncIterable<Uint8Array>
}

export interface RowGroup extends Extent {
  rows: number
  chunks: ColumnChunk[]
  /** The row group's Thrift metadata. */
  encoded: Uint8Array
}

/** The Bloom filters whose offsets a footer keeps. By default they are those that DuckDB probes correctly. */
type BloomFilters = 'usable' | 'none' | 'all'

/** Large enough to fetch most footers in one read. */
const FIRST_READ_BYTES = 64 * 1024
const FOOTER_BYTES_MAX = 256 * 2 ** 20

/** The ids of a key and a value in the key-value metadata, and converted types. */
const KEY = 1
const VALUE = 2
const UTF8 = 0
const TIMESTAMP_MILLIS = 9
/** The ids of the logical type, of its fields, and of one of its units. */
const TIMESTAMP = { id: 8, isAdjustedToUtc: 1, unit: 2, nanoseconds: 3 } as const
/** By the id of a unit. */
const TICKS_PER_MS: Record<number, number> = { 1: 1, 2: 1e3, 3: 1e6 }

/** The locations of the row groups and column chunks of a Parquet file. */
export class ParquetFooter {
  /** Equal for files with equal columns. */
  schema = ''
  groups: RowGroup[] = []
  /** The encoded footer, without undefined bounds, and without the trailing length and magic. */
  readonly bytes: Buffer
  /** The stored footer has undefined bounds, unusable Bloom filters or more leaves, so DuckDB must get `tailFor`. */
  isCorrected: boolean
  /** The columns that its key-value metadata marks as instants. */
  marked: string[] = []
  /** Spark has written its dates or timestamps in the legacy calendar. */
  hasLegacyCalendar = false
  #rowsAt: Extent = { start: 0, end: 0 }
  #groupsAt: Extent = { start: 0, end: 0 }

  private constructor(stored: Buffer, bloomFilters: BloomFilters = 'usable') {
    const defined = withoutUndefinedBounds(stored)
    // Footers are cached, and a small Buffer would retain a whole slab of Node's pool.
    const bytes = Buffer.allocUnsafeSlow(defined.length)
    bytes.set(defined)
    this.bytes = bytes
    let leaves: SchemaElement[] | undefined
    const keepsBloomFilter = (leaf: number): boolean => {
      if (bloomFilters !== 'usable') return bloomFilters === 'all'
      leaves ??= this.elements().filter(({ children }) => children === 0)
      return isProbedCorrectly(leaves[leaf])
    }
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
          .list(() => rowGroup(reader, bytes, keepsBloomFilter))
          .filter(({ rows }) => rows > 0)
        this.#groupsAt = { start, end: reader.at }
      } else if (field === FILE.metadata) {
        const metadata = new Map(reader.list(() => keyAndValue(reader)))
        const marks = [...metadata.keys()].filter(key => key.startsWith(INSTANT_KEY))
        this.marked = marks.map(key => key.slice(INSTANT_KEY.length))
        this.hasLegacyCalendar = legacyTypes(metadata).length > 0
      }
    })
    if (this.#rowsAt.end === 0 || this.#groupsAt.start < this.#rowsAt.end)
      throw new RangeError('it has no row groups')
    this.isCorrected = !bytes.equals(stored)
  }

  /** Parses the `bytes` of another footer, and clears its Bloom filter offsets. */
  static withoutBloomFilters(bytes: Uint8Array): ParquetFooter {
    return new ParquetFooter(Buffer.from(bytes), 'none')
  }

  /** @throws BAD_CONTENT */
  static async read(file: ByteSource, bloomFilters?: BloomFilters): Promise<ParquetFooter> {
    const { path, sizeBytes } = file
    const stored = await readFooter({
      sizeBytes,
      firstReadBytes: FIRST_READ_BYTES,
      footerBytesMax: FOOTER_BYTES_MAX,
      read: async (start, end) => Buffer.from(await collect(file.bytes(start, end), end - start)),
      refuse: reason => badContent(path, reason),
    })
    try {
      const footer = new ParquetFooter(stored, bloomFilters)
      if (footer.groups.every(({ start, end }) => start >= 0 && start < end && end <= sizeBytes))
        return footer
      throw new RangeError('a row group lies outside the file')
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      throw badContent(path, `its Parquet footer is damaged: ${error.message}`, error)
    }
  }

  /** Reads on this thread: a task has just written the file, and a stream would cost several times as much. */
  static async readLocal(path: string, bloomFilters?: BloomFilters): Promise<ParquetFooter> {
    const descriptor = openSync(path, 'r')
    async function* bytes(start: number, end: number): AsyncGenerator<Uint8Array> {
      const buffer = Buffer.allocUnsafe(end - start)
      yield buffer.subarray(0, readSync(descriptor, buffer, 0, buffer.length, start))
    }
    try {
      return await ParquetFooter.read({ path, sizeBytes: fstatSync(descriptor).size, bytes }, bloomFilters)
    } finally {
      closeSync(descriptor)
    }
  }

  /** Parses the footer of a whole file that a task has written. */
  static ofTrusted(file: Buffer): ParquetFooter {
    const end = file.length - TAIL_BYTES
    return new ParquetFooter(file.subarray(end - file.readUInt32LE(end), end))
  }

  /** Parses an edited copy of `bytes`. Row groups keep their extents, by which ranges refer to them. */
  rewritten(bytes: Buffer): ParquetFooter {
    const footer = new ParquetFooter(bytes)
    for (const [at, { start, end }] of this.groups.entries())
      Object.assign(footer.groups[at]!, { start, end })
    footer.isCorrected = true
    return footer
  }

  /** The row groups that begin in a range of the file. */
  groupsIn(range: Extent): RowGroup[] {
    return this.groups.filter(({ start }) => start >= range.start && start < range.end)
  }

  /** The rows of the row groups that begin before an offset. */
  rowsBefore(offset: number): number {
    return this.groups.reduce((sum, { start, rows }) => (start < offset ? sum + rows : sum), 0)
  }

  /** The names of the top-level columns. */
  names(): string[] {
    return this.#columns().map(({ name }) => name)
  }

  /** The columns of `Date` values. Shoal writes them without a logical type, and marks those that DuckDB writes. */
  instants(): string[] {
    const own = this.#columns().filter(
      each => each.convertedType === TIMESTAMP_MILLIS && !each.hasLogicalType,
    )
    return [...own.map(({ name }) => name), ...this.marked]
  }

  /** For each row group, the statistics and value counts of its top-level scalar columns, by name. */
  scalarStatistics(): Map<string, Statistics & { values: number }>[] {
    const columns = this.#columns()
    const reader = new ThriftReader(this.bytes)
    return this.groups.map(({ chunks }) => {
      const byName = new Map<string, Statistics & { values: number }>()
      for (const { column, values, statisticsAt } of chunks) {
        const { name, children } = columns[column]!
        if (children > 0 || statisticsAt === undefined) continue
        reader.at = statisticsAt
        byName.set(name, { values, ...statisticsOf(reader) })
      }
      return byName
    })
  }

  /** The whole schema, depth first from its root. */
  elements(): SchemaElement[] {
    const reader = new ThriftReader(Buffer.from(this.schema, 'latin1'))
    return reader.list(() => {
      const element: SchemaElement = { name: '', children: 0 }
      reader.struct(field => {
        if (field === ELEMENT.name) element.name = reader.binary().toString()
        else if (field === ELEMENT.type) element.physicalType = reader.integer()
        else if (field === ELEMENT.children) element.children = reader.integer()
        else if (field === ELEMENT.convertedType) element.convertedType = reader.integer()
        else if (field === ELEMENT.scale) element.scale = reader.integer()
        else if (field === ELEMENT.id) element.field_id = reader.integer()
        else if (field === ELEMENT.logicalType) {
          element.hasLogicalType = true
          Object.assign(
            element,
            reader.field(TIMESTAMP.id, () => timestampType(reader)),
          )
        }
      })
      return element
    })
  }

  #columns(): SchemaElement[] {
    return schemaColumns(this.elements()).map(({ element }) => element)
  }

  /** The footer, length and magic for a file with only these row groups, at their original offsets. */
  tailFor(groups: readonly Pick<RowGroup, 'rows' | 'encoded'>[]): Buffer {
    return fileTail([
      this.bytes.subarray(0, this.#rowsAt.start),
      integerBytes(groups.reduce((sum, { rows }) => sum + rows, 0)),
      this.bytes.subarray(this.#rowsAt.end, this.#groupsAt.start),
      structListHead(groups.length),
      ...groups.map(({ encoded }) => encoded),
      this.bytes.subarray(this.#groupsAt.end),
    ])
  }
}

/**
 * Only the Bloom filters of integers and texts are used. DuckDB 1.5 probes with the escaped text of a BLOB, and so skips
 * row groups that match. Equal floats, such as 0 and -0, may have different bytes.
 */
function isProbedCorrectly({ physicalType = -1, convertedType }: Partial<SchemaElement> = {}): boolean {
  return physicalType in INTEGER_BYTES || convertedType === UTF8
}

/** Consumes a TimestampType. */
function timestampType(reader: ThriftReader): Pick<SchemaElement, 'isZonedNanoseconds' | 'ticksPerMs'> {
  let isZoned = false
  let unit = 0
  reader.struct((field, type) => {
    if (field === TIMESTAMP.isAdjustedToUtc) isZoned = type === TYPE.true
    else if (field === TIMESTAMP.unit) reader.struct(member => void (unit = member))
  })
  return { isZonedNanoseconds: isZoned && unit === TIMESTAMP.nanoseconds, ticksPerMs: TICKS_PER_MS[unit] }
}

function keyAndValue(reader: ThriftReader): [string, Buffer | undefined] {
  let key = ''
  let value: Buffer | undefined
  reader.struct(field => {
    if (field === KEY) key = reader.binary().toString()
    else if (field === VALUE) value = reader.binary()
  })
  return [key, value]
}

function rowGroup(
  reader: ThriftReader,
  bytes: Buffer,
  keepsBloomFilter: (leaf: number) => boolean,
): RowGroup {
  const from = reader.at
  const columns = new Map<string, number>()
  const chunks: ColumnChunk[] = []
  let rows = 0
  const readChunk = (): void =>
    reader.struct(field => {
      if (field === CHUNK_METADATA)
        chunks.push(columnChunk(reader, columns, () => keepsBloomFilter(chunks.length)))
    })
  reader.struct(field => {
    if (field === GROUP.chunks) reader.list(readChunk)
    else if (field === GROUP.rows) rows = reader.integer()
  })
  const start = chunks.reduce((least, chunk) => Math.min(least, chunk.start), Infinity)
  const end = chunks.reduce((most, chunk) => Math.max(most, chunk.end), 0)
  return { start, end, rows, chunks, encoded: bytes.subarray(from, reader.at) }
}
