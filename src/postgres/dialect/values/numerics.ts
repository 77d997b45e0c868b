import { DECIMAL_DIGITS_MAX } from '../../../rows/types/data-type.ts'
import { exact, type Fraction } from '../../../sql/serving.ts'
import { refuse } from '../refusal.ts'
import { checked, failWhen, refuseWhen } from './checks.ts'
import { combined } from './fractions.ts'
import { letting } from './lists.ts'
import { digitsOf, lengthened, longProduct, longText } from './long-numerics.ts'
import { cast, FLOATING, Value, type Facts, type Operand, type Shape } from './value.ts'
import { reusing } from './variables.ts'

/**
 * The arithmetic of `numeric`. PostgreSQL's has any number of digits and DuckDB's DECIMAL has 38, so there are three forms:
 *
 * - Fixed: a DECIMAL, for columns and constants, and their sums and products. It is exact. A product with too many decimals
 *   is kept in a BIGNUM instead (`long-numerics.ts`).
 * - Floating: a DOUBLE that is rounded to 15 digits, for what has no fixed scale, such as a quotient or a root.
 * - A fraction of two integers, which accompanies a floating value that was computed from fixed ones (`fractions.ts`).
 *   Only rounding uses it, and it does not leave its expression.
 *
 * In `round(a / b, 2)` with a = 10.05 and b = 2, both operands are fixed. `divided` returns the floating 5.025, and the
 * fraction 1005 / 200. `rounded` divides those integers, and returns the fixed 5.03. Only in a row where they overflow
 * does it round the 15 digits instead.
 */

export type Rounding = 'round' | 'trunc' | 'floor' | 'ceil'

/** DuckDB computes narrow decimals in 18 digits, which is much faster. More decimals than this leave too few whole digits. */
const NARROW_SCALE_MAX = 6
/** A product with more decimals is a long numeric, because a DECIMAL would have fewer than 16 whole digits. */
const PRODUCT_SCALE_MAX = 22
/** A quotient by a power of ten stays fixed up to this scale, which leaves room for the product of two such quotients. */
const SHIFTED_SCALE_MAX = 9
/** The significant digits that survive the way through a DOUBLE. */
const FLOATING_DIGITS = 15
/** Stands in for a magnitude of zero, which has no logarithm. Its 15th digit is at 1e-304, and a DOUBLE ends near 1e-308. */
const LEAST_MAGNITUDE = '1e-290'

export function isFloating({ shape }: Value): boolean {
  return shape.scale === FLOATING
}

export function refuseLongNumeric(): never {
  refuse(`a numeric of more than ${DECIMAL_DIGITS_MAX} digits`, `write it as in '1e100'::float8`)
}

/** @param text Without an exponent. */
export function numericConstant(text: string, scale = text.split('.')[1]?.length ?? 0): Value {
  const precision = text.replace('-', '').split('.')[0]!.length + scale
  if (precision > DECIMAL_DIGITS_MAX) refuseLongNumeric()
  return new Value(
    `CAST('${text}' AS DECIMAL(${precision}, ${scale}))`,
    { type: 'numeric', scale },
    { constant: text },
  )
}

/** Casts a number of DuckDB to a numeric. */
export function fixed(number: Operand, scale: number): Value {
  if (scale >= DECIMAL_DIGITS_MAX) refuse(`a numeric with ${scale} decimals`, 'round its factors')
  const shape = { type: 'numeric', scale }
  if (typeof number !== 'string' && number.shape.isLong) return shortened(longText(number), scale)
  return new Value(cast(number, shape), shape)
}

/** Rounds the text of a long numeric to a DECIMAL. */
function shortened(text: string, scale: number): Value {
  const { shape } = fixed('NULL', scale)
  const what = `this use of a numeric of more than ${DECIMAL_DIGITS_MAX} digits`
  const decimal = letting(text, x => {
    const refusal = refuseWhen(
      `${x} IS NOT NULL`,
      what,
      'round it to fewer decimals first, as in round(x, 6)',
    )
    return `coalesce(TRY_${cast(x, shape)}, ${checked('NULL', refusal)})`
  })
  return new Value(decimal, shape)
}

/** The text of a fixed or long numeric, with all its decimals. */
export function fixedText(a: Value): string {
  return a.shape.isLong ? longText(a) : cast(fixed(a, a.shape.scale), 'text')
}

/** Makes a numeric of a DOUBLE, without its binary noise. */
export function floating(unrounded: string, traits: Partial<Shape> = {}, facts: Facts = {}): Value {
  const shape = { ...traits, type: 'numeric', scale: FLOATING }
  return new Value(`CAST(${significantDigits(unrounded)} AS DOUBLE)`, shape, { ...facts, unrounded })
}

