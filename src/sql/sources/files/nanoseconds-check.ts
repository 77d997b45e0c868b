import type { Reading } from '../../../rdd/plan/fragment.ts'
import { syntaxOf, type ReaderSyntax } from '../../duckdb/reader-syntax.ts'
import { folded, identifier, literal } from '../../duckdb/sql-text.ts'

/** SQL that gives `value`, or fails if the column has nanoseconds that it would lose. */
export function withoutNanoseconds(column: string, value: string, reading: Reading): string {
  if (!reading.zonedNanoseconds?.includes(folded(column))) return value
  const raw = identifier(column)
  const whole = `cast_to_type(replace_type(${raw}, NULL::TIMESTAMPTZ_NS, NULL::TIMESTAMPTZ), ${raw})`
  return `CASE WHEN ${whole} IS DISTINCT FROM ${raw} THEN error(${literal(nanosecondsFault(column, syntaxOf(reading)))}) ELSE ${value} END`
}

export function nanosecondsFault(column: string, syntax: ReaderSyntax): string {
  return (
    `column "${column}" has nanosecond timestamps with a time zone, which SQL and DataFrames would cut to microseconds. ` +
    `Accept that with ${syntax.call('parquet', { truncateNanoseconds: true })}, or write the files with these times in UTC ` +
    `and without a zone, as with .dt.tz_convert(None) in pandas`
  )
}
