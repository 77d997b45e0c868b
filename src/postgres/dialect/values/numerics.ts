import { DECIMAL_DIGITS_MAX } from '../../../rows/types/data-type.ts'
import { exact, type Fraction } from '../../../sql/serving.ts'
import { refuse } from '../refusal.ts'
import { checked, failWhen, refuseWhen } from './checks.ts'
import { cast, FLOATING, Value, type Facts, type Operand, type Shape } from './value.ts'
import { reusing } from './variables.ts'

/**
 * The arithmetic of `numeric`. Sums and products are DECIMALs. A quotient is a DOUBLE with 15 digits, and also an exact
 * fraction, from which it is rounded.
 */

export type Rounding = 'round' | 'trunc' | 'floor' | 'ceil'

/** DuckDB computes narrow decimals in 18 digits, which is much faster. More decimals than this leave too few whole digits. */
const NARROW_SCALE_MAX = 6
/** It leaves room for the product of two such quotients. */
const SHIFTED_SCALE_MAX = 9
/** The SQL of a fraction can double with each step. A longer one is dropped. */
const FRACTION_CHARS_MAX = 8_000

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
  return new Value(cast(number, shape), shape)
}

/** Makes a numeric of a DOUBLE, without its binary noise. */
export function floating(unrounded: string, traits: Partial<Shape> = {}, facts: Facts = {}): Value {
  const shape = { ...traits, type: 'numeric', scale: FLOATING }
  return new Value(`CAST(${significantDigits(unrounded)} AS DOUBLE)`, shape, { ...facts, unrounded })
}

/** Adding zero removes the sign of −0. */
export function significantDigits(double: Operand): string {
  return `printf('%.15g', ${double} + 0)`
}

export function doubleOf(number: Value): Value {
  const { unrounded, constant, isVolatile = false } = number.facts
  return new Value(unrounded ?? cast(number, 'float8'), 'float8', { constant, isVolatile })
}

export function negated(a: Value): Value {
  if (!isFloating(a)) return new Value(`(- ${a})`, a.shape)
  return floating(`(- ${doubleOf(a)})`, a.shape, { fraction: combined([a], exact.negateFraction) })
}

export function added(a: Value, sign: '+' | '-', b: Value): Value {
  const scale = Math.max(a.shape.scale, b.shape.scale)
  if (scale !== FLOATING) return decimalOperation(a, sign, b, scale)
  // A small difference of large numbers has fewer than 15 valid digits.
  const sum = reusing([doubleOf(a), doubleOf(b)], (x, y) => {
    const places = `14 - CAST(floor(log10(greatest(abs(${x}), abs(${y}), 1e-290))) AS INTEGER)`
    return `round(${x} ${sign} ${y}, ${places})`
  })
  const fraction = combined([a, b], (x, y) =>
    exact.addFractions(x, sign === '+' ? y : exact.negateFraction(y)),
  )
  return floating(sum, traitsOf(a, b), { fraction })
}

export function multiplied(a: Value, b: Value): Value {
  const scale = a.shape.scale + b.shape.scale
  if (scale !== FLOATING) return decimalOperation(a, '*', b, scale)
  return floating(`(${doubleOf(a)} * ${doubleOf(b)})`, traitsOf(a, b), {
    fraction: combined([a, b], exact.multiplyFractions),
  })
}

export function divided(a: Value, b: Value): Value {
  // A change of units, as from microseconds to seconds, only moves the point.
  const places = /^1(0+)(?:\.0+)?$/.exec(b.facts.constant ?? '')?.[1]?.length ?? Infinity
  if (a.shape.scale + places <= SHIFTED_SCALE_MAX) return multiplied(fixed(a, a.shape.scale), unitAt(places))
  const { hasRoundingError } = traitsOf(a, b)
  return floating(
    division(doubleOf(a), '/', doubleOf(b)),
    { hasRoundingError },
    { fraction: combined([a, b], exact.divideFractions) },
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
  const { digits, fraction, isVolatile = false } = a.facts
  if (!isFloating(a)) return round(fixed(a, a.shape.scale))
  if (digits !== undefined && rounding === 'round' && places >= 0)
    return parsed(new Value(digits, 'text', { isVolatile }), scale)
  const estimate = reusing([a], x => {
    // At most 15 digits precede the last place, so this scale leaves room for them.
    const decimal = fixed(significantDigits(x), Math.min(scale + 22, DECIMAL_DIGITS_MAX - 1))
    const what = 'rounding a numeric without a fixed scale to more than 15 digits'
    const isLong = `abs(${x}) >= 1e${15 - scale}`
    const result = places === 0 ? round(x) : round(decimal)
    return checked(result, refuseWhen(isLong, what, 'round it to fewer decimals'))
  })
  if (fraction === undefined || isVolatile) return fixed(estimate, scale)
  return fixed(`coalesce(${roundedFraction(a, fraction, rounding, places)}, ${estimate})`, scale)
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

/** The exact value of a calculation, if all its operands have one. */
export function combined(
  operands: readonly Value[],
  combine: (...fractions: Fraction[]) => Fraction,
): Fraction | undefined {
  const fractions = operands.flatMap(each => fractionOf(each) ?? [])
  const result = fractions.length === operands.length ? combine(...fractions) : undefined
  return result && exact.sizeOfFraction(result) <= FRACTION_CHARS_MAX ? result : undefined
}

function fractionOf(number: Value): Fraction | undefined {
  const { fraction, constant } = number.facts
  const { scale } = number.shape
  if (constant !== undefined) return exact.constantFraction(constant)
  if (scale === FLOATING || fraction !== undefined) return fraction
  const digits = scale === 0 ? number.sql : `replace(${cast(fixed(number, scale), 'text')}, '.', '')`
  return exact.fractionOfSql(`CAST(${digits} AS HUGEINT)`, scale)
}

function decimalOperation(a: Value, operator: string, b: Value, scale: number): Value {
  const shape = { ...traitsOf(a, b), ...fixed('NULL', scale).shape }
  return new Value(`(${scale > NARROW_SCALE_MAX ? fixed(a, a.shape.scale) : a} ${operator} ${b})`, shape)
}

function traitsOf(...operands: Value[]): Partial<Shape> {
  return {
    hasVaryingScale: operands.some(({ shape }) => shape.hasVaryingScale),
    hasRoundingError: operands.some(isFloating),
  }
}
