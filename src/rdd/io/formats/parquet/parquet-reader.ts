import type { FileReader } from '../file-input.ts'
import type { ParquetOptions } from './parquet-options.ts'
import type { TableRows } from './delta/table-rows.ts'

/**
 * The reader behind `parquet()`, which each task calls for its range of a file, and which also reads Delta checkpoints.
 * It yields rows as objects, and holds only one page of each wanted column in memory. A row group belongs to the
 * range in which it begins, so exactly one task reads it.
 * @param table The Delta table that the files belong to, which then decides the columns.
 */
export function parquetReader(options: ParquetOptions, table?: TableRows): FileReader {
  return async function* (input) {
    // Loaded lazily, because most jobs read no Parquet.
    const { rangeRows } = await import('./range-rows.ts')
    yield* rangeRows(input, options, table)
  }
}
