import { literal } from '../../../../sql/duckdb/sql-text.ts'
import { failure } from '../../../errors.ts'
import { checked, failWhen, unlessNull } from '../../values/checks.ts'
import { constantValue } from '../../values/constants.ts'
import { enclosed, joined, letting, transformed } from '../../values/lists.ts'
import { refuseOpaque } from '../../values/source-types.ts'
import {
  cast,
  fieldsOf,
  isArray,
  itemShape,
  recordOf,
  isCollated,
  STAND_IN_PREFIX,
  Value,
  type Operand,
  type Shape,
} from '../../values/value.ts'
import { reusing } from '../../values/variables.ts'
import { exactText } from '../number-casts.ts'
import { isOf, type Call, type Print } from '../rule.ts'
import { jsonbOf, plainNumber, sortedObject } from './normal-form.ts'
import { quoted } from './syntax.ts'

/** Makes `json` or `jsonb`, as the call's type says. Each of PostgreSQL's functions for `json` has its own spacing. */

type Pair = readonly [key: Value, value: Value]

/** Marks JSON whose numbers may have other trailing zeros than in PostgreSQL. It can be selected, but gives no text. */
export function building(print: Print): Print {
  const varies = ({ hasVaryingScale, fields = [] }: Shape): boolean =>
    hasVaryingScale === true || fields.some(({ shape }) => varies(shape))
  return (call, ...args) =>
    new Value(String(print(call, ...args)), {
      type: call.type,
      scale: 0,
      hasVaryingScale: args.some(({ shape }) => varies(shape)),
    })
}

/** NULL for NULL. */
export function toJson(call: Call, value: Value): Operand {
  const isBinary = call.type === 'jsonb'
  if (value.facts.isNull) return cast('NULL', 'text')
  if (value.type === 'json' && isBinary) return jsonbOf(value)
  if (isJson(value)) return value
  if (isArray(value))
    return enclosed('[', elements(call, value, itemShape(value.shape)), isBinary ? ', ' : ',', ']')
  if (value.type !== 'record') return scalarJson(call, value)
  return value.facts.items
    ? recordJson(call, value)
    : reusing([value], each => unlessNull([each], recordJson(call, each)))
}

function isJson({ type }: Value): boolean {
  return type === 'json' || type === 'jsonb'
}

function isComposite(value: Value): boolean {
  return isArray(value) || value.type === 'record'
}

function element(call: Call, value: Value): string {
  return `coalesce(${toJson(call, value)}, 'null')`
}

function elements(call: Call, list: Operand, shape: Shape): string {
  return transformed(list, item => element(call, new Value(item, shape)))
}

function constantText(value: Value): string | undefined {
  return isOf('text', value) ? value.facts.constant : undefined
}

function scalarJson({ call, type }: Call, value: Value): Operand {
  const constant = constantText(value)
  if (constant !== undefined) return literal(JSON.stringify(constant))
  if (value.type === 'bool') return cast(value, 'text')
  // A composite or an `hstore` would become an object.
  if (
    value.type.startsWith(STAND_IN_PREFIX) &&
    value.type !== `${STAND_IN_PREFIX}citext` &&
    !isCollated(value)
  )
    refuseOpaque('JSON of the type', value.type)
  const text = call('output', [value], 'text')
  if (isOf('float', value))
    return letting(
      text,
      each =>
        `if(regexp_matches(${each}, '[NI]'), '"' || ${each} || '"', ${type === 'jsonb' ? plainNumber(each) : each})`,
    )
  if (isOf('number', value)) return text
  if (!isOf('stamp', value)) return reusing([text], quoted)
  return String.raw`('"' || regexp_replace(regexp_replace(${text}, ' ', 'T'), '([+-]\d\d)( BC)?$', '\1:00\2') || '"')`
}

function recordJson(call: Call, record: Value): string {
  const pairs = fieldsOf(record).map((field, at): Pair => [
    constantValue('text', record.shape.fields![at]!.name),
    field,
  ])
  return objectOf(call, pairs, ':', ',')
}

function keyJson(call: Call, key: Value): Operand {
  if (isComposite(key) || isJson(key))
    throw failure('invalidValue', 'key value must be scalar, not array, composite, or json')
  if (constantText(key) !== undefined) return scalarJson(call, key)
  const bare = isOf('number', key) ? exactText(call, key) : key.type === 'bool' && cast(key, 'text')
  return letting(bare ? `'"' || ${bare} || '"'` : scalarJson(call, key), each =>
    checked(each, failWhen(`${each} IS NULL`, 'invalidValue', 'null value not allowed for object key')),
  )
}

function member(call: Call, [key, value]: Pair, colon: string): string {
  return `concat(${keyJson(call, key)}, '${call.type === 'jsonb' ? ': ' : colon}', ${element(call, value)})`
}

function listed([open, close]: '[]' | '{}', texts: readonly string[], comma: string): string {
  return texts.length === 0
    ? `'${open}${close}'`
    : `concat('${open}', ${texts.join(`, '${comma}', `)}, '${close}')`
}

function objectOf(call: Call, pairs: readonly Pair[], colon: string, comma: string): string {
  const members = pairs.map(pair => member(call, pair, colon))
  if (call.type === 'json') return listed('{}', members, comma)
  const keys = pairs.flatMap(([key]) => constantText(key) ?? [])
  if (new Set(keys).size < pairs.length) return sortedObject(`[${members.join(', ')}]`)
  const sorted = members
    .map((text, at) => ({ text, key: Buffer.from(keys[at]!) }))
    .toSorted((a, b) => a.key.length - b.key.length || a.key.compare(b.key))
  return listed(
    '{}',
    sorted.map(({ text }) => text),
    ', ',
  )
}

export function buildObject(call: Call, ...args: Value[]): string {
  if (args.length % 2 !== 0) throw failure('invalidValue', 'argument list must have even number of elements')
  const pairs = Array.from({ length: args.length / 2 }, (_, at): Pair => [args[2 * at]!, args[2 * at + 1]!])
  return objectOf(call, pairs, ' : ', ', ')
}

export function buildArray(call: Call, ...args: Value[]): string {
  return listed(
    '[]',
    args.map(each => element(call, each)),
    ', ',
  )
}

/** The values are collected before they are written, since DISTINCT and its order apply to them. */
export function aggregateArray(call: Call, value: Value): string {
  const texts = elements(call, call.apply('list', value), value.shape)
  if (call.type === 'jsonb' || !isComposite(value)) return enclosed('[', texts, ', ', ']')
  const lineBreak = `chr(10) || ' '`
  const lines = transformed(texts, text => `if(${text} = 'null', ${text}, ${lineBreak} || ${text})`)
  return `('[' || ltrim(${joined(lines, ', ')}, ${lineBreak}) || ']')`
}

export function aggregateObject(call: Call, ...pair: Value[]): string {
  const record = recordOf(['key', 'value'], pair)
  const members = transformed(call.apply('list', record), item => {
    const [key, value] = fieldsOf(new Value(item, record.shape))
    return member(call, [key!, value!], ' : ')
  })
  return call.type === 'jsonb' ? sortedObject(members) : enclosed('{ ', members, ', ', ' }')
}
