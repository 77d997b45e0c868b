import { DECIMAL_DIGITS_MAX } from '../../../rows/types/data-type.ts'
import { isDecimal, isDouble } from '../tree/shape.ts'
import { sql, type Sql, type Term } from '../tree/sql.ts'
import { divideFractions } from './fractions.ts'
import { ANY_DIGITS, limited } from './integers.ts'
import { fractionOf, withFraction } from './terms.ts'

/** `sum` and `avg`, with their exact values. */

/** Adds the clauses FILTER and OVER to the call of an aggregate. */
type OverRows = (call: Sql) => Sql

/** A HUGEINT holds the sum of 10^11 such numerators. */
const SUMMAND_DIGITS = 27

export function sumOf(value: Term, overRows: OverRows): Term {
  const { shape } = value
  const total = overRows(sql`sum(${value})`)
  // DuckDB's HUGEINT would be saved as a DECIMAL.
  if (shape === 'bigint') return { sql: sql`CAST(${total} AS BIGINT)`, shape }
  if (isDecimal(shape))
    return { sql: total, shape: { ...shape, precision: DECIMAL_DIGITS_MAX, isWide: true } }
  if (!isDouble(shape)) return { sql: total, shape: 'wide' }
  if (shape === 'float') return { sql: total, shape: 'double' }

  const fraction = fractionOf(value)
  // Numerators add up only if all rows have the same denominator.
  if (fraction?.divisor.value !== 1n) return { sql: total, shape }
  const summand = limited(fraction.numerator, SUMMAND_DIGITS)
  const isComplete = sql`${overRows(sql`count(${summand})`)} = ${overRows(sql`count(${value})`)}`
  const numerator = sql`(CASE WHEN ${isComplete} THEN ${overRows(sql`sum(${summand})`)} END)`
  return { sql: total, shape, fraction: { ...fraction, numerator: { sql: numerator, digits: ANY_DIGITS } } }
}

export function averageOf(value: Term, overRows: OverRows): Term {
  const average: Term = { sql: overRows(sql`avg(${value})`), shape: 'double' }
  if (value.shape !== 'rational' && !isDecimal(value.shape)) return average
  const count: Term = { sql: overRows(sql`count(${value})`), shape: 'wide' }
  return withFraction(average, [sumOf(value, overRows), count], divideFractions)
}
