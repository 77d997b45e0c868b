import { DECIMAL_DIGITS_MAX } from '../../../rows/types/data-type.ts'
import { withVariable } from '../tree/lambdas.ts'
import { INTEGER_DIGITS, isDecimal, isDouble, type DecimalShape } from '../tree/shape.ts'
import { sizeOf, sql, type Fraction, type Integer, type Sql, type Term } from '../tree/sql.ts'
import { decimalFraction } from './fractions.ts'
import { ANY_DIGITS, constant, DOUBLE_DIGITS } from './integers.ts'

/**
 * `price.mul(1.1)` is a DOUBLE, which may be just below half a cent. So its term also has the exact value, as the
 * fraction `cents * 11 / 1000`. That SQL is printed only if the term is rounded.
 */

/** A longer fraction is given up, because a chain of expressions could grow exponentially. */
const FRACTION_CHARS_MAX = 10_000

/**
 * If a result is a DOUBLE, adds what its operands tell of its exact value.
 * @param formula Computes the result from the fractions of the operands.
 */
export function withFraction(
  result: Term,
  operands: readonly Term[],
  formula?: (...fractions: Fraction[]) => Fraction,
): Term {
  if (!isDouble(result.shape)) return result
  const hasDecimal = operands.some(({ shape }) => shape === 'rational' || isDecimal(shape))
  const term: Term = { sql: result.sql, shape: hasDecimal ? 'rational' : result.shape }
  const fractions = operands.map(fractionOf)
  if (formula === undefined || !fractions.every(each => each !== undefined)) return term
  return { ...term, fraction: formula(...fractions) }
}

/** The exact value of a term, if it is known. */
export function fractionOf(term: Term): Fraction | undefined {
  const { shape, fraction } = term
  if (fraction !== undefined) return isManageable(fraction) ? fraction : undefined
  if (term.sql.kind === 'parameter' && shape !== 'null') return constantFraction(term.sql.value)
  if (isDecimal(shape)) return decimalFraction(digitsOf(term.sql, shape), shape.scale)
  if (shape === 'integer' || shape === 'null')
    return decimalFraction({ sql: sql`CAST(${term} AS BIGINT)`, digits: INTEGER_DIGITS }, 0)
  if (shape !== 'bigint' && shape !== 'wide') return undefined
  const integer = sql`(CASE WHEN typeof(${term}) LIKE '%INT%' THEN TRY_CAST(${term} AS HUGEINT) END)`
  return decimalFraction({ sql: integer, digits: ANY_DIGITS }, 0)
}

function isManageable({ numerator, divisor, unit }: Fraction): boolean {
  const size = sizeOf(numerator.sql) + sizeOf(divisor.sql)
  return size <= FRACTION_CHARS_MAX && String(unit).length <= 2 * DECIMAL_DIGITS_MAX
}

/** A number means the decimal that it prints as, unless it is itself rounded, as `1 / 3` is. */
function constantFraction(value: unknown): Fraction | undefined {
  if (typeof value === 'bigint') return decimalFraction(constant(value), 0)
  if (typeof value !== 'number' || !Number.isFinite(value)) return undefined
  if (Number.isSafeInteger(value)) return constantFraction(BigInt(value))
  const [mantissa = '', exponent] = value.toExponential().split('e')
  const [first = '', rest = ''] = mantissa.split('.')
  if (rest.length >= DOUBLE_DIGITS) return undefined
  return decimalFraction(constant(BigInt(first + rest)), rest.length - Number(exponent))
}

/** A decimal without its point. Multiplying it could overflow, so a long one goes through text. */
function digitsOf(decimal: Sql, { precision, scale }: DecimalShape): Integer {
  const scaled = (value: Sql): Sql => sql`(CAST(${value} AS DOUBLE) * 1e${scale})`
  if (precision <= DOUBLE_DIGITS) return { sql: sql`CAST(${scaled(decimal)} AS BIGINT)`, digits: precision }
  const digits = withVariable(decimal, value => {
    const text = sql`CAST(TRY_CAST(${value} AS DECIMAL(${DECIMAL_DIGITS_MAX}, ${scale})) AS VARCHAR)`
    const long = sql`CAST(replace(${text}, '.', '') AS HUGEINT)`
    return sql`if(abs(${scaled(value)}) < 1e${DOUBLE_DIGITS}, CAST(${scaled(value)} AS BIGINT), ${long})`
  })
  return { sql: digits, digits: precision }
}
