import { gzipSync, zstdCompressSync } from 'node:zlib'
import { snappyCompressor } from 'hysnappy'
import { parseDeclaredType, type ColumnTypes } from '../../../../../rows/types/declared-types.ts'
import {
  OPERATOR,
  serialized,
  refuseBytesInJson,
  warnOfTypedArray,
  writtenText,
  type Warner,
} from '../../json-values.ts'
import { encodeChunk, type Compression, type EncodedChunk } from './column-chunk.ts'
import { Mismatch, recordWriter, writerOf, type ColumnWriter, type SchemaPlace } from './column-writers.ts'
import type { LeafColumn } from './leaf-column.ts'
import { rowError, type RowTarget } from './row-errors.ts'
import type { SchemaElement } from './metadata.ts'

/** A row group ends at the first of these limits. Its bytes are counted before dictionaries and compression. */
const ROW_GROUP = { rows: 65_536, nestedValues: 500_000, bytes: 32 << 20 } as const
/** DuckDB decodes this many rows at once, unless the row group ends. So it ends when their texts and bytes have this size. */
const VECTOR = { rows: 2_048, bytes: 8 << 20 } as const

const COMPRESSORS = {
  UNCOMPRESSED: page => page,
  SNAPPY: snappyCompressor(),
  GZIP: page => gzipSync(page),
  ZSTD: page => zstdCompressSync(page),
} satisfies Record<string, Compression['compress']>

export interface GroupOptions extends RowTarget {
  codec: keyof typeof COMPRESSORS
  /** Replaces the default limits of a row group. */
  rowGroupRows: number | undefined
  /** The columns whose types the user has chosen. @default all */
  declared?: readonly string[] | undefined
  /** As in `PlannedParquet`. */
  hasMicroseconds?: boolean | undefined
}

/** One column of a row group, with a chunk for each of its leaves. */
export interface EncodedColumn {
  type: string
  elements: SchemaElement[]
  chunks: EncodedChunk[]
}

/** A row group that is in no file yet. */
export interface EncodedGroup {
  rows: number
  columns: Map<string, EncodedColumn>
}

/**
 * Collects rows as the columns of a Parquet row group, for `parquetBytes` and `packGroups`. Each row is checked and
 * encoded when it is added, so later changes to the object have no effect.
 */
export class RowGroupWriter {
  /** In the current group. */
  rows = 0
  #options: GroupOptions
  readonly #place: SchemaPlace
  #columns = new Map<string, ColumnWriter>()
  #row: ColumnWriter = recordWriter(this.#columns)
  #nested: LeafColumn[] = []
  #byteArrays: LeafColumn[] = []
  /** Their size when the current vector began. */
  #vectorStart = 0

  constructor(options: GroupOptions, task: Warner) {
    const { operator, declared } = options
    const toJson = (value: unknown, path: readonly string[]): string => {
      const column = path[0]!
      const written = serialized(value, column, operator)
      if (path.length === 1 && operator === OPERATOR) {
        warnOfTypedArray(column, written, task)
        if (declared?.includes(column) === false) refuseBytesInJson(column, written)
      }
      return writtenText(written)!
    }
    this.#options = options
    this.#place = {
      path: [],
      definition: 0,
      repetition: 0,
      toJson,
      hasMilliseconds: !options.hasMicroseconds,
    }
    this.retype(options.columns)
  }

  /** Whether the current group can take these types: each column that changes has had only nulls. */
  canRetype(types: ColumnTypes): boolean {
    return this.#columns
      .entries()
      .every(([name, { leaves }]) => types[name] === this.#options.columns[name] || leaves[0]?.values === 0)
  }

  /** Columns that are new or change their type are null in the rows so far. */
  retype(types: ColumnTypes): void {
    const columns = new Map<string, ColumnWriter>()
    for (const [name, type] of Object.entries(types)) {
      let writer = type === this.#options.columns[name] ? this.#columns.get(name) : undefined
      if (writer === undefined) {
        writer = writerOf(parseDeclaredType(name, type), { ...this.#place, path: [name] })
        for (let row = 0; row < this.rows; row++) writer.add(null, 0)
      }
      columns.set(name, writer)
    }
    this.#options = { ...this.#options, columns: types }
    this.#columns = columns
    this.#row = recordWriter(columns)
    this.#nested = this.#row.leaves.filter(({ place }) => place.path.length > 1)
    this.#byteArrays = this.#row.leaves.filter(({ place }) => place.element.type === 'BYTE_ARRAY')
  }

  /** The schema in depth-first order, with its root. */
  schema(): SchemaElement[] {
    return [{ name: 'root', num_children: this.#columns.size }, ...this.#row.elements]
  }

  /** @returns whether the row group is full @throws TypeError that names column and value */
  add(row: unknown): boolean {
    const { leaves, add } = this.#row
    const { operator, rowGroupRows } = this.#options
    try {
      add(row, 0)
    } catch (error) {
      throw error instanceof Mismatch ? rowError(error, this.#options) : error
    }
    if (leaves.length === 0) throw new TypeError(`${operator}(): a row has no columns`)
    if (++this.rows >= (rowGroupRows ?? ROW_GROUP.rows)) return true
    if (rowGroupRows !== undefined) return false
    let bytes = 0
    let nestedValues = 0
    for (const leaf of leaves) bytes += leaf.length
    for (const leaf of this.#nested) nestedValues += leaf.levels
    if (this.rows % VECTOR.rows === 0) this.#vectorStart = this.#byteArrayBytes()
    const isVectorFull = bytes >= VECTOR.bytes && this.#byteArrayBytes() - this.#vectorStart >= VECTOR.bytes
    return isVectorFull || bytes >= ROW_GROUP.bytes || nestedValues >= ROW_GROUP.nestedValues
  }

  #byteArrayBytes(): number {
    let bytes = 0
    for (const leaf of this.#byteArrays) bytes += leaf.length
    return bytes
  }

  /** Ends the row group, and begins the next. */
  take(): EncodedGroup {
    const { codec, columns: types } = this.#options
    const group: EncodedGroup = { rows: this.rows, columns: new Map() }
    for (const [name, { elements, leaves }] of this.#columns) {
      const chunks = leaves.map(leaf => encodeChunk(leaf, { codec, compress: COMPRESSORS[codec] }))
      group.columns.set(name, { type: types[name]!, elements, chunks })
      for (const leaf of leaves) leaf.clear()
    }
    this.rows = 0
    this.#vectorStart = 0
    return group
  }
}
