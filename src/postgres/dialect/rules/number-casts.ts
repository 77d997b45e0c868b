import { DECIMAL_DIGITS_MAX } from '../../../rows/types/data-type.ts'
import { refuse } from '../refusal.ts'
import { checked, failWhen, refuseWhen } from '../values/checks.ts'
import {
  fixedText,
  floating,
  isFloating,
  numericConstant,
  rounded,
  significantDigits,
} from '../values/numerics.ts'
import { refuseOpaque } from '../values/source-types.ts'
import { cast, isCollated, constantOf, FLOATING, Value, type Operand } from '../values/value.ts'
import { reusing, withVariables } from '../values/variables.ts'
import { directRule, rule, type Call, type Rule } from './rule.ts'

/** Casts of numbers and booleans, among each other and from and to text. */

const INTEGER_DIGITS: Readonly<Record<string, number>> = { int2: 5, int4: 10, int8: 19 }
const INTEGER = String.raw`[+-]?\d+(_\d+)*`
const DECIMAL = String.raw`[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?`
const FLOAT = `${DECIMAL}|[+-]?(nan|inf|infinity)`
const TRUE = 't|tr|tru|true|y|ye|yes|on|1'
const FALSE = 'f|fa|fal|fals|false|n|no|of|off|0'

export const NUMBER_CASTS: readonly Rule[] = [
  directRule('int2 int4 int8', 'int', ({ type }, a) => {
    const isWider = INTEGER_DIGITS[type]! >= INTEGER_DIGITS[a.type]!
    return new Value(
      cast(a, type),
      type,
      isWider ? { constant: a.facts.constant, uncast: a.facts.uncast ?? a.sql } : {},
    )
  }),
  rule('int2 int4 int8', 'float', (_, a) => cast(cast(a, 'float8'), 'int8')),
  rule('int4', 'bool', (_, a) => a.sql),
  directRule('int2 int4 int8', 'numeric', (_, a) => rounded(a, 'round', 0).sql),
  directRule('float4 float8', 'int | numeric', ({ type }, a) => {
    // DuckDB's own cast of a decimal is not always the nearest float.
    const number = a.shape.isLong ? fixedText(a) : a.type === 'numeric' ? cast(a, 'text') : a
    return new Value(cast(number, type), type, { constant: type === 'float8' ? a.facts.constant : undefined })
  }),
  rule('float4 float8', 'float', ({ type }, a) => cast(a, type)),
  directRule('numeric', 'int', (_, a) => {
    const { constant, uncast = a.sql } = a.facts
    if (constant !== undefined) return numericConstant(constant)
    return new Value(`CAST(${a} AS DECIMAL(${INTEGER_DIGITS[a.type]!}, 0))`, 'numeric', { uncast })
  }),
  directRule('numeric', 'float', (_, a) => numericOfFloat(a)),
  directRule('numeric', 'numeric int4', withPrecision),
  rule('bool', 'int4', (_, a) => `(${a} <> 0)`),
  rule('text', 'bool', (_, a) => cast(a, 'text')),

  rule('::int2 ::int4 ::int8', 'text', ({ type }, text) => valid(text, INTEGER, type)),
  rule('::float4 ::float8', 'text', floatOfText),
  directRule('::numeric', 'text', (_, text) => numericOfText(text)),
  rule('::bool', 'text', (_, text) => matches(valid(text, `${TRUE}|${FALSE}`, 'boolean'), TRUE)),

  rule('output', 'int', (_, a) => cast(a, 'text')),
  rule('output', 'bool', (_, a) => `left(${cast(a, 'text')}, 1)`),
  rule('output', 'float8', (_, a) => floatText(a, 1e15)),
  rule('output', 'float4', (_, a) => withVariables([shortestDouble(a)], x => floatText(x, 1e6))),
  rule('output', 'numeric', (_, a) => numericText(a)),
]

/** For a text that is part of another, where more or fewer zeros would change the value. */
export function exactText({ call }: Pick<Call, 'call'>, value: Value): Value {
  if (value.shape.hasVaryingScale)
    refuse('the text of a numeric with a varying number of decimals', 'round it first, as in round(x, 2)')
  // The text would inherit the collation.
  if (isCollated(value)) refuseOpaque('this use of the type', value.type)
  return call('output', [value], 'text')
}

function matches(text: Operand, pattern: string): string {
  return String.raw`regexp_full_match(${text}, '(?i)\s*(${pattern})\s*')`
}

