import type { DuckDBType, DuckDBValue } from '@duckdb/node-api'
import { exactNumber } from '../../rdd/io/formats/parquet/parquet-values.ts'
import { millisecondsFor, type ToMilliseconds } from '../../rdd/io/formats/stored-values.ts'
import type { Column, RowOptions } from '../../rdd/plan/fragment.ts'
import { objectBuilder } from '../../rows/codec/row-builder.ts'
import type { Database } from '../duckdb/database.ts'
import type { FragmentHost } from '../duckdb/fragment-host.ts'
import { loadBindings, type Library } from '../duckdb/library.ts'
import { sqlFailed } from '../duckdb/sql-errors.ts'
import { identifier, renamed } from '../duckdb/sql-text.ts'
import { vectorValues } from './vector-values.ts'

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
  const readers = names.map(name => ({ duckdb, api, convert: converter(duckdb, name, options, host) }))
  const build = objectBuilder(names, 'sql')
  let types: DuckDBType[] | undefined
  for await (const chunk of database.chunks(`SELECT ${items.join(', ')} FROM ${renamed(sql, columns)}`)) {
    const rows = Array.from({ length: chunk.rowCount }, (_, row) => row)
    types ??= indexes.map(at => chunk.getColumnVector(at).type)
    const values = types.map((type, index) => {
      const handle = api.data_chunk_get_vector(chunk.chunk, indexes[index]!)
      return vectorValues(readers[index]!, { handle, type, size: rows.length }, rows)
    })
    // This last use keeps the chunk, which owns the vectors' memory, from being collected while they are read.
    yield build(values, chunk.rowCount)
  }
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

const DAY_MS = 86_400_000

function converter(
  duckdb: Library,
  column: string,
  options: RowOptions,
  host: Pick<FragmentHost, 'warn'>,
): (value: DuckDBValue) => unknown {
  const toMs = millisecondsFor(column, options, host)
  const unfit = (value: DuckDBValue, holder: string, advice: string): never => {
    throw sqlFailed(`column "${column}" has ${String(value)}, which no ${holder} holds exactly; ${advice}`)
  }
  const convert = (value: DuckDBValue): unknown => {
    if (typeof value === 'bigint' && options.integers === 'number') {
      const number = Number(value)
      return Number.isSafeInteger(number)
        ? number
        : unfit(value, 'number', `leave out { integers: 'number' } to read it as bigint`)
    }
    if (typeof value !== 'object' || value === null) return value
    if (value instanceof duckdb.DuckDBDecimalValue && options.decimals !== 'string')
      return (
        exactNumber(value.value, value.scale) ??
        unfit(value, 'number', `read it with { decimals: 'string' }, or cast it to DOUBLE`)
      )
    const ms = options.dates === 'string' ? undefined : millisecondsOf(duckdb, value, toMs)
    if (ms !== undefined) {
      const date = new Date(ms)
      return Number.isNaN(date.getTime()) ? unfit(value, 'Date', `read it with { dates: 'string' }`) : date
    }
    if (value instanceof duckdb.DuckDBListValue || value instanceof duckdb.DuckDBArrayValue)
      return value.items.map(convert)
    if (value instanceof duckdb.DuckDBStructValue)
      return Object.fromEntries(Object.entries(value.entries).map(([name, field]) => [name, convert(field)]))
    if (value instanceof duckdb.DuckDBMapValue)
      return Object.fromEntries(value.entries.map(entry => [String(entry.key), convert(entry.value)]))
    if (value instanceof duckdb.DuckDBUnionValue || value instanceof duckdb.DuckDBVariantValue)
      return convert(value.value)
    // In a VARIANT, which DuckDB prints in UTC. The library would use the zone of the peer.
    if (value instanceof duckdb.DuckDBTimestampTZValue && value.isFinite)
      return `${String(new duckdb.DuckDBTimestampValue(value.micros))}+00`
    return value instanceof duckdb.DuckDBBlobValue ? new Uint8Array(value.bytes) : String(value)
  }
  return convert
}

/** Epoch milliseconds, rounded down. Undefined unless the value is a date or timestamp. */
function millisecondsOf(duckdb: Library, value: DuckDBValue, toMs: ToMilliseconds): number | undefined {
  if (value instanceof duckdb.DuckDBDateValue) return value.days * DAY_MS
  if (value instanceof duckdb.DuckDBTimestampValue || value instanceof duckdb.DuckDBTimestampTZValue)
    return toMs(value.micros, 1_000n)
  if (value instanceof duckdb.DuckDBTimestampNanosecondsValue)
    return value.isFinite ? toMs(value.nanos, 1_000_000n) : NaN
  if (value instanceof duckdb.DuckDBTimestampMillisecondsValue) return Number(value.millis)
  return value instanceof duckdb.DuckDBTimestampSecondsValue ? Number(value.seconds) * 1_000 : undefined
}
