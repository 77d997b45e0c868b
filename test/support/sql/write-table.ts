import { insideOf } from '../../../src/rdd/dataset/rdd.ts'
import type { SavedTable } from '../../../src/rdd/dataset/saving/table-sink.ts'
import { writeToTable } from '../../../src/sql/api/saving/table-saving.ts'
import { rowsOf, type Table } from '../../../src/sql/api/table.ts'
import type { TableWrite } from '../../../src/sql/delta/write/table-write.ts'

/** Writes the rows of a query to a Delta table, with the options that only statements can give. */
export function writeTable(table: Table<object>, path: string, options: TableWrite): Promise<SavedTable> {
  return writeToTable(insideOf(table).environment, path, rowsOf(table), { ...options, fences: new Map() })
}
