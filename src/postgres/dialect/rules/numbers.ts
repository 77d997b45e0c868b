import { refuse } from '../refusal.ts'
import { checked, failWhen, refuseWhen, unlessNull } from '../values/checks.ts'
import { commonShape } from '../values/common-shape.ts'
import {
  absolute,
  added,
  divided,
  division,
  doubleOf,
  fixed,
  floating,
  isFloating,
  multiplied,
  negated,
  paddingOf,
  remainder,
  rounded,
} from '../values/numerics.ts'
import { arrayShape, cast, constantOf, Value, type Operand, type Shape } from '../values/value.ts'
import { isCopyable, mapItems, reusing } from '../values/variables.ts'
import { constantValue } from '../values/constants.ts'
import { logarithm, withinDomain } from './domains.ts'
import { directRule, infix, lambdaRule, renamed, rule, type Call, type Rule } from './rule.ts'

const ONE = constantValue('numeric', '1')

export const NUMBERS: readonly Rule[] = [
  // Integers
  rule(
    '+ - *',
    'int int',
    ({ name, type }, a, b) => new Value(`(${widened(a, type)} ${name} ${widened(b, type)})`, type),
  ),
  directRule('/', 'int int', ({ type }, a, b) => division(widened(a, type), '//', widened(b, type))),
  directRule('% mod', 'int int', (_, a, b) => division(widened(a, 'int8'), '%', b)),
  rule('& |', 'int int', infix),
  rule('#', 'int int', renamed('xor')),
  rule('~', 'int', (_, a) => `(~ ${a})`),
  rule(
    '>>',
    'int int4',
    ({ type }, a, bits) => `${cast(a, 'int8')} >> (${bits} & ${type === 'int8' ? 63 : 31})`,
  ),
  rule('gcd lcm', 'int int'),
  rule('generate_series', 'int int | int int int', ({ type }, from, to, step = ONE) => {
    const series = `generate_series(${from}, ${to}, ${cast(step, 'int8')})`
    return new Value(cast(checkedStep(series, from, to, step), `_${type}`), `_${type}`)
  }),

  // Integers and floats
  directRule('+', 'number', (_, a) => a),
  rule('-', 'int | float', (_, a) => `(- ${a})`),
  rule('abs @', 'int | float', renamed('abs')),
  directRule('+ - * /', 'float float', floatOperation),
  rule('floor ceil ceiling trunc cbrt atan sinh cosh tanh degrees radians', 'float8'),
  directRule('sin cos tan asin acos sqrt ln log log10', 'float8', ({ name }, a) => withinDomain(name, a)),
  directRule('cot', 'float8', (_, a) => `(1 / ${withinDomain('tan', a)})`),
  rule('atan2', 'float8 float8'),
  rule('sign', 'float8', (_, a) => cast(`sign(${a})`, 'float8')),
  rule('round', 'float8', (_, a) => `if(abs(${a} - trunc(${a})) = 0.5, 2 * round(${a} / 2), round(${a}))`),
  rule('exp', 'float8', (_, a) => withinRange(`exp(${a})`, `isfinite(${a})`)),
  rule('power pow ^', 'float8 float8', (_, a, b) => power(a, b)),
  rule('pi', ''),
  rule('random', '', () => new Value('random()', 'float8', { isVolatile: true })),

  // Numerics
  directRule('+', 'numeric numeric', (_, a, b) => added(a, '+', b)),
  directRule('-', 'numeric numeric', (_, a, b) => added(a, '-', b)),
  directRule('-', 'numeric', (_, a) => negated(a)),
  directRule('*', 'numeric numeric', (_, a, b) => multiplied(a, b)),
  directRule('/', 'numeric numeric', (_, a, b) => divided(a, b)),
  rule('% mod', 'numeric numeric', (_, a, b) => remainder(a, b)),
  rule('div', 'numeric numeric', (_, a, b) =>
    rounded(divided(added(a, '-', remainder(a, b)), b), 'round', 0),
  ),
  directRule('abs @', 'numeric', (_, a) => absolute(a)),
  rule('sign', 'numeric', (_, a) => fixed(`sign(${a.shape.isLong ? doubleOf(a) : a})`, 0)),
  directRule('floor', 'numeric', (_, a) => rounded(a, 'floor', 0)),
  directRule('ceil ceiling', 'numeric', (_, a) => rounded(a, 'ceil', 0)),
  directRule('round', 'numeric | numeric int4', (_, a, places) => rounded(a, 'round', placesOf(places))),
  directRule('trunc', 'numeric | numeric int4', (_, a, places) => rounded(a, 'trunc', placesOf(places))),
  rule('sqrt ln log log10', 'numeric', ({ name }, a) =>
    floating(withinDomain(name, doubleOf(a)), paddingOf(a)),
  ),
  rule('log', 'numeric numeric', (_, base, a) =>
    floating(logarithm(doubleOf(base), doubleOf(a)), paddingOf(base, a)),
  ),
  rule('exp', 'numeric', (_, a) => shortPower(`exp(${doubleOf(a)})`, paddingOf(a))),
  rule('power pow ^', 'numeric numeric', (_, a, b) =>
    shortPower(power(doubleOf(a), doubleOf(b)), paddingOf(a, b)),
  ),
  rule('width_bucket', 'float8 float8 float8 int4 | numeric numeric numeric int4', widthBucket),
  lambdaRule('generate_series', 'numeric numeric | numeric numeric numeric', numericSeries),
]

