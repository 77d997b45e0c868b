import type { DuckDBType } from '@duckdb/node-api'
import type { Column, RowOptions } from '../../rdd/plan/fragment.ts'
import { objectBuilder } from '../../rows/codec/row-builder.ts'
import type { Database } from '../duckdb/database.ts'
import type { FragmentHost } from '../duckdb/fragment-host.ts'
import { loadBindings } from '../duckdb/library.ts'
import { identifier, renamed } from '../duckdb/sql-text.ts'
import { valueConverter } from '../duckdb/value-converter.ts'
import { vectorValues } from '../duckdb/vector-values.ts'

/** The JavaScript type of a column's non-null values. */
export type ValueKind = 'string' | 'number' | 'bigint' | 'boolean' | 'date' | 'bytes' | 'array' | 'object'

/** Undefined for UNION and VARIANT, whose values are of several kinds. */
export function kindOf(
  type: string,
  { integers, decimals, dates, asText }: RowOptions,
): ValueKind | undefined {
  // For an unnamed struct such as (1, 2), the library would return only the last field.
  if (asText === true || /STRUCT\([A-Z_]+(?:[,()[]| WITH TIME)/.test(type)) return 'string'
  if (type.endsWith(']')) return 'array'
  if (/^(?:STRUCT|MAP)\(/.test(type)) return 'object'
  if (/^(?:UNION\(|VARIANT$)/.test(type)) return undefined
  if (/^(?:U?(?:TINYINT|SMALLINT|INTEGER)|FLOAT|DOUBLE)$/.test(type)) return 'number'
  if (/^(?:U?(?:BIGINT|HUGEINT)|BIGNUM)$/.test(type)) return integers ?? 'bigint'
  if (type.startsWith('DECIMAL')) return decimals ?? 'number'
  if (type === 'DATE' || type.startsWith('TIMESTAMP')) return dates ?? 'date'
  return type === 'BOOLEAN' ? 'boolean' : type === 'BLOB' ? 'bytes' : 'string'
}

/** Streams a query's rows as objects, one DuckDB chunk at a time. Only the host's `fields` are converted. */
export async function* rowsOf(
  database: Database,
  sql: string,
  columns: readonly Column[],
  options: RowOptions,
  host: Pick<FragmentHost, 'warn' | 'fields'>,
): AsyncGenerator<unknown[], void> {
  const items = columns.map(({ name, type }) => {
    const fetched = fetchedType(type, options)
    return identifier(name) + (fetched === type ? '' : `::${fetched}`)
  })
  const indexes = [...columns.keys()].filter(at => host.fields?.includes(columns[at]!.name) !== false)
  const names = indexes.map(at => columns[at]!.name)
  const api = loadBindings()
  const duckdb = database.library
  const readers = names.map(name => ({ duckdb, api, convert: valueConverter(duckdb, name, options, host) }))
  const build = objectBuilder(names, 'sql')
  let types: DuckDBType[] | undefined
  yield* database.chunks(`SELECT ${items.join(', ')} FROM ${renamed(sql, columns)}`, chunk => {
    const rows = Array.from({ length: chunk.rowCount }, (_, row) => row)
    types ??= indexes.map(at => chunk.getColumnVector(at).type)
    const values = types.map((type, index) => {
      const handle = api.data_chunk_get_vector(chunk.chunk, indexes[index]!)
      return vectorValues(readers[index]!, { handle, type, size: rows.length }, rows)
    })
    // This last use keeps the chunk, which owns the vectors' memory, from being collected while they are read.
    return build(values, chunk.rowCount)
  })
}

/** Quoted names are matched too, so that they are skipped. */
const ZONED_TIME = /"[^"]*"|'[^']*'|(MAP\()?TIMESTAMP WITH TIME ZONE/g

/** DuckDB formats all times that become text, map keys included: only it knows the query's time zone. */
function fetchedType(type: string, options: RowOptions): string {
  if (kindOf(type, options) === 'string') return 'VARCHAR'
  return type.replaceAll(ZONED_TIME, (found, map: string | undefined) => {
    const isText = !/^['"]/.test(found) && (map !== undefined || options.dates === 'string')
    return isText ? `${map ?? ''}VARCHAR` : found
  })
}
