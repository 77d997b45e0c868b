import { folded } from '../../duckdb/sql-text.ts'
import type { Lineage } from '../../../rdd/lineage/lineage.ts'
import type { Column, Cut, ExchangeSizes, Reading, Scan, ValueCheck } from '../../../rdd/plan/fragment.ts'
import type { TracedStep } from '../../../rdd/plan/query-trace.ts'
import type { FileRange } from '../../../rdd/plan/stored-file.ts'

/** The least of a file that a task can read by itself: a row group, a stored partition of text, or all of it. */
export interface Piece extends FileRange {
  /** Of the block in which it begins. */
  blockId: string
  /** Peers that have all of it. */
  holders: readonly string[]
  /** Of a piece that lies in several blocks: its bytes in each, and their holders. */
  spans?: readonly { bytes: number; holders: readonly string[] }[]
  /** Absent for text. */
  rows?: number
  /** Only its rows that meet this condition count, as SQL. */
  where?: string
  /** By folded name, of the columns of whole numbers and dates that have no NULL in it. */
  bounds?: ReadonlyMap<string, { min: bigint; max: bigint }>
}

/** Types whose bounds in a footer are their values. */
export const RANGED_TYPE = /^(?:INTEGER|BIGINT|DATE)$/

export interface StoredTable {
  kind: 'stored'
  columns: Column[]
  scan: Scan
  pieces: Piece[]
  /** Where the files leave the meaning of values open. */
  warnings: readonly string[]
  /** Of JSON: readings that check only these of the nested values, for checks of the others would cost time and refuse in vain. */
  readingsFor?: (mayUse: (check: ValueCheck) => boolean) => Reading[]
  /** The part of the bytes that each column has, by folded name. Absent for text, of which all is read. */
  columnFractions?: ReadonlyMap<string, number>
  /** The bytes that each column takes in memory for each stored byte of the table. Absent for text. */
  weights?: ReadonlyMap<string, number>
  /** Of Parquet files in several blocks, by their index. Absent if they are too large for a plan. */
  footers?: ReadonlyMap<number, Uint8Array>
}

/** What a step has left at the peers that ran it. */
export interface Exchange extends ExchangeSizes {
  kind: 'exchange'
  columns: Column[]
  /** Its partitions are the buckets, and their elements pieces of Parquet files. */
  lineage: Lineage
  cut: Cut
  /** The paths of the stored tables that its rows come from. */
  tables?: string[]
  /** The step that made it. */
  step?: TracedStep
}

export type Relation = StoredTable | Exchange

/** A table, and those of its columns that are read. */
export interface ReadTable {
  relation: Relation
  columns: readonly Column[]
}

export function bytesOfPieces(pieces: readonly FileRange[]): number {
  return pieces.reduce((sum, { start, end }) => sum + end - start, 0)
}

/** What it costs to read these of its columns. */
export function bytesOf(relation: Relation, columns: readonly Column[]): number {
  if (relation.kind === 'exchange') return relation.bytes
  return readFractionOf(relation, columns) * bytesOfPieces(relation.pieces)
}

/** The part of its bytes that is read for these columns. */
export function readFractionOf({ columnFractions }: StoredTable, columns: readonly Column[]): number {
  return columnFractions === undefined
    ? 1
    : columns.reduce((sum, { name }) => sum + (columnFractions.get(folded(name)) ?? 0), 0)
}

/** The same table for tasks that need not fetch its footers from the holders of last blocks. */
export function withFooters(relation: Relation): Relation {
  if (relation.kind !== 'stored' || relation.footers === undefined) return relation
  const { scan, footers } = relation
  const files = scan.files.map((file, index) => {
    const footer = footers.get(index)
    return footer === undefined ? file : { ...file, footer }
  })
  return { ...relation, scan: { ...scan, files } }
}

/** What a value takes in memory beside its encoded bytes. */
export const VALUE_BYTES = 8
/** Bytes in memory for each stored byte of text. */
const TEXT_WEIGHT = { plain: 2, compressed: 8 } as const

/** The weight of these columns: an estimate of their bytes in memory. It is too low for long values that a dictionary encodes. */
export function weightOf(relation: Relation, columns: readonly Column[]): number {
  if (relation.kind === 'exchange') return relation.bytes + VALUE_BYTES * relation.rows * columns.length
  const { weights, pieces, scan } = relation
  const isCompressed = /\.(?:gz|zst)$/i.test(scan.files[0]?.path ?? '')
  const ofText = TEXT_WEIGHT[isCompressed ? 'compressed' : 'plain'] / relation.columns.length
  const ofColumn = ({ name }: Column): number => (weights ? (weights.get(folded(name)) ?? 0) : ofText)
  return columns.reduce((sum, each) => sum + ofColumn(each), 0) * bytesOfPieces(pieces)
}

export function weightOfAll(inputs: readonly ReadTable[]): number {
  return inputs.reduce((sum, { relation, columns }) => sum + weightOf(relation, columns), 0)
}
