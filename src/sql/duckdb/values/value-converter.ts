import type { DuckDBValue } from '@duckdb/node-api'
import { dateOfTimestamp } from '../../../base/values/date-remainder.ts'
import { exactNumber } from '../../../rdd/io/formats/parquet/parquet-values.ts'
import type { RowOptions } from '../../../rdd/plan/fragment.ts'
import type { Library } from '../library.ts'
import { sqlFailed } from '../sql-errors.ts'

const DAY_MS = 86_400_000

/** Converts the library's values to those of rows. @internal */
export function valueConverter(
  duckdb: Library,
  column: string,
  options: RowOptions,
  unfit = (value: DuckDBValue, holder: string, advice: string): never => {
    throw sqlFailed(`column "${column}" has ${String(value)}, which no ${holder} holds exactly; ${advice}`)
  },
): (value: DuckDBValue) => unknown {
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
    const date = options.dates === 'string' ? undefined : dateOf(duckdb, value, options.dates === undefined)
    if (date !== undefined)
      return Number.isNaN(date.getTime()) ? unfit(value, 'Date', `read it with { dates: 'string' }`) : date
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

/** Undefined unless the value is a date or timestamp. */
function dateOf(duckdb: Library, value: DuckDBValue, keepsRemainder: boolean): Date | undefined {
  if (value instanceof duckdb.DuckDBDateValue) return new Date(value.days * DAY_MS)
  if (value instanceof duckdb.DuckDBTimestampValue || value instanceof duckdb.DuckDBTimestampTZValue)
    return dateOfTimestamp(value.micros, 1_000n, keepsRemainder)
  if (value instanceof duckdb.DuckDBTimestampNanosecondsValue)
    return value.isFinite ? dateOfTimestamp(value.nanos, 1_000_000n, keepsRemainder) : new Date(NaN)
  if (value instanceof duckdb.DuckDBTimestampMillisecondsValue) return new Date(Number(value.millis))
  return value instanceof duckdb.DuckDBTimestampSecondsValue
    ? new Date(Number(value.seconds) * 1_000)
    : undefined
}
