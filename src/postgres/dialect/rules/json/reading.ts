import { literal } from '../../../../sql/duckdb/sql-text.ts'
import { refuse } from '../../refusal.ts'
import { checked, failWhen, refuseWhen } from '../../values/checks.ts'
import { enclosed, letting, transformed } from '../../values/lists.ts'
import {
  arrayShape,
  cast,
  constantOf,
  nullOf,
  recordOf,
  structOf,
  Value,
  type Operand,
} from '../../values/value.ts'
import { reusing } from '../../values/variables.ts'
import { exactText } from '../number-casts.ts'
import { isOf, type Call } from '../rule.ts'
import { jsonbOf, sortedObject } from './normal-form.ts'
import { asText, children, initial, typeOf, unquoted } from './syntax.ts'

/** Takes JSON apart. */

/** The cheapest text of a value, which need not be in the normal form of `jsonb`. */
export function raw({ sql, facts }: Value): Value {
  return new Value(facts.rawJson ?? sql, 'json', { isVolatile: facts.isVolatile === true })
}

/** The value of the last such key. Other types than objects have no keys. */
export function field(json: Operand, key: Operand): string {
  return `list_extract(${children(json)}, 1 - 2 * list_position(list_reverse(json_keys(${json})), ${key}))`
}

function elementAt(json: Operand, index: Operand): string {
  return `list_extract(${children(json)}, ${cast(index, 'int8')} + if(${index} < 0, 0, 1))`
}

/** Gives a part of the JSON the type that the call returns. */
function result(call: Call, whole: Value, part: string): Operand {
  checkDigits(call, whole)
  const json = whole.type === 'jsonb' ? jsonbOf(part) : part
  return call.type === 'text' ? asText(json) : json
}

/** Refuses JSON that was built from numerics whose text may differ from PostgreSQL's. */
function checkDigits(call: Call, json: Value): void {
  exactText(call, json)
}

export function byKey(call: Call, json: Value, key: Value): Operand {
  return result(call, json, reusing([raw(json), key], field))
}

export function byIndex(call: Call, json: Value, index: Value): Operand {
  // A scalar of jsonb counts as an array with one element.
  const test = json.type === 'jsonb' ? `<> '{'` : `= '['`
  const part = reusing(
    [raw(json), index],
    (a, at) => `CASE WHEN ${initial(a)} ${test} THEN ${elementAt(a, at)} END`,
  )
  return result(call, json, part)
}

export function byPath(call: Call, json: Value, ...path: Value[]): Operand {
  const start = path.length === 0 && json.type === 'json' ? letting(json, trimmed) : raw(json).sql
  return result(
    call,
    json,
    path.reduce((part, step) => letting(part, each => follow(each, step)), start),
  )
}

export function byPathArray(call: Call, json: Value, { facts }: Value): Operand {
  const path = facts.isNull ? [nullOf('text')] : (facts.items ?? refuse('a JSON path that is not a constant'))
  return byPath(call, json, ...path)
}

/** PostgreSQL keeps the space before some scalars. */
function trimmed(json: string): string {
  return checked(
    String.raw`regexp_extract(${json}, '(?s)\S(?:.*\S)?')`,
    refuseWhen(
      String.raw`regexp_matches(${json}, '^\s+[^\s[{]')`,
      'an empty path into a scalar after a space',
      'use jsonb',
    ),
  )
}

function follow(json: string, step: Value): string {
  if (step.facts.isNull) return cast('NULL', 'text')
  const key = constantOf(step, 'a JSON path')
  const value = field(json, literal(key))
  const isIndex = /^[ \t-\r]*[+-]?0*\d{1,9}$/.test(key)
  return isIndex ? `if(${initial(json)} = '[', ${elementAt(json, String(Number(key)))}, ${value})` : value
}

/** Fails for the other types of JSON. */
function expecting(type: string, json: Operand, message: string): string {
  return letting(json, each =>
    checked(each, failWhen(`${typeOf(each)} <> '${type}'`, 'invalidValue', message, each)),
  )
}

function container({ name }: Call, type: 'array' | 'object', json: Value): string {
  return expecting(type, json, `cannot call ${name} on a non-${type}`)
}

export function arrayLength(call: Call, json: Value): string {
  return `json_array_length(${container(call, 'array', raw(json))})`
}

export function arrayElements(call: Call, json: Value): Value {
  checkDigits(call, json)
  const elements = children(container(call, 'array', json))
  return new Value(call.type === 'text' ? transformed(elements, asText) : elements, `_${call.type}`)
}

export function objectKeys(call: Call, json: Value): Value {
  return new Value(`json_keys(${container(call, 'object', json)})`, '_text')
}

function mapMembers(object: Operand, convert: (key: string, value: string) => string): string {
  return letting(children(object), parts =>
    transformed(`range(1, len(${parts}), 2)`, at => convert(`${parts}[${at}]`, `${parts}[${at} + 1]`)),
  )
}

export function objectEntries(call: Call, json: Value): Value {
  checkDigits(call, json)
  const isText = call.name.endsWith('_text')
  const { shape } = recordOf(['key', 'value'], [nullOf('text'), nullOf(isText ? 'text' : json.type)])
  const entries = mapMembers(container(call, 'object', json), (key, value) =>
    structOf([unquoted(key), isText ? asText(value) : value]),
  )
  return new Value(entries, arrayShape(shape))
}

/** Two objects are merged. Otherwise, all but an array counts as an array with one element. */
export function concatenated(_: Call, ...pair: Value[]): string {
  const areObjects = pair.map(each => `starts_with(${each}, '{')`).join(' AND ')
  const members = pair.map(each => mapMembers(each, (key, value) => `${key} || ': ' || ${value}`))
  const elements = pair.map(each => `if(starts_with(${each}, '{'), [${each}], ${children(each)})`)
  return `if(${areObjects}, ${sortedObject(members.join(' || '))}, ${enclosed('[', elements.join(' || '), ', ', ']')})`
}

export function castScalar({ type, call }: Call, json: Value): Operand {
  const wanted = type === 'bool' ? 'boolean' : 'number'
  const present = letting(json, each => `nullif(${each}, 'null')`)
  const text = expecting(wanted, present, `cannot cast jsonb that is not a ${wanted} to type ${type}`)
  if (isOf('int', { type })) return cast(text, 'numeric')
  return call(`::${type}`, [new Value(text, 'text', raw(json).facts)], type)
}