/** Adding zero removes the sign of −0. */
export function significantDigits(double: Operand): string {
  return `printf('%.${FLOATING_DIGITS}g', ${double} + 0)`
}

export function doubleOf(number: Value): Value {
  const { unrounded, constant, isVolatile = false } = number.facts
  const { isLong, scale } = number.shape
  const readable = isLong ? `${digitsOf(number)} || 'e-${scale}'` : number
  return new Value(unrounded ?? cast(readable, 'float8'), 'float8', { constant, isVolatile })
}

export function negated(a: Value): Value {
  if (!isFloating(a)) return new Value(`(- ${a})`, a.shape)
  return floating(`(- ${doubleOf(a)})`, a.shape, combined([a], exact.negateFraction))
}

export function absolute(a: Value): Value {
  const sql = a.shape.isLong ? cast(`ltrim(${digitsOf(a)}, '-')`, a.shape) : `abs(${a})`
  return new Value(sql, a.shape, combined([a], exact.absoluteFraction))
}

export function added(a: Value, sign: '+' | '-', b: Value): Value {
  const scale = Math.max(a.shape.scale, b.shape.scale)
  if (scale !== FLOATING && (a.shape.isLong || b.shape.isLong)) {
    const shape = { ...traitsOf(a, b), type: 'numeric', scale, isLong: true }
    const [x, y] = [lengthened(a, scale), lengthened(b, scale)]
    return new Value(`(${x} ${sign} ${y})`, shape)
  }
  if (scale !== FLOATING) return decimalOperation(a, sign, b, scale)
  // A small difference of large numbers has fewer than 15 valid digits, so it is rounded at the larger operand's 15th.
  const sum = reusing([doubleOf(a), doubleOf(b)], (x, y) => {
    const places = `${FLOATING_DIGITS - 1} - CAST(floor(log10(greatest(abs(${x}), abs(${y}), ${LEAST_MAGNITUDE}))) AS INTEGER)`
    return `round(${x} ${sign} ${y}, ${places})`
  })
  const fractions = combined([a, b], (x, y) =>
    exact.addFractions(x, sign === '+' ? y : exact.negateFraction(y)),
  )
  return floating(sum, traitsOf(a, b), fractions)
}

export function multiplied(a: Value, b: Value): Value {
  const scale = a.shape.scale + b.shape.scale
  if (scale === FLOATING)
    return floating(
      `(${doubleOf(a)} * ${doubleOf(b)})`,
      traitsOf(a, b),
      combined([a, b], exact.multiplyFractions),
    )
  return scale <= PRODUCT_SCALE_MAX ? decimalOperation(a, '*', b, scale) : multipliedAsLong(a, b)
}

function multipliedAsLong(a: Value, b: Value): Value {
  const { sql, shape, facts } = longProduct([a, b])
  return new Value(sql, { ...traitsOf(a, b), ...shape }, facts)
}

export function divided(a: Value, b: Value): Value {
  // A change of units, as from microseconds to seconds, only moves the point.
  const places = /^1(0+)(?:\.0+)?$/.exec(b.facts.constant ?? '')?.[1]?.length ?? Infinity
  if (a.shape.scale + places <= SHIFTED_SCALE_MAX && !a.shape.isLong)
    return multiplied(fixed(a, a.shape.scale), unitAt(places))
  // The result of a padded numeric shows no final zeros, so further decimals do no harm.
  if (a.shape.isPadded && a.shape.scale + places !== FLOATING) return multipliedAsLong(a, unitAt(places))
  const { hasRoundingError } = traitsOf(a, b)
  return floating(
    division(doubleOf(a), '/', doubleOf(b)),
    { hasRoundingError, ...paddingOf(a, b) },
    combined([a, b], exact.divideFractions),
  )
}

export function remainder(a: Value, b: Value): Value {
  const scale = Math.max(a.shape.scale, b.shape.scale)
  if (scale === FLOATING)
    refuse('the remainder of a numeric without a fixed scale', 'cast it to one, such as numeric(30, 6)')
  return new Value(division(fixed(a, scale), '%', fixed(b, scale)), {
    ...traitsOf(a, b),
    type: 'numeric',
    scale,
  })
}

