import { writeFileSync } from 'node:fs'
import { fileTail, PARQUET_MAGIC } from '../../rdd/io/formats/parquet/footer/file-tail.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { literal, reader } from '../duckdb/sql-text.ts'

/**
 * Makes DuckDB assume the plan's row count for an input. Its own estimate differs between tasks: it extrapolates from
 * the first Parquet file, takes 42 rows for any text file, and a fifth of the rows behind any filter. Of a union it
 * takes the first branch for the number of distinct keys.
 */

/** One SELECT of the union that is a task's input. */
export interface Branch {
  /** @param options Further arguments of a Parquet reader. */
  select(options: readonly string[]): string
  /** It returns all rows of one Parquet reader. */
  isPlain: boolean
}

/** The Thrift encoding of a footer with one integer column and no row group. */
const EMPTY_FOOTER = Buffer.from('1502192c48017215020015022502180178001600190c00', 'hex')
const EMPTY_PARQUET = Buffer.concat([PARQUET_MAGIC, fileTail([EMPTY_FOOTER])])

/** Ends the name of such a file, so that profiles can leave out its scan. */
export const EMPTY_FILE_SUFFIX = '.empty'

/** @param conditions Applied in this order, each around the last. */
export function unionOf(selects: readonly string[], conditions: readonly string[]): string {
  return conditions.reduce(
    (rows, condition) => `FROM (${rows}) WHERE ${condition}`,
    selects.join(' UNION ALL '),
  )
}

/**
 * Only a Parquet reader accepts a count. Unless that is the whole input, a reader of an empty file comes first and
 * carries the count. It has the input's columns, so that the query's own filters reduce it as usual.
 */
export function countedUnion(
  branches: readonly Branch[],
  conditions: readonly string[],
  { columns, rows }: { columns: readonly TypedColumn[]; rows: number },
  newPath: () => string,
): string {
  const [first, second] = branches
  if (first?.isPlain === true && second === undefined && conditions.length === 0)
    return first.select([countOption(rows)])
  const path = newPath() + EMPTY_FILE_SUFFIX
  writeFileSync(path, EMPTY_PARQUET, { flag: 'wx' })
  const carrier = reader('parquet', [path], [countOption(rows - branches.length), schemaOption(columns)])
  const selects = branches.map(branch => branch.select([countOption(1)]))
  return `FROM ${carrier} UNION ALL ${unionOf(selects, conditions)}`
}

/** To DuckDB, zero means that no count is given. */
function countOption(rows: number): string {
  return `explicit_cardinality = ${Math.max(1, Math.round(rows))}`
}

function schemaOption(columns: readonly TypedColumn[]): string {
  const entries = columns.map(
    ({ name, type }, at) =>
      `'c${at}': {name: ${literal(name)}, type: ${literal(sqlName(type))}, default_value: NULL}`,
  )
  return `schema = MAP {${entries.join(', ')}}`
}
