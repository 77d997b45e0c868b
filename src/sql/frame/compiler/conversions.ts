import { literal } from '../../duckdb/sql-text.ts'
import { withoutPointZero } from '../../duckdb/value-text.ts'
import type { Term } from './expression-tree.ts'
import { fieldShape, itemShape, type Shape } from './shape.ts'

/** The conversions of a DataFrame that differ from DuckDB's casts, which would change what a value means. */

/** The end of a time whose offset from UTC is not zero. */
const OFFSET = String.raw`:\d\d(?:\.\d*)?\s*[+-][0:]*[1-9][\d:]*\s*$`

export type CastKeyword = 'CAST' | 'TRY_CAST'

/** A whole number becomes `7`, as in JavaScript. */
export function asText({ sql, shape }: Term): string {
  return shape === 'double' ? withoutPointZero(sql) : `CAST(${sql} AS VARCHAR)`
}

/** Converts a `wide` value to DOUBLE. An integer that a number cannot hold fails the query. */
export function asNumber(sql: string, advice = 'compute it from BIGINT or DOUBLE columns'): string {
  const isUnsafe = `typeof(${sql}) LIKE '%INT' AND abs(CAST(${sql} AS DOUBLE)) > ${Number.MAX_SAFE_INTEGER}`
  const failed = failure(sql, `is beyond 2^53 and does not fit a number: ${advice}`)
  return `(CASE WHEN ${isUnsafe} THEN ${failed} ELSE CAST(${sql} AS DOUBLE) END)`
}

/**
 * A value for a column that also gets other values, as in a union. DuckDB would round a long id beside numbers.
 * @param common The shape of that column.
 * @param subject What a message calls all these values.
 */
export function asCommon(term: Term, common: Shape, subject: string): string {
  if (common === 'text' && term.shape === 'double') return asText(term)
  const checked = checkedBigints(term, common, `cast ${subject} to BIGINT, or to DOUBLE to round`)
  if (checked === undefined) return term.sql
  // DuckDB converts a nested value itself. The condition only makes it evaluate the checks.
  return common === 'double' ? checked : `(CASE WHEN isnan(${checked}) THEN NULL ELSE ${term.sql} END)`
}

/** Whether `asCommon` checks such values, which repeats their SQL. */
export function needsCheck(shape: Shape, common: Shape): boolean {
  return checkedBigints({ sql: '', shape }, common, '') !== undefined
}

/** The greatest of the bigints in a value that become numbers, each through `asNumber`. Undefined if it has none. */
function checkedBigints({ sql, shape }: Term, common: Shape, advice: string): string | undefined {
  if (typeof shape === 'string')
    return shape === 'bigint' && common === 'double' ? asNumber(sql, advice) : undefined
  if ('item' in shape) {
    const item = checkedBigints({ sql: '__item', shape: shape.item }, itemShape(common), advice)
    return (
      item && `list_max(list_transform(${shape.isMap ? `map_values(${sql})` : sql}, lambda __item: ${item}))`
    )
  }
  const fields = [...shape.fields].flatMap(([name, field]) => {
    const term = { sql: `struct_extract(${sql}, ${literal(name)})`, shape: field }
    return checkedBigints(term, fieldShape(common, name), advice) ?? []
  })
  return fields.length === 0 ? undefined : `greatest(${fields.join(', ')})`
}

/**
 * Parses a time with its offset, which DuckDB's cast to TIMESTAMP discards.
 * @param isZoned Outside UTC an offset is refused, because a TIMESTAMP would have either the wrong hour or the wrong `Date`.
 */
export function asTimestamp(text: string, keyword: CastKeyword, isZoned: boolean): string {
  const advice = 'cast it to TIMESTAMPTZ for the instant, or to TIMESTAMP_NTZ to discard the offset'
  const instant = isZoned
    ? `to_timestamp(${failure(text, `has an offset, which a TIMESTAMP outside UTC cannot keep: ${advice}`)})`
    : `${keyword}(${text} AS TIMESTAMPTZ)`
  const hasOffset = `regexp_matches(${text}, ${literal(OFFSET)})`
  return `(CASE WHEN ${hasOffset} THEN CAST(${instant} AS TIMESTAMP) ELSE ${keyword}(${text} AS TIMESTAMP) END)`
}

/** A cast to DOUBLE that fails with a message. `error()` is volatile, so the planner would not distribute the query. */
function failure(value: string, reason: string): string {
  return `CAST(${value} || ${literal(` ${reason}`)} AS DOUBLE)`
}
