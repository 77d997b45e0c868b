import { lengthened, longProduct, longSum } from '../values/long-numerics.ts'
import {
  added,
  divided,
  doubleOf,
  fixed,
  floating,
  isFloating,
  multiplied,
  paddingOf,
  significantDigits,
} from '../values/numerics.ts'
import { Value } from '../values/value.ts'
import type { Call } from './rule.ts'

/**
 * The variance and standard deviation of integers and numerics. DuckDB computes them in floats, which loses the digits of
 * large values that lie close together. Like PostgreSQL, this computes `n * sum(x * x) - sum(x) * sum(x)` exactly.
 */

/** A DECIMAL holds the sum of 10^12 squares of this many digits. Only longer values need the slow long numerics. */
const SHORT_DIGITS = 13
/** Beyond it, the final zeros of the squares would take up too many of a fraction's 38 digits. */
const UNTRIMMED_SCALE_MAX = 6
/** The 15 digits of a floating numeric fit this scale if the number is in `FIXED_RANGE`. */
const FIXED_SCALE = 20
const FIXED_RANGE = { min: '1e-5', max: '1e17' }

export function exactSpread(call: Call, a: Value): Value {
  const { name, apply } = call
  const traits = paddingOf(a)
  const inFloats = apply(name, a.shape.isLong ? doubleOf(a) : a)
  // The sums would each get other values.
  if (a.facts.isVolatile) return floating(inFloats, traits)
  const result = variance(call, isFloating(a) ? asFixed(a) : a)
  const isVariance = name.startsWith('var')
  const spread = isVariance ? doubleOf(result) : `sqrt(${doubleOf(result)})`
  // The SQL of a fraction is long, so only the one that suits the scale is kept.
  const fraction = a.shape.scale > UNTRIMMED_SCALE_MAX ? result.facts.trimmedFraction : result.facts.fraction
  if (!isFloating(a)) return floating(String(spread), traits, isVariance ? { fraction } : {})
  const fits = `${apply('max', `abs(${a})`)} BETWEEN ${FIXED_RANGE.min} AND ${FIXED_RANGE.max}`
  return floating(`if(${fits}, ${spread}, ${inFloats})`, traits)
}

function asFixed(a: Value): Value {
  return fixed(significantDigits(`CASE WHEN abs(${a}) <= ${FIXED_RANGE.max} THEN ${a} END`), FIXED_SCALE)
}

function variance(call: Call, a: Value): Value {
  const { sum, squares } = sumsOf(call, a)
  const count = call.apply('count', a)
  const numerator = added(longProduct([fixed(count, 0), squares]), '-', longProduct([sum, sum]))
  // Without values, or with one in a sample, the result is NULL.
  const others = `nullif(${count}${call.name.endsWith('_pop') ? '' : ' - 1'}, 0)`
  return divided(numerator, multiplied(fixed(`nullif(${count}, 0)`, 0), fixed(others, 0)))
}

function sumsOf({ apply }: Call, a: Value): { sum: Value; squares: Value } {
  const { scale, isLong } = a.shape
  const total = (term: Value, condition: string): Value => {
    const chosen = new Value(`CASE WHEN ${condition} THEN ${term} END`, term.shape)
    const sum = term.shape.isLong ? longSum(apply, chosen) : apply('sum', chosen)
    return new Value(`coalesce(${sum}, 0)`, term.shape)
  }
  const sums = ranges(a, isLong === true || scale > SHORT_DIGITS).map(({ isShort, condition }) => {
    const term = isShort ? fixed(a, scale) : lengthened(a)
    const square = isShort ? fixed(`${term} * ${term}`, 2 * scale) : longProduct([a, a])
    const sum = total(term, condition)
    if (!apply.isDistinct) return { sum, squares: total(square, condition) }
    // DISTINCT would merge the squares of x and -x, so each sign has its own sum.
    const [negative, others] = ['<', '>='].map(sign => total(square, `${condition} AND ${a} ${sign} 0`))
    return { sum, squares: added(negative!, '+', others!) }
  })
  return sums.reduce((x, y) => ({ sum: added(x.sum, '+', y.sum), squares: added(x.squares, '+', y.squares) }))
}

/** Divides the values into those whose squares fit a DECIMAL, and the others. */
function ranges(a: Value, areAllLong: boolean): { isShort: boolean; condition: string }[] {
  if (areAllLong) return [{ isShort: false, condition: 'true' }]
  if (a.type === 'int2' || a.type === 'int4') return [{ isShort: true, condition: 'true' }]
  const limit = 10 ** (SHORT_DIGITS - a.shape.scale)
  const isShort = `${a} BETWEEN -${limit} AND ${limit}`
  return [
    { isShort: true, condition: isShort },
    { isShort: false, condition: `NOT (${isShort})` },
  ]
}
