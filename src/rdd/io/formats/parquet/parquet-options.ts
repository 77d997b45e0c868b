import type { CorruptFileOptions } from '../bad-record-options.ts'
import type { ParquetValueOptions } from './parquet-values.ts'

/** Options of `parquet`. */
export interface ParquetOptions extends ParquetValueOptions, CorruptFileOptions {
  /** The columns to return. No others are read (projection pushdown). @default all */
  columns?: readonly string[]
  /**
   * Adds the partition columns in folder names to each row, as strings or null: `year` for
   * `/sales/year=2025/a.parquet`. If it is not set, a file's own column of that name stays, and `columns` must list them.
   * @default true
   */
  folderColumns?: boolean
  /** The version to read, if the path is a Delta table. @default the latest */
  version?: number
  /**
   * Reads the files of a Delta, Iceberg or Hudi table as plain Parquet, with its deleted rows and the old versions of
   * updated rows. Without it, a pattern or folder that has such files fails with PLAN_INVALID.
   * @default false
   */
  ignoreTableLog?: boolean
}
