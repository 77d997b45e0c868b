import { containsKind, TIMESTAMPTZ_NS, type DataType } from '../../rows/types/data-type.ts'
import { isSameType } from '../../rows/types/duckdb-types.ts'
import { literal } from '../duckdb/sql-text.ts'

/**
 * DuckDB's casts to dates and times round into the next day, ignore offsets and zones, and refuse `2026-01-22Z`. Shoal's own
 * conversions therefore prepare their operands. The SQL repeats its operand.
 */

/** An offset from UTC other than zero, as in `10:30:00+02`. */
export const OFFSET = /:\d\d(?:\.\d*)?\s*[+-][0:]*[1-9]/
/** A time without seconds that has a zone, as in `2026-01-22 10:30Z`. Shoal has never taken it for a time. */
export const ZONE_AFTER_MINUTES = /\d[ T]\d\d?:\d\d?[^:\d]/
/** Such a time, or one that a word follows, like `Asia/Tokyo` or `PM`, but not `UTC`. */
export const IGNORED_ENDING = new RegExp(
  String.raw`${ZONE_AFTER_MINUTES.source}|:[\d.]+\s+(?:[^\sUu]|[Uu][^Tt]|[Uu][Tt][Cc]\S)`,
)
/** Captures a day that anything but `(BC)` follows, as in `2026-01-22Z`. */
const DAY_AND_MORE = String.raw`^(\s*\d+[-/]\d\d?[-/]\d\d?)(?:[^\d\s]|\s+[^(\s]).*`
/** Captures the last second or millisecond of a day, without the digits that would round it up: `23:59:59` of `23:59:59.7`. */
const END_OF_DAY = { s: String.raw`(23:59:59)\.\d+`, ms: String.raw`(23:59:59\.999)\d+` }

/** The operand for a cast from one scalar type to another. It is `value` itself if the cast needs no help. */
export function castOperand(value: string, from: DataType, to: DataType): string {
  if (from.kind === 'text') return textOperand(value, to)
  return hasNanoseconds(from) && roundsNanoseconds(to) ? withoutNanoseconds(value, from) : value
}

/** Cuts the nanoseconds that a file's column may have, which its cast to `to` would round up. DuckDB folds the rest away. */
export function inMicroseconds(column: string, to: DataType): string {
  if (!containsKind(to, 'timestamptz')) return column
  // The cast of a text cuts them, at any depth, but it is slow.
  if (to.kind !== 'timestamptz') return `replace_type(${column}, NULL::TIMESTAMPTZ_NS, NULL::VARCHAR)`
  const cut = castOperand(`${column}::TIMESTAMPTZ_NS`, TIMESTAMPTZ_NS, to)
  return `CASE WHEN typeof(${column}) = 'TIMESTAMPTZ_NS' THEN ${cut} ELSE ${column}::TIMESTAMPTZ END`
}

/** Whether `castOperand` changes a text for this type. */
export function hasCastOperand({ kind }: DataType): boolean {
  return kind === 'date' || kind === 'timestamp'
}

export function hasNanoseconds(type: DataType): boolean {
  return (type.kind === 'timestamp' && type.unit === 'ns') || isSameType(type, TIMESTAMPTZ_NS)
}

export function roundsNanoseconds(to: DataType): boolean {
  return 'unit' in to ? to.unit !== 'ns' : to.kind === 'date' || to.kind === 'timestamptz'
}

function withoutNanoseconds(value: string, from: DataType): string {
  const type = from.kind === 'timestamp' ? 'timestamp' : 'timestamptz'
  // The division rounds towards 1970, and infinity has no count of nanoseconds.
  const micros = `epoch_ns(${value}) // 1000 - CAST(epoch_ns(${value}) % 1000 < 0 AS INTEGER)`
  return `coalesce(make_${type}(${micros}), CAST(${value} AS ${type.toUpperCase()}))`
}

/**
 * SQL that prepares a text for its cast:
 *
 *   to DATE          '2026-01-22Z'             →  '2026-01-22'
 *   to TIMESTAMP     '2026-01-22 10:30:00 PM'  →  a text that the cast refuses
 *   to TIMESTAMP_NS  '2026-01-22 10:30:00+02'  →  '2026-01-22 08:30:00'
 *   to TIMESTAMP_S   '2026-01-22 23:59:59.7'   →  '2026-01-22 23:59:59'
 */
function textOperand(text: string, to: DataType): string {
  const cut = (pattern: string): string => String.raw`regexp_replace(${text}, ${literal(pattern)}, '\1')`
  if (to.kind === 'date')
    return `(CASE WHEN ${text} LIKE '____-__-__' THEN ${text} ELSE ${cut(DAY_AND_MORE)} END)`
  if (to.kind !== 'timestamp') return text
  // The cast refuses further words.
  const cases = [`WHEN ${hasIgnoredEnding(text)} THEN ${text} || ' (unexpected ending)'`]
  if (to.unit === 'ns') {
    const inUtc = `make_timestamp_ns(epoch_ns(TRY_CAST(${text} AS TIMESTAMPTZ_NS)))`
    cases.push(`WHEN ${matches(text, OFFSET)} THEN coalesce(CAST(${inUtc} AS VARCHAR), ${text})`)
  } else if (to.unit !== 'us')
    cases.push(`WHEN contains(${text}, '23:59:59.') THEN ${cut(END_OF_DAY[to.unit])}`)
  return `(CASE ${cases.join(' ')} ELSE ${text} END)`
}

/** LIKE settles most values, for much less than the pattern costs. */
export function hasIgnoredEnding(text: string): string {
  return `(${text} LIKE '%:% %' OR ${text} NOT LIKE '%:%:%') AND ${matches(text, IGNORED_ENDING)}`
}

function matches(text: string, pattern: RegExp): string {
  return `regexp_matches(${text}, ${literal(pattern.source)})`
}
