import { atUtc } from './instants.ts'

/** SQL that spells values as an RDD does, where DuckDB's cast to VARCHAR spells them differently. */

/** Matches the end of a whole number's text. Its group is what remains of `-0.0`. */
export const POINT_ZERO = '(?:^-(0))?[.]0$'

/** The text of a DOUBLE or FLOAT, in which a whole number is `7`, and not `7.0`. It evaluates `number` once. */
export function withoutPointZero(number: string): string {
  return String.raw`regexp_replace(CAST(${number} AS VARCHAR), '${POINT_ZERO}', '\1')`
}

/** The text of a DOUBLE column: `7`, `1e-7` and `NaN`, for DuckDB's `7.0`, `1e-07` and `nan`. */
export function numberText(column: string): string {
  const isSafeInteger = `${column} = trunc(${column}) AND abs(${column}) <= ${Number.MAX_SAFE_INTEGER}`
  return (
    `CASE WHEN ${isSafeInteger} THEN ${column}::BIGINT::VARCHAR ` +
    `WHEN isnan(${column}) THEN 'NaN' ` +
    `WHEN abs(${column}) < 1e-4 OR isinf(${column}) THEN to_json(${column})::VARCHAR ` +
    `ELSE ${column}::VARCHAR END`
  )
}

/** ISO 8601 with `Z` for a TIMESTAMP column in UTC. It has milliseconds, as a `Date` has, or else microseconds. */
export function instantText(column: string): string {
  const formatted = (fraction: string): string => `strftime(${column}, '%Y-%m-%dT%H:%M:%S.${fraction}Z')`
  return `CASE WHEN epoch_us(${column}) % 1000 = 0 THEN ${formatted('%g')} ELSE ${formatted('%f')} END`
}

/**
 * The text of a TIMESTAMPTZ column, with the offset of the query's zone. Some offsets before 1973 have seconds, which few
 * readers take, so those times are written in UTC.
 */
export function zonedText(column: string): string {
  const local = `${column}::VARCHAR`
  return (
    `CASE WHEN ${column} >= '1973-01-01 00:00:00+00' THEN ${local} WHEN NOT regexp_matches(${local}, '[+-]..:..:..$') THEN ${local} ` +
    `ELSE ${atUtc(column)}::VARCHAR || '+00' END`
  )
}
