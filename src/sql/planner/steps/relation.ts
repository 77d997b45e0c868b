import { BIGINT, INTEGER, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { LONG_ROW_BYTES, longRowOverhead, MEASURED_BYTES_MIN } from '../../duckdb/long-rows.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { Lineage } from '../../../rdd/lineage/lineage.ts'
import type {
  BucketRows,
  Cut,
  ExchangeSizes,
  Reading,
  Scan,
  ScannedRange,
  ValueCheck,
} from '../../../rdd/plan/fragment.ts'
import type { ColumnStatistics, FieldStatistics } from '../../../rdd/plan/inputs/may-match.ts'
import type { TracedStep } from '../../../rdd/plan/traces/query-trace.ts'
import type { FileRange } from '../../../rdd/plan/stored-file.ts'

/** The smallest unit that a task can read: a row group, a block of text, or a whole file. */
export interface InputSplit extends FileRange {
  /** The block in which the split starts. */
  blockId: string
  /** Peers that have all of it. */
  holders: readonly string[]
  /** For a split that spans blocks: its bytes in each block, and that block's holders. */
  spans?: readonly { bytes: number; holders: readonly string[] }[]
  /** Absent for text. */
  rows?: number
  /** It is one whole row group, whose rows several tasks may share. */
  isRowGroup?: boolean
  /** For some rows of a row group: what tasks read. `start` and `end` then only measure its share of the bytes. */
  piece?: Required<Pick<ScannedRange, 'start' | 'end' | 'rows'>>
  /** An SQL predicate that restricts the split's rows. */
  where?: string
  /** Min/max statistics by folded name, for integer and date columns without NULLs in this split. */
  bounds?: { get(name: string): { min: bigint; max: bigint } | undefined }
  /** For a row group: the statistics by which it is skipped. Unlike `bounds`, they may be rounded outwards. */
  statistics?: { of(column: TypedColumn): ColumnStatistics | undefined }
}

/** Types whose footer statistics can be used without conversion. */
export function hasIntegerBounds(type: DataType): boolean {
  return isSameType(type, INTEGER) || isSameType(type, BIGINT) || type.kind === 'date'
}

export interface StoredTable {
  kind: 'stored'
  columns: TypedColumn[]
  scan: Scan
  splits: InputSplit[]
  /** Inference warnings about ambiguous values. */
  warnings: readonly string[]
  /** Errors for only the queries that may use a column, by its folded name. */
  columnFaults?: ReadonlyMap<string, string>
  /** For JSON: readings that check only the nested values in use. Other checks would cost time and fail needlessly. */
  readingsFor?: (mayUse: (value: Pick<ValueCheck, 'column' | 'path'>) => boolean) => Reading[]
  /** Each column's fraction of the stored bytes, by folded name. Absent for text, which is always read in full. */
  columnFractions?: ReadonlyMap<string, number>
  /** The bytes that each column takes in memory for each stored byte of the table. Absent for text. */
  weights?: ReadonlyMap<string, number>
  /** The average decoded size of each column's values. Absent for text with short records. */
  valueBytes?: ReadonlyMap<string, number>
  /** The rows for each byte of Parquet, or of decompressed text. Absent for text with short records. */
  rowDensity?: number
  /** For Parquet with structs: the columns that can be read with fewer fields, and the sizes that they then have. */
  pruning?: { columns: ReadonlySet<string>; leafSizes: { of(columns: readonly TypedColumn[]): ColumnSizes } }
  /** The footers of multi-block Parquet files, by file index. Absent if too large to embed in a plan. */
  footers?: ReadonlyMap<number, Uint8Array>
  /** Its files have one schema, were written like those of a Delta table, and have no value that a table refuses. */
  hasTableEncoding?: true
  /** For a Delta table: the log's statistics of a stored column, by file index. */
  statistics?: (file: number, column: string) => FieldStatistics | undefined
}

export type ColumnSizes = Pick<StoredTable, 'columnFractions' | 'weights' | 'valueBytes' | 'rowDensity'>

/** The shuffle output of a step, stored on the peers that ran it. */
export interface Exchange extends ExchangeSizes {
  kind: 'exchange'
  columns: TypedColumn[]
  /** Its partitions are the buckets, and their elements chunks of Parquet files. */
  lineage: Lineage
  cut: Cut
  /** `bucketRows` for each task that wrote it, in their order. */
  mapRows?: BucketRows[]
  /** Where those tasks were planned to run. */
  peers?: readonly string[] | undefined
  /** The paths of the source tables of these rows. */
  tables?: string[]
  /** The step that made it. */
  step?: TracedStep
}

export type Relation = StoredTable | Exchange

/** A table, and those of its columns that are read. */
export interface ReadTable {
  relation: Relation
  columns: readonly TypedColumn[]
}

/** A table without files. @param paths The paths that the query names, if any. */
export function emptyTable(columns: TypedColumn[], paths?: string[]): StoredTable {
  const noFiles = { files: [], readings: [], constants: [], guessedWhole: [] }
  const scan: Scan = { format: 'parquet', encoding: 'utf-8', ...(paths && { paths }), ...noFiles }
  return { kind: 'stored', columns, splits: [], warnings: [], scan }
}

export function bytesOfSplits(splits: readonly FileRange[]): number {
  return splits.reduce((sum, { start, end }) => sum + end - start, 0)
}

/** The stored bytes read for these columns. */
export function bytesOf(relation: Relation, columns: readonly TypedColumn[]): number {
  if (relation.kind === 'exchange') return relation.bytes
  return readFractionOf(relation, columns) * bytesOfSplits(relation.splits)
}

/** The fraction of the table's bytes that is read for these columns. */
export function readFractionOf({ columnFractions }: StoredTable, columns: readonly TypedColumn[]): number {
  return columnFractions === undefined
    ? 1
    : columns.reduce((sum, { name }) => sum + (columnFractions.get(folded(name)) ?? 0), 0)
}

/** Embeds the footers in the scan, so that tasks need not fetch each file's last block. */
export function withFooters(relation: Relation): Relation {
  if (relation.kind !== 'stored' || relation.footers === undefined) return relation
  const { scan, footers } = relation
  const files = scan.files.map((file, index) => {
    const footer = footers.get(index)
    return footer === undefined ? file : { ...file, footer }
  })
  return { ...relation, scan: { ...scan, files } }
}

/** The in-memory overhead per value. */
export const VALUE_BYTES = 8
/** Bytes in memory for each stored byte of text. */
const TEXT_WEIGHT = { plain: 2, compressed: 8 } as const

/**
 * The weight of columns is the memory that an operator is estimated to need for them. An exchange of 1 MB with 100,000
 * rows of two columns weighs 1 MB + 100,000 × 2 × 8 bytes = 2.6 MB. All columns of 1 MB of CSV weigh 2 MB.
 */
export function weightOf(relation: Relation, columns: readonly TypedColumn[]): number {
  const overhead = longRowOverhead(rowBytesOf({ relation, columns }))
  if (relation.kind === 'exchange') {
    const { bytes, rows } = relation
    return bytes + rows * (VALUE_BYTES * columns.length + overhead)
  }
  const { weights, splits, scan, rowDensity = 0 } = relation
  const isCompressed = /\.(?:gz|zst)$/i.test(scan.files[0]?.path ?? '')
  const ofText = TEXT_WEIGHT[isCompressed ? 'compressed' : 'plain'] / relation.columns.length
  const ofColumn = ({ name }: TypedColumn): number => (weights ? (weights.get(folded(name)) ?? 0) : ofText)
  const expansion = isCompressed && !weights ? TEXT_WEIGHT.compressed / TEXT_WEIGHT.plain : 1
  return (
    columns.reduce((sum, each) => sum + ofColumn(each), expansion * rowDensity * overhead) *
    bytesOfSplits(splits)
  )
}

/** The average decoded size of a row. Zero if it is unknown. */
export function rowBytesOf({ relation, columns }: ReadTable): number {
  if (relation.kind === 'stored')
    return columns.reduce((sum, { name }) => sum + (relation.valueBytes?.get(folded(name)) ?? 0), 0)
  return relation.bytes < MEASURED_BYTES_MIN ? 0 : relation.bytes / Math.max(1, relation.rows)
}

export function hasLongRows(table: ReadTable): boolean {
  return rowBytesOf(table) > LONG_ROW_BYTES
}

export function weightOfAll(inputs: readonly ReadTable[]): number {
  return inputs.reduce((sum, { relation, columns }) => sum + weightOf(relation, columns), 0)
}
