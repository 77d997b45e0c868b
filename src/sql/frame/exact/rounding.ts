import { DECIMAL_DIGITS_MAX } from '../../../rows/types/data-type.ts'
import { withVariable } from '../tree/lambdas.ts'
import { keyword, quotedText, sql, type Integer, type Sql, type Term } from '../tree/sql.ts'
import { decimalFraction, roundedDigits } from './fractions.ts'
import { BIGINT_DIGITS, DOUBLE_DIGITS, type Rounding } from './integers.ts'
import { fractionOf } from './terms.ts'

/** Rounds a DOUBLE as the decimal that it stands for. DuckDB rounds its binary value, so that 1.005 becomes 1. */

/** Up to here a power of ten is an exact DOUBLE, and a DECIMAL has room for 17 more digits. */
const PLACES_MAX = 21
/** The error that is assumed of decimal arithmetic in DOUBLE: a share of the last place that is kept, or of the value. */
const ABSOLUTE_ERROR = sql`1e-8`
const RELATIVE_ERROR = sql`5e-16`

/** Rounds a term of the shape `double`, `float` or `rational`. */
export function roundDouble(value: Term, places: number, rounding: Rounding): Term {
  const { shape } = value
  if (Math.abs(places) > PLACES_MAX) return { sql: builtIn(value.sql, places, rounding), shape }
  if (shape !== 'rational') {
    const rounded = places === 0 ? builtIn(value.sql, 0, rounding) : roundShortestText(value, places)
    return { sql: rounded, shape }
  }
  const estimate = roundTolerantly(value, places, rounding)
  const fraction = fractionOf(value)
  if (fraction === undefined) return { sql: estimate, shape }
  const digits = roundedDigits(fraction, places, rounding)
  const rounded = sql`coalesce(${nearestDouble(digits, places)}, ${estimate})`
  return { sql: rounded, shape, fraction: decimalFraction(digits, places) }
}

/** Casts a `rational` term to an integer or DECIMAL type that has these places. */
export function castRational(value: Term, places: number, cast: (value: Sql) => Sql): Sql {
  const estimate = cast(roundTolerantly(value, places, 'round'))
  const fraction = fractionOf(value)
  if (fraction === undefined) return estimate
  const digits = roundedDigits(fraction, places, 'round')
  const exact = places === 0 ? digits.sql : asDecimal(digits, places)
  return sql`coalesce(${cast(exact)}, ${estimate})`
}

function asDecimal(digits: Integer, places: number): Sql {
  const lastPlace = quotedText(`0.${'1'.padStart(places, '0')}`)
  const precision = Math.min(Math.max(digits.digits, places) + 1, DECIMAL_DIGITS_MAX)
  const whole = sql`TRY_CAST(${digits} AS DECIMAL(${precision}, 0))`
  return sql`(${whole} * CAST(${lastPlace} AS DECIMAL(${places}, ${places})))`
}

function nearestDouble(digits: Integer, places: number): Sql {
  return withVariable(digits, x => {
    // Converting a longer integer and then dividing it would round twice.
    const parsed = sql`CAST(${x} || ${quotedText(`e${-places}`)} AS DOUBLE)`
    return sql`if(abs(${x}) <= ${Number.MAX_SAFE_INTEGER}, ${shifted(sql`${x}::BIGINT`, -places)}, ${parsed})`
  })
}

/** For a value whose fraction is unknown. If it misses a half or a whole by no more than its error, it counts as that. */
function roundTolerantly(value: Term, places: number, rounding: Rounding): Sql {
  return withVariable(value, x => {
    const scaled = shifted(x, places)
    const size = sql`abs(${scaled})`
    // A tiny value is not taken for zero.
    const error = sql`greatest(least(${size}, 1) * ${ABSOLUTE_ERROR}, ${size} * ${RELATIVE_ERROR})`
    const directions: Record<Rounding, Sql> = { round: sql`sign(${x})`, floor: sql`1`, ceil: sql`-1` }
    // Adding zero turns -0, which no decimal is, into 0.
    const digits = sql`(${keyword(rounding)}(${scaled} + ${directions[rounding]} * ${error}) + 0)`
    return fromDigits(x, places, digits, builtIn(x, places, rounding))
  })
}

/** The shortest text of a value reaches a half just if the value reaches that half's DOUBLE. So only long values need text. */
function roundShortestText(value: Term, places: number): Sql {
  // A short decimal is parsed much faster. A value that is too large for it has no digits left to round.
  const precision = places >= 0 && places <= BIGINT_DIGITS ? BIGINT_DIGITS : DECIMAL_DIGITS_MAX
  return withVariable(value, x => {
    const scaled = shifted(x, places)
    const half = shifted(sql`(trunc(abs(${scaled})) + 0.5)`, -places)
    const digits = sql`(trunc(${scaled}) + sign(${x}) * (abs(${x}) >= ${half})::INT)`
    const decimal = sql`TRY_CAST(${x}::TEXT AS DECIMAL(${precision}, ${Math.max(places, 0)}))`
    const long = sql`coalesce(round(${decimal}, ${places})::TEXT::DOUBLE, ${x})`
    return fromDigits(x, places, digits, long)
  })
}

/**
 * The rounded value that has these digits. A FLOAT stays a FLOAT.
 * @param otherwise The result for NaN, and where a DOUBLE has no room for one more digit.
 */
function fromDigits(value: Sql, places: number, digits: Sql, otherwise: Sql): Sql {
  const hasRoom = sql`abs(${shifted(value, places)}) < 1e${DOUBLE_DIGITS - 1}`
  return sql`cast_to_type(if(${hasRoom}, ${shifted(digits, -places)}, ${otherwise}), ${value})`
}

/** `value * 10 ** places` as a DOUBLE. A negative power of ten would not be exact. */
function shifted(value: Sql, places: number): Sql {
  return places < 0 ? sql`(${value} / 1e${-places})` : sql`(${value} * 1e${places})`
}

/** DuckDB's own function, which is exact for decimals and integers. */
export function builtIn(value: Sql, places: number, rounding: Rounding): Sql {
  return rounding === 'round' ? sql`round(${value}, ${places})` : sql`${keyword(rounding)}(${value})`
}
