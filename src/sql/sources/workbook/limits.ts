import type { ShoalError } from '../../../base/errors.ts'
import { sqlRefused } from '../../duckdb/sql-errors.ts'

/** Limits of Excel workbooks. The planner holds one sheet in memory at a time, at about 200 bytes a cell. */
export const WORKBOOK_LIMITS = {
  /** The total stored size of a table's workbooks. */
  storedBytes: 256 * 2 ** 20,
  /**
   * The decompressed size of the parts read from one workbook. It also bounds a sheet's text, with shared strings
   * expanded.
   */
  decompressedBytes: 256 * 2 ** 20,
  /** Rows times columns of the rectangle around a sheet's values. */
  cells: 5_000_000,
  /** Columns of a sheet. DuckDB needs a buffer for each column of a Parquet file. */
  columns: 2000,
} as const

export function tooLarge(path: string, reason: string, advice = 'save the sheet as CSV'): ShoalError {
  return sqlRefused(`${path}: ${reason}; ${advice}`)
}

export function mebibytes(bytes: number): string {
  return `${Math.ceil(bytes / 2 ** 20)} MiB`
}