/** For all kinds of numbers. DuckDB would return NULL or infinity for a divisor of zero. */
export function division(a: Value, operator: '/' | '//' | '%', b: Value): string {
  if (Number(b.facts.constant ?? 0) !== 0) return `(${a} ${operator} ${b})`
  return reusing([a, b], (x, y) =>
    checked(
      `${x} ${operator} ${y}`,
      failWhen(`${y} = 0 AND NOT isnan(${x})`, 'divisionByZero', 'division by zero'),
    ),
  )
}

/** @param places May be negative. `floor` and `ceil` take 0. */
export function rounded(a: Value, rounding: Rounding, places: number): Value {
  const scale = Math.max(0, places)
  const round = (decimal: Operand): Value =>
    fixed(`${rounding}(${decimal}${places === 0 ? '' : `, ${places}`})`, scale)
  const { digits, fraction, trimmedFraction, isVolatile = false } = a.facts
  if (a.shape.isLong) return round(decisiveDigits(a, rounding, places))
  if (!isFloating(a)) return round(fixed(a, a.shape.scale))
  if (digits !== undefined && rounding === 'round' && places >= 0)
    return parsed(new Value(digits, 'text', { isVolatile }), scale)
  const estimate = reusing([a], x => {
    // The check below allows 15 digits up to the last place. Of a DECIMAL's 38, that leaves one for a carry, and 22 for
    // further decimals, so the cast does not round the number before `round` does.
    const further = DECIMAL_DIGITS_MAX - FLOATING_DIGITS - 1
    const decimal = fixed(significantDigits(x), Math.min(scale + further, DECIMAL_DIGITS_MAX - 1))
    const what = 'rounding a numeric without a fixed scale to more than 15 digits'
    const isLong = `abs(${x}) >= 1e${FLOATING_DIGITS - scale}`
    const result = places === 0 ? round(x) : round(decimal)
    return checked(result, refuseWhen(isLong, what, 'round it to fewer decimals'))
  })
  const results = [fraction, trimmedFraction].flatMap(each =>
    each ? roundedFraction(a, each, rounding, places) : [],
  )
  if (results.length === 0 || isVolatile) return fixed(estimate, scale)
  return fixed(`coalesce(${results.join(', ')}, ${estimate})`, scale)
}

/** A DECIMAL that is rounded to the same result as a long numeric. */
function decisiveDigits(long: Value, rounding: Rounding, places: number): Value {
  const text = longText(long)
  if (rounding === 'floor' || rounding === 'ceil')
    return shortened(`regexp_replace(${text}, '[.]0*[1-9].*', '.5')`, 1)
  if (rounding === 'round' && places >= 0) return shortened(text, places)
  const scale = Math.max(0, places)
  return shortened(`regexp_extract(${text}, '[^.]*[.]?[0-9]{0,${scale}}')`, scale)
}

/** DuckDB would round `6e-7` up at any earlier place. */
function parsed(text: Value, scale: number): Value {
  return fixed(
    reusing([text], x => `if(abs(${cast(x, 'float8')}) < 2e-${scale + 1}, '0', ${x})`),
    scale,
  )
}

/** NULL where the fraction exceeds 128 bits. */
function roundedFraction(a: Value, fraction: Fraction, rounding: Rounding, places: number): string {
  const digits =
    rounding === 'trunc'
      ? `sign(${doubleOf(a)}) * ${exact.roundedDigitsSql(exact.absoluteFraction(fraction), places, 'floor')}`
      : exact.roundedDigitsSql(fraction, places, rounding)
  return `${fixed(digits, 0)} * ${unitAt(places)}`
}

/** 0.01 for two places, and 100 for minus two. */
function unitAt(places: number): Value {
  return numericConstant(places > 0 ? `0.${'1'.padStart(places, '0')}` : '1'.padEnd(1 - places, '0'))
}

function decimalOperation(a: Value, operator: string, b: Value, scale: number): Value {
  const shape = { ...traitsOf(a, b), ...fixed('NULL', scale).shape }
  return new Value(`(${scale > NARROW_SCALE_MAX ? fixed(a, a.shape.scale) : a} ${operator} ${b})`, shape)
}

/** For a floating result. If the scale of an operand in a mirror's source is unknown, so is that of the result. */
export function paddingOf(...operands: Value[]): Partial<Shape> {
  return operands.some(({ shape }) => shape.isPadded) ? { isPadded: true, hasVaryingScale: true } : {}
}

function traitsOf(...operands: Value[]): Partial<Shape> {
  return {
    hasVaryingScale: operands.some(({ shape }) => shape.hasVaryingScale),
    isPadded: operands.some(({ shape }) => shape.isPadded),
    hasRoundingError: operands.some(isFloating),
  }
}
