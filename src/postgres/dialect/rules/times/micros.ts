import { checked, refuseWhen } from '../../values/checks.ts'
import { cast, type Operand, type Value } from '../../values/value.ts'

/** Times as counts of microseconds. DuckDB's `epoch_us` gives them, or NULL for infinity. */

export const SECOND = 1_000_000
export const MINUTE = 60 * SECOND
export const HOUR = 60 * MINUTE
export const DAY = 24 * HOUR
/** PostgreSQL counts from 2000-01-01, which decides how it rounds. */
export const POSTGRES_EPOCH = 10_957 * DAY

/** @param type `timestamp` or `timestamptz`. */
export function stampOf(micros: string, type: string): string {
  return `make_${type}(${micros})`
}

/** Rounds a DOUBLE half to even, as PostgreSQL does. */
export function microsOfSeconds(seconds: Operand): string {
  return cast(`${seconds} * ${SECOND}`, 'int8')
}

/** Steps back to the last multiple of `stride`. @param position The stamp's distance from such a multiple. */
export function floored(stamp: Value, position: string, stride: number | string): string {
  const excess = `((${position}) % ${stride} + ${stride}) % ${stride}`
  return `coalesce(${stampOf(`epoch_us(${stamp}) - ${excess}`, stamp.type)}, ${stamp})`
}

/** DuckDB has no infinite intervals or numerics. */
export function ifFinite(times: readonly Operand[], result: Operand): string {
  const isInfinite = times.map(each => `isinf(${each})`).join(' OR ')
  const refusal = refuseWhen(isInfinite, 'this calculation with an infinite date', 'test it with isfinite()')
  // The outer test is much cheaper than the one that fails.
  return checked(result, `WHEN ${isInfinite} THEN CASE ${refusal} END`)
}