function widened(number: Value, type: string): Value {
  return number.type === type ? number : new Value(cast(number, type), type, { ...number.facts })
}

function placesOf(places: Value | undefined): number {
  return places === undefined ? 0 : Number(constantOf(places, 'a number of decimals'))
}

/** Only an infinite result has its operands checked, so a calculation is not repeated at each of its steps. */
function floatOperation({ name, type }: Call, a: Value, b: Value): Value {
  const unchecked = (each: Value): Value => new Value(each.facts.unrounded ?? each.sql, each.type, each.facts)
  const compute = (x: Value, y: Value): string =>
    name === '/' ? division(unchecked(x), name, unchecked(y)) : `(${unchecked(x)} ${name} ${unchecked(y)})`
  const finite = (x: Value, y: Value): string => {
    const overflow = failWhen(
      `isfinite(${x}) AND isfinite(${y})`,
      'outOfRange',
      'value out of range: overflow',
    )
    return checked(compute(x, y), `WHEN isinf(${compute(x, y)}) THEN ${checked(compute(x, y), overflow)}`)
  }
  const isShort = [a, b].every(each => isCopyable(unchecked(each)))
  return new Value(isShort ? finite(a, b) : reusing([unchecked(a), unchecked(b)], finite), type, {
    unrounded: compute(a, b),
  })
}

/** @param isOrdinary Whether the arguments rule out an infinite result and zero. */
function withinRange(result: string, isOrdinary: string): string {
  return checked(
    result,
    failWhen(`(isinf(${result}) OR ${result} = 0) AND ${isOrdinary}`, 'outOfRange', 'value out of range'),
  )
}

function power(a: Operand, b: Operand): string {
  return checked(
    withinRange(`pow(${a}, ${b})`, `isfinite(${a}) AND isfinite(${b}) AND ${a} <> 0`),
    failWhen(
      `${a} = 0 AND ${b} < 0 OR ${a} < 0 AND ${b} <> floor(${b})`,
      'invalidPower',
      'the power is not a real number',
    ),
  )
}

function shortPower(result: string, traits: Partial<Shape>): Value {
  const what = 'a numeric power of more than 15 digits'
  return floating(
    reusing([new Value(result, 'float8')], x =>
      checked(x, refuseWhen(`abs(${x}) >= 1e15`, what, 'cast its base to float8')),
    ),
    traits,
  )
}

function widthBucket({ call }: Call, a: Value, low: Value, high: Value, count: Value): string {
  const is = (x: Value, operator: string, y: Value): string =>
    x.shape.isLong || y.shape.isLong ? call(operator, [x, y], 'bool').sql : `${x} ${operator} ${y}`
  const bucket =
    a.type === 'numeric'
      ? rounded(divided(multiplied(added(a, '-', low), fixed(count, 0)), added(high, '-', low)), 'floor', 0)
      : `least(floor(${count} * ((${a} - ${low}) / (${high} - ${low}))), ${count} - 1)`
  const isInvalid = `${count} <= 0 OR ${is(low, '=', high)} OR NOT isfinite(${doubleOf(high)} - ${doubleOf(low)})`
  return unlessNull(
    [a, low, high, count],
    checked(
      `${bucket} + 1`,
      failWhen(
        isInvalid,
        'invalidValue',
        'width_bucket needs a positive count, and two different finite bounds',
      ),
      `WHEN if(${is(low, '<', high)}, ${is(a, '<', low)}, ${is(a, '>', low)}) THEN 0`,
      `WHEN if(${is(low, '<', high)}, ${is(a, '>=', high)}, ${is(a, '<=', high)}) THEN ${count} + 1`,
    ),
  )
}

function checkedStep(series: string, from: Value, to: Value, step: Value): string {
  if (Number(step.facts.constant ?? 0) !== 0) return series
  return unlessNull(
    [from, to],
    checked(series, failWhen(`${step} = 0`, 'invalidValue', 'step size cannot equal zero')),
  )
}

function numericSeries(_: Call, from: Value, to: Value, step = ONE): Value {
  if (isFloating(from) || isFloating(step))
    refuse('a series of numerics without a fixed scale', 'round its start and step')
  const last = rounded(divided(added(to, '-', from), step), 'floor', 0)
  const indexes = new Value(checkedStep(`generate_series(0, ${cast(last, 'int8')})`, from, to, step), '_int8')
  const { sql, shape } = mapItems(indexes, index => added(from, '+', multiplied(fixed(index, 0), step)))
  return new Value(sql, arrayShape({ ...commonShape([from, step]), isLong: shape.isLong }))
}
