import { refuse } from '../../refusal.ts'
import { checked, failWhen, refuseWhen, unlessNull } from '../../values/checks.ts'
import { constantValue } from '../../values/constants.ts'
import { cast, constantOf, structOf, Value, type Operand } from '../../values/value.ts'
import { lambda, reusing } from '../../values/variables.ts'
import { exactText } from '../number-casts.ts'
import { isOf, type Call } from '../rule.ts'
import { namedClass } from './character-sets.ts'

/** The string functions that DuckDB lacks, or defines otherwise for some arguments. */

const NAME_BYTES_MAX = 63
const TEXT_BYTES_MAX = 2 ** 30 - 5
/** PostgreSQL reserves four bytes for each character. */
const PADDED_CHARS_MAX = TEXT_BYTES_MAX >> 2
const CODE_POINT_MAX = 0x10ffff
const SURROGATES = { first: 0xd800, last: 0xdfff }
const SPACE = constantValue('text', ' ')

/** NaN unless it is a constant, so that no comparison holds. */
function known(number: Value): number {
  return Number(number.facts.constant)
}

export function unpadded(a: Value): Operand {
  return a.type === 'bpchar' ? `rtrim(${a}, ' ')` : a
}

/** `min` and `max` ignore the padding, but return it. */
export function paddedExtreme({ name, apply }: Call, a: Value): Value {
  const keyed = reusing([a], x => unlessNull([x], structOf([unpadded(x), x])))
  return new Value(`struct_extract(${apply(name, keyed)}, 'c2')`, a.shape)
}

export function converted({ type }: Call, a: Value): Operand {
  const text = String(unpadded(a))
  if (type !== 'name') return text
  return checked(
    text,
    refuseWhen(
      `strlen(${text}) > ${NAME_BYTES_MAX}`,
      `a name of more than ${NAME_BYTES_MAX} bytes`,
      'cast it to text',
    ),
  )
}

/** A type's modifier counts a header of four bytes. */
export function declaredLength(modifier: Value): number {
  const length = Number(constantOf(modifier, 'a length')) - 4
  return length > 0 ? length : refuse('a length below 1')
}

/** Constants are joined here, because patterns are often built from parameters. */
export function concatenated(call: Call, ...pair: Value[]): Operand {
  if (pair.every(each => isOf('text', each) && each.facts.constant !== undefined))
    return constantValue('text', pair.map(({ facts }) => facts.constant).join(''))
  return `(${pair.map(each => (each.type === 'bool' ? cast(each, 'text') : exactText(call, each))).join(' || ')})`
}

export function inCase(name: 'lower' | 'upper', a: Value): Value {
  const { constant } = a.facts
  if (constant !== undefined && /^\p{ASCII}*$/u.test(constant))
    return constantValue('text', name === 'lower' ? constant.toLowerCase() : constant.toUpperCase())
  return new Value(name === 'lower' ? `lower(${a})` : upper(a), 'text')
}

/** PostgreSQL keeps ß, for which DuckDB has a capital. */
function upper(a: Operand): string {
  const parts = `list_transform(string_split(${a}, 'ß'), ${lambda(part => `upper(${part})`)})`
  return `CASE WHEN contains(${a}, 'ß') THEN ${joined(parts, 'ß')} ELSE upper(${a}) END`
}

export function capitalized(a: Value): string {
  const word = namedClass('alnum')
  const capitalize = lambda(
    each => `if(starts_with(${each}, 'ß'), 'ß', upper(left(${each}, 1))) || lower(substring(${each}, 2))`,
  )
  return joined(`list_transform(regexp_extract_all(${a}, '(?s)[${word}]*.?'), ${capitalize})`)
}

function joined(list: string, separator = ''): string {
  return `list_aggregate(${list}, 'string_agg', '${separator}')`
}

/** DuckDB's own function keeps combining marks after their letters. */
export function reversed(a: Value): string {
  return `if(${a} = '', '', ${joined(`list_reverse(string_split(${a}, ''))`)})`
}

export function padded({ name }: Call, a: Value, length: Value, fill = SPACE): string {
  const result = `${name}(${a}, ${length}, ${fill})`
  if (known(length) <= PADDED_CHARS_MAX && fill.facts.constant) return result
  return unlessNull(
    [a, length, fill],
    checked(
      result,
      `WHEN ${fill} = '' THEN left(${a}, greatest(${length}, 0))`,
      failIfLong(`${length} > ${PADDED_CHARS_MAX}`),
    ),
  )
}

export function repeated(_: Call, a: Value, count: Value): string {
  return checked(`repeat(${a}, ${count})`, failIfLong(`strlen(${a}) * ${count} > ${TEXT_BYTES_MAX}`))
}

function failIfLong(test: string): string {
  return failWhen(test, 'limitExceeded', 'requested length too large')
}

function failIfNegative(length: Operand): string {
  return failWhen(`${length} < 0`, 'invalidSubstring', 'negative substring length not allowed')
}

/** A start below 1 lies before the text, where DuckDB would count from its end. */
export function substring(a: Value, from: Value, count?: Value): string {
  const start = known(from) >= 1 ? from : `if(${from} < 1, 1, ${from})`
  if (count === undefined) return `substring(${a}, ${start})`
  if (known(from) >= 1 && known(count) >= 0) return `substring(${a}, ${from}, ${count})`
  const length = `greatest(${cast(count, 'int8')} + least(${from}, 1) - 1, 0)`
  return unlessNull([a, from, count], checked(`substring(${a}, ${start}, ${length})`, failIfNegative(count)))
}

export function overlaid(
  _: Call,
  a: Value,
  insert: Value,
  from: Value,
  count = new Value(cast(`length(${insert})`, 'int4'), 'int4'),
): string {
  const kept = `${cast(from, 'int8')} - 1`
  const rest = substring(a, new Value(`(${from} + ${count})`, 'int4'))
  return unlessNull(
    [a, insert, count],
    checked(`left(${a}, ${kept}) || ${insert} || ${rest}`, failIfNegative(kept)),
  )
}

export function splitPart(_: Call, a: Value, separator: Value, position: Value): string {
  const part = `split_part(${a}, ${separator}, ${position})`
  if (separator.facts.constant && Math.abs(known(position)) > 0) return part
  return unlessNull(
    [a, separator, position],
    checked(
      part,
      failWhen(`${position} = 0`, 'invalidValue', 'field position must not be zero'),
      `WHEN ${separator} = '' THEN if(${position} IN (1, -1), ${a}, '')`,
    ),
  )
}

export function character(code: Value): Operand {
  if (known(code) > 0 && known(code) < SURROGATES.first)
    return constantValue('text', String.fromCodePoint(known(code)))
  const isInvalid = `${code} NOT BETWEEN 1 AND ${CODE_POINT_MAX} OR ${code} BETWEEN ${SURROGATES.first} AND ${SURROGATES.last}`
  return checked(
    `chr(${code})`,
    failWhen(isInvalid, 'limitExceeded', 'requested character not valid for encoding'),
  )
}
