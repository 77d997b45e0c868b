import { gzipSync, zstdCompressSync } from 'node:zlib'
import type { RowGroup } from 'hyparquet'
import { ByteWriter } from 'hyparquet-writer'
import { writeMetadata } from 'hyparquet-writer/src/metadata.js'
import { snappyCompressor } from 'hysnappy'
import { jsonText } from '../json-text.ts'
import { writeChunk, type Compression } from './column-chunk.ts'
import { Mismatch, recordWriter, type ColumnWriter } from './column-writers.ts'
import { OPERATOR, warnOfTypedArray, writtenText, type Warner } from './json-values.ts'
import type { LeafColumn } from './leaf-column.ts'
import { parseColumnType } from './parquet-types.ts'
import { rowError, type RowTarget } from './row-errors.ts'

const MAGIC = Buffer.from('PAR1')
/** A row group ends at the first of these limits. Readers hold one in memory, with each nested value as an object. */
const ROW_GROUP = { rows: 65_536, nestedValues: 500_000, bytes: 32 << 20 } as const

const COMPRESSORS = {
  UNCOMPRESSED: page => page,
  SNAPPY: snappyCompressor(),
  GZIP: page => gzipSync(page),
  ZSTD: page => zstdCompressSync(page),
} satisfies Record<string, Compression['compress']>

export interface FileOptions extends RowTarget {
  codec: keyof typeof COMPRESSORS
  /** Replaces the default limits of a row group. */
  rowGroupRows: number | undefined
}

/** Writes rows as a Parquet file. Each row is encoded when it is added, so later changes to it have no effect. */
export class ParquetFileWriter {
  readonly #options: FileOptions
  readonly #row: ColumnWriter
  readonly #nested: LeafColumn[]
  readonly #file = new ByteWriter()
  readonly #groups: RowGroup[] = []
  #rows = 0

  constructor(options: FileOptions, task: Warner) {
    const { columns, operator } = options
    const toJson = (value: unknown, path: readonly string[]): string => {
      if (path.length === 1 && operator === OPERATOR) warnOfTypedArray(path[0]!, value, task)
      return writtenText(value) ?? jsonText(value, operator, path.slice(0, 1))
    }
    const fields = new Map(Object.entries(columns).map(([name, type]) => [name, parseColumnType(name, type)]))
    this.#options = options
    this.#row = recordWriter(fields, { path: [], definition: 0, repetition: 0, toJson })
    this.#nested = this.#row.leaves.filter(({ place }) => place.path.length > 1)
    this.#file.appendBytes(MAGIC)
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
    if (++this.#rows >= (rowGroupRows ?? ROW_GROUP.rows)) return true
    if (rowGroupRows !== undefined) return false
    let bytes = 0
    let nestedValues = 0
    for (const leaf of leaves) bytes += leaf.length
    for (const leaf of this.#nested) nestedValues += leaf.levels
    return bytes >= ROW_GROUP.bytes || nestedValues >= ROW_GROUP.nestedValues
  }

  /** Ends the row group, and yields the next bytes of the file. */
  *flush(): Generator<Uint8Array, void> {
    if (this.#rows === 0) return
    const { codec } = this.#options
    const group: RowGroup = { columns: [], total_byte_size: 0n, num_rows: BigInt(this.#rows) }
    for (const leaf of this.#row.leaves) {
      const chunk = writeChunk(this.#file, leaf, { codec, compress: COMPRESSORS[codec] })
      group.columns.push(chunk)
      group.total_byte_size += chunk.meta_data?.total_uncompressed_size ?? 0n
      leaf.clear()
    }
    this.#groups.push(group)
    this.#rows = 0
    yield this.#taken()
  }

  /** Yields the rest of the file. */
  *finish(): Generator<Uint8Array, void> {
    yield* this.flush()
    writeMetadata(this.#file, {
      version: 2,
      created_by: 'Shoal',
      schema: [
        { name: 'root', num_children: Object.keys(this.#options.columns).length },
        ...this.#row.elements,
      ],
      num_rows: this.#groups.reduce((sum, group) => sum + group.num_rows, 0n),
      row_groups: this.#groups,
      metadata_length: 0,
    })
    this.#file.appendBytes(MAGIC)
    yield this.#taken()
  }

  #taken(): Uint8Array {
    const bytes = new Uint8Array(this.#file.getBytes())
    this.#file.index = 0
    return bytes
  }
}