/** DuckDB accepts more, such as a fraction for an integer. */
function valid(text: Operand, pattern: string, type: string): string {
  return checked(
    text,
    failWhen(`NOT ${matches(text, pattern)}`, 'invalidText', `invalid input syntax for type ${type}`, text),
  )
}

function floatOfText({ type }: Call, text: Value): string {
  const overflows = `isinf(${cast(valid(text, FLOAT, type), type)}) AND ${matches(text, DECIMAL)}`
  return checked(cast(text, type), failWhen(overflows, 'outOfRange', `out of range for type ${type}`, text))
}

function numericOfText(text: Value): Value {
  const digits = reusing([text], each => valid(each, DECIMAL, 'numeric'))
  const number = reusing([text], each => {
    const double = cast(valid(each, DECIMAL, 'numeric'), 'float8')
    const isLong = `length(trim(regexp_replace(${each}, '[eE].*|[^0-9]', '', 'g'), '0')) > 15 OR isinf(${double})`
    return checked(
      cast(each, 'float8'),
      refuseWhen(
        isLong,
        'a cast of more than 15 digits to numeric',
        'give it a scale, as in numeric(38, 10)',
      ),
    )
  })
  return floating(number, { hasVaryingScale: true }, { digits })
}

/** PostgreSQL keeps the digits that the float is sure to have. */
function numericOfFloat(float: Value): Value {
  const digits = reusing([float], a =>
    checked(
      `printf('%.${a.type === 'float4' ? 6 : 15}g', ${a} + 0)`,
      refuseWhen(`NOT isfinite(${a})`, 'a numeric that is NaN or infinite'),
    ),
  )
  return new Value(cast(digits, 'float8'), { type: 'numeric', scale: FLOATING }, { digits })
}

/** After an offset of 4, the modifier has the precision in its upper half, and the scale in 11 signed bits. */
function withPrecision(_: Call, a: Value, modifier: Value): Value {
  const bits = Number(constantOf(modifier, 'a precision')) - 4
  const precision = bits >> 16
  const scale = bits & 0x7ff
  if (scale > precision) refuse('a scale that is negative or above the precision')
  const { sql, shape } = rounded(a, 'round', scale)
  return new Value(`CAST(${sql} AS DECIMAL(${Math.min(precision, DECIMAL_DIGITS_MAX)}, ${scale}))`, shape)
}

/** The number with the fewest digits that reads back as this `float4`. DuckDB sometimes prints more. */
function shortestDouble(a: Value): Value {
  const text = (digits: number): string => `printf('%.${digits}g', ${a})`
  const tries = [6, 7, 8].map(digits => `WHEN TRY_CAST(${text(digits)} AS FLOAT) = ${a} THEN ${text(digits)}`)
  return new Value(cast(checked(text(9), ...tries), 'float8'), 'float8')
}

/** DuckDB has the same digits, but writes `1.0`, and uses an exponent only from 1e16 on. */
function floatText(a: Value, plainBelow: number): string {
  const text = cast(a, 'text')
  const mantissa = String.raw`rtrim(rtrim(regexp_replace(replace(${text}, '.', ''), '\d', '\0.'), '0'), '.')`
  const exponent = `printf('e+%02d', strpos(ltrim(${text}, '-'), '.') - 2)`
  return checked(
    `${mantissa} || ${exponent}`,
    `WHEN abs(${a}) < ${plainBelow} THEN regexp_replace(${text}, '[.]0$', '')`,
    `WHEN isnan(${a}) THEN 'NaN'`,
    `WHEN isinf(${a}) THEN if(${a} > 0, 'Infinity', '-Infinity')`,
    `WHEN contains(${text}, 'e') THEN ${text}`,
  )
}

function numericText(a: Value): string {
  if (isFloating(a)) return floatingText(a)
  return a.shape.isPadded ? `rtrim(rtrim(${fixedText(a)}, '0'), '.')` : fixedText(a)
}

/** A numeric never has an exponent. */
function floatingText(a: Value): string {
  const text = significantDigits(a)
  const digits = `regexp_replace(${text}, 'e.*|[-.]', '', 'g')`
  const exponent = `CAST(split_part(${text}, 'e', 2) AS INTEGER)`
  const plain = `if(abs(${a}) < 1, '0.' || repeat('0', -1 - ${exponent}) || ${digits}, rpad(${digits}, ${exponent} + 1, '0'))`
  return `if(contains(${text}, 'e'), if(${a} < 0, '-', '') || ${plain}, ${text})`
}
