import { refuse } from '../../refusal.ts'
import { unlessNull } from '../../values/checks.ts'
import { arrayOf, commonShape, withShape } from '../../values/common-shape.ts'
import { filtered, transformed } from '../../values/lists.ts'
import { arrayShape, cast, isArray, itemShape, Value } from '../../values/value.ts'
import { checkKey, COMPARISON_OPERATORS } from '../comparisons.ts'
import { aggregateRule, directRule, lambdaRule, rule, type Call, type Print, type Rule } from '../rule.ts'
import { arrayText, arrayToString, recordText, stringToArray } from './array-text.ts'

/** Arrays have one dimension, and their first index is 1. */
export const ARRAYS: readonly Rule[] = [
  directRule('output', 'array', arrayText),
  rule('output', 'record', recordText),
  directRule('array_to_string', 'array text', arrayToString),
  lambdaRule('array_to_string', 'array text text', arrayToString),
  rule('string_to_array string_to_table', 'text text', split),
  lambdaRule('string_to_array string_to_table', 'text text text', split),

  // Rows
  aggregateRule('array_agg', 'any', ({ apply }, a) => new Value(apply('list', a), arrayShape(a.shape))),
  directRule('unnest', 'array', (_, a) => a),
  rule(
    'generate_subscripts',
    'array int4',
    (_, a, dimension) => new Value(ofDimension(a, dimension, indexes(a)), '_int4'),
  ),

  // Parts. DuckDB would count a negative index from the end.
  rule(
    '[]',
    'array int4',
    (_, a, at) => new Value(`list_extract(${a}, ${atLeast(0, at)})`, itemShape(a.shape)),
  ),
  rule(
    '[:]',
    'array int4 int4',
    (_, a, from, to) => new Value(`list_slice(${a}, ${atLeast(1, from)}, ${atLeast(0, to)})`, a.shape),
  ),

  // Sizes
  rule('cardinality', 'array', (_, a) => `len(${a})`),
  rule('array_length array_upper', 'array int4', (_, a, dimension) => ofDimension(a, dimension, `len(${a})`)),
  rule('array_lower', 'array int4', (_, a, dimension) => ofDimension(a, dimension, '1')),
  rule('array_ndims', 'array', (_, a) => `CASE WHEN len(${a}) > 0 THEN 1 END`),

  // Comparisons and searches
  rule(COMPARISON_OPERATORS.join(' '), 'array array', comparing(compared)),
  rule(
    '@>',
    'array array',
    comparing((_, a, b) => contains(a, b)),
  ),
  rule(
    '<@',
    'array array',
    comparing((_, a, b) => contains(b, a)),
  ),
  rule(
    '&&',
    'array array',
    comparing((_, a, b) => `list_has_any(${a}, ${b})`),
  ),
  rule(
    'array_position',
    'array any',
    comparing((_, a, item) => `list_position(${a}, ${item})`),
  ),
  lambdaRule('array_positions', 'array any', comparing(positions)),

  // Changes
  rule('|| array_cat', 'array array', concatenated),
  rule('|| array_append', 'array any', concatenated),
  rule('|| array_prepend', 'any array', concatenated),
  lambdaRule('array_remove', 'array any', comparing(removed)),
  lambdaRule('array_replace', 'array any any', comparing(replaced)),
]

function split(_: Call, text: Value, separator: Value, forNull?: Value): Value {
  return new Value(stringToArray(text, separator, forNull), '_text')
}

function indexes(array: Value): string {
  return cast(`generate_series(1, len(${array}))`, '_int4')
}

/** An empty array has no dimensions. */
function ofDimension(array: Value, dimension: Value, result: string): string {
  return `CASE WHEN ${dimension} = 1 AND len(${array}) > 0 THEN ${result} END`
}

function atLeast(least: number, index: Value): string {
  return Number(index.facts.constant) >= least ? index.sql : `if(${index} < ${least}, ${least}, ${index})`
}

/** @param values Arrays and items of one type. */
function withOneScale(values: readonly Value[]): Value[] {
  const shape = commonShape(
    values.map(each => (isArray(each) ? new Value(each.sql, itemShape(each.shape), each.facts) : each)),
  )
  return values.map(each => withShape(each, isArray(each) ? arrayShape(shape) : shape))
}

/** For a rule that lets DuckDB compare items. */
function comparing(print: Print): Print {
  return (call, ...args) => {
    for (const { shape } of args) {
      checkKey(shape, 'comparing')
      // DuckDB's searches tell one day from 24 hours.
      if (shape.type === '_interval') refuse(`${call.name} of an array of intervals`)
      if (shape.hasRoundingError)
        refuse(`${call.name} after arithmetic on a quotient`, 'round the number first')
    }
    return print(call, ...withOneScale(args))
  }
}

/** DuckDB would merge two bounds into a BETWEEN, which it lacks for lists. It does not look into `coalesce`. */
function compared({ name }: Call, a: Value, b: Value): string {
  return name === '=' || name === '<>' ? `(${a} ${name} ${b})` : `coalesce(${a} ${name} ${b}, NULL)`
}

/** No array contains NULL. */
function contains(whole: Value, part: Value): string {
  return unlessNull([whole], `list_has_all(${whole}, ${part}) AND list_count(${part}) = len(${part})`)
}

function positions(_: Call, array: Value, item: Value): string {
  return filtered(indexes(array), at => `list_extract(${array}, ${at}) IS NOT DISTINCT FROM ${item}`)
}

/** NULL counts as empty, unless both are. */
function concatenated(_: Call, ...args: Value[]): Value {
  const [a, b] = withOneScale(args).map(each => (isArray(each) ? each : arrayOf([each], `_${each.type}`)))
  const both = `list_concat(${a!}, ${b!})`
  return new Value(args.every(isArray) ? unlessNull([`coalesce(${a!}, ${b!})`], both) : both, a!.shape)
}

function removed(_: Call, array: Value, item: Value): Value {
  return new Value(
    filtered(array, each => `${each} IS DISTINCT FROM ${item}`),
    array.shape,
  )
}

function replaced(_: Call, array: Value, from: Value, to: Value): Value {
  return new Value(
    transformed(array, each => `if(${each} IS DISTINCT FROM ${from}, ${each}, ${to})`),
    array.shape,
  )
}
