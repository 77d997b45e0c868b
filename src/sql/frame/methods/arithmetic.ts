import { asOperand } from '../compiler/conversions.ts'
import {
  absoluteFraction,
  addFractions,
  divideFractions,
  multiplyFractions,
  negateFraction,
} from '../exact/fractions.ts'
import { BIGINT_DIGITS, type Rounding } from '../exact/integers.ts'
import { builtIn, roundDouble } from '../exact/rounding.ts'
import { withFraction } from '../exact/terms.ts'
import { reusing, withVariable } from '../tree/lambdas.ts'
import { asDecimalShape, isDecimal, isDouble, resized, shapeOfAll } from '../tree/shape.ts'
import { sql, type Fraction, type Term } from '../tree/sql.ts'
import { integerArgument } from './arguments.ts'
import { method, operandsFor, returning, type Formula, type Method, type Methods } from './method.ts'
import { callNode } from './nodes.ts'

/**
 * DuckDB keeps a product of short decimals within 18 digits, which is many times faster than 38. With more places than
 * these, too few digits would remain before the point.
 */
const SHORT_PRODUCT_SCALE_MAX = 6

export const ARITHMETIC_METHODS = {
  add: arithmetic((a, b) => sql`(${a} + ${b})`, addFractions),
  sub: arithmetic(
    (a, b) => sql`(${a} - ${b})`,
    (a, b) => addFractions(a, negateFraction(b)),
  ),
  mul: method((a, b) => withFraction(product(a, b), [a, b], multiplyFractions)),
  div: method((a, b) => {
    const quotient = sql`(CAST(${a} AS DOUBLE) / nullif(CAST(${b} AS DOUBLE), 0))`
    return withFraction({ sql: quotient, shape: 'double' }, [a, b], divideFractions)
  }),
  mod: arithmetic((a, b) => sql`(${a} % nullif(${b}, 0))`),
  // DuckDB's unary minus wraps an unsigned integer around.
  neg: arithmetic(value => sql`(${value} * -1)`, negateFraction),
  abs: arithmetic(value => sql`abs(${value})`, absoluteFraction),
  round(name, self, given = 0) {
    const places = integerArgument(name, given)
    return method(value => rounded(value, places, 'round'))(name, self)
  },
  floor: toWhole('floor'),
  ceil: toWhole('ceil'),
  sqrt: returning('double', value =>
    reusing(value, x => sql`(CASE WHEN ${x} < 0 THEN CAST('NaN' AS DOUBLE) ELSE sqrt(${x}) END)`),
  ),
  pow: returning('double', (base, exponent) => sql`pow(${base}, ${exponent})`),
} satisfies Methods

/** @param exactly The same formula for fractions. */
function arithmetic(formula: Formula, exactly?: (...fractions: Fraction[]) => Fraction): Method {
  const render = (terms: readonly Term[]): Term => withFraction(computed(formula, terms), terms, exactly)
  return (name, ...given) => callNode(name, operandsFor(formula, name, given), render)
}

/** Computes with 64 bits if all operands are small integers, whose own type overflows where a number would not. */
function computed(formula: Formula, terms: readonly Term[]): Term {
  const shape = shapeOfAll(terms)
  // A carry may add a digit.
  if (isDecimal(shape))
    return { sql: formula(...terms), shape: resized(shape, shape.precision + 1, shape.scale) }
  if (isDouble(shape)) {
    const operands = terms.map(term => asOperand(term, shape, 'the operands'))
    const hasExact = shape === 'rational' || operands.some((each, at) => each.sql !== terms[at]!.sql)
    const hasFloat = terms.some(term => term.shape === 'float')
    return hasExact && hasFloat ? withShortestFloats(formula, operands) : { sql: formula(...operands), shape }
  }
  if (shape !== 'integer') return { sql: formula(...terms), shape }
  const widened: Term = { sql: sql`CAST(${terms[0]!} AS BIGINT)`, shape: 'wide' }
  return { sql: formula(...terms.with(0, widened)), shape: 'wide' }
}

/**
 * Beside an exact number, a FLOAT stands for its shortest digits. Otherwise 10 times 0.1 would be 1.0000000149.
 *
 *   price * share  →  CAST(price AS DOUBLE) * share::VARCHAR::DOUBLE
 */
function withShortestFloats(formula: Formula, operands: readonly Term[]): Term {
  const shortest = (term: Term): Term => ({
    sql: reusing(term, x => sql`if(${x} = trunc(${x}), CAST(${x} AS DOUBLE), CAST(${x} AS VARCHAR)::DOUBLE)`),
    shape: 'double',
  })
  const result = formula(...operands.map(term => (term.shape === 'float' ? shortest(term) : term)))
  // 100 times 0.07 is 7 as a FLOAT, and must still fit a column of integers.
  const corrected = withVariable(
    result,
    x => sql`if(abs(round(${x}) - ${x}) < abs(${x}) * 3e-16, round(${x}), ${x})`,
  )
  return { sql: corrected, shape: 'rational' }
}

function product(a: Term, b: Term): Term {
  const plain = computed((x, y) => sql`(${x} * ${y})`, [a, b])
  const left = asDecimalShape(a.shape)
  const right = asDecimalShape(b.shape)
  if (!isDecimal(plain.shape) || left === undefined || right === undefined) return plain
  const shape = resized(plain.shape, left.precision + right.precision, left.scale + right.scale)
  if (shape.precision <= BIGINT_DIGITS || shape.scale <= SHORT_PRODUCT_SCALE_MAX)
    return { sql: plain.sql, shape }
  const long = sql`DECIMAL(${Math.max(left.precision, BIGINT_DIGITS + 1)}, ${left.scale})`
  return { sql: sql`(CAST(${a} AS ${long}) * ${b})`, shape }
}

function rounded(value: Term, places: number, rounding: Rounding): Term {
  if (isDouble(value.shape)) return roundDouble(value, places, rounding)
  const { sql: result, shape } = computed(term => builtIn(term.sql, places, rounding), [value])
  if (!isDecimal(shape)) return { sql: result, shape }
  const scale = Math.min(shape.scale, Math.max(places, 0))
  return { sql: result, shape: resized(shape, shape.precision, scale) }
}

/** Leaves an integer as it is, which DuckDB would turn into a DOUBLE. */
function toWhole(rounding: Rounding): Method {
  return method(value => {
    if (value.shape === 'integer' || value.shape === 'bigint') return value
    return rounded(value.shape === 'wide' ? { sql: value.sql, shape: 'double' } : value, 0, rounding)
  })
}
