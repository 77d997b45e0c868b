import type { ColumnStatistics } from '../../../rdd/plan/inputs/may-match.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'

/** Rows that have statistics and are skipped together, as in a zone map: a file or a row group. */
export interface Zone {
  /** The index of its file. */
  file: number
  /** Includes deleted rows. Zero if unknown. */
  rows: number
  /** No more rows than this are deleted from the whole file. */
  deletedRows: number
  /** The values of the table's partition columns. */
  values: readonly (string | null)[]
  statistics(column: TypedColumn): ColumnStatistics
}

export interface ZoneMap<Each extends Zone = Zone> {
  /** In the order of the table's rows. */
  zones: readonly Each[]
  /** The columns that files store. */
  stored: readonly TypedColumn[]
  partitions: readonly TypedColumn[]
  /** Skipping a zone also saves looking up its file, so every condition is worth evaluating. */
  savesLookups: boolean
}

export const NO_STATISTICS: ColumnStatistics = { hasNoNulls: false, hasOnlyNulls: false }
