import { reusing } from '../tree/lambdas.ts'
import { keyword, sql, type Sql } from '../tree/sql.ts'
import { condition } from './conditions.ts'
import { returning, type Method, type Methods } from './method.ts'

/** The functions of floating-point numbers. */

export const MATH_METHODS = {
  exp: plain('exp'),
  log: logarithm(x => sql`ln(${x})`),
  log2: logarithm(x => sql`log2(${x})`),
  log10: logarithm(x => sql`log10(${x})`),
  log1p: returning('double', value => reusing(sql`CAST(${value} AS DOUBLE)`, log1p)),
  sign: returning('double', value =>
    reusing(value, x => sql`if(isnan(${x}), CAST('NaN' AS DOUBLE), CAST(sign(${x}) AS DOUBLE))`),
  ),
  sin: plain('sin'),
  cos: plain('cos'),
  tan: plain('tan'),
  asin: plain('asin'),
  acos: plain('acos'),
  atan: plain('atan'),
  // As in Spark, -0 counts as 0.
  atan2: returning('double', (y, x) => sql`atan2(CAST(${y} AS DOUBLE) + 0, CAST(${x} AS DOUBLE) + 0)`),
  radians: plain('radians'),
  degrees: plain('degrees'),
  isNaN: condition(value => sql`coalesce(isnan(${value}), false)`),
} satisfies Methods

function plain(name: string): Method {
  return returning('double', value => sql`${keyword(name)}(${value})`)
}

/** It is NULL for zero and below, as in Spark. */
function logarithm(formula: (x: Sql) => Sql): Method {
  return returning('double', value => reusing(value, x => sql`(CASE WHEN ${x} > 0 THEN ${formula(x)} END)`))
}

/** DuckDB has none. The factor makes up for the digits that 1 + x loses (Goldberg, theorem 4). */
function log1p(x: Sql): Sql {
  const sum = sql`(1 + ${x})`
  const corrected = sql`ln(${sum}) * (${x} / (${sum} - 1))`
  return sql`(CASE WHEN ${sum} = 1 OR ${x} = CAST('inf' AS DOUBLE) THEN ${x} WHEN ${x} > -1 THEN ${corrected} END)`
}
