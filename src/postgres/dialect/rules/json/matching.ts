import { literal } from '../../../../sql/duckdb/sql-text.ts'
import { checked, refuseWhen, unlessNull } from '../../values/checks.ts'
import { filtered, letting, transformed } from '../../values/lists.ts'
import { cast, constantOf, type Operand, type Value } from '../../values/value.ts'
import type { Call } from '../rule.ts'
import { jsonbOf } from './normal-form.ts'
import { field, raw } from './reading.ts'
import { children, initial, STRING, typeOf, unquoted, WORD } from './syntax.ts'

/** Compares and searches `jsonb`. */

/** A constant, with each scalar as its JSON text. */
type Pattern = string | Pattern[] | { [key: string]: Pattern }

/** Equal values have the same text once their numbers have no trailing zeros. */
export function comparable(jsonb: Operand): string {
  return String.raw`regexp_replace(${jsonb}, '(${STRING})|([.]\d*[1-9])0*|[.]0+', '\1\2', 'g')`
}

/** Types have an order, which the empty array precedes. */
export function ordered({ name }: Call, a: Value, b: Value): string {
  const rank = (json: Value): string =>
    `if(${json} = '[]', 0, list_position(['null', 'string', 'number', 'boolean', 'array', 'object'], ${typeOf(json)}))`
  const by = (key: (json: Value) => string, operator = name): string => `${key(a)} ${operator} ${key(b)}`
  const double = (json: Value): string => `TRY_CAST(${json} AS DOUBLE)`
  const result = checked(
    by(double),
    `WHEN ${by(rank, '<>')} OR ${by(comparable, '=')} THEN ${by(rank)}`,
    `WHEN ${typeOf(a)} IN ('string', 'boolean') THEN ${by(unquoted)}`,
    refuseWhen(by(double, 'IS NOT DISTINCT FROM'), `${name} of two arrays, objects or long numbers in jsonb`),
  )
  return unlessNull([a, b], result)
}

/** What `?` searches: the keys of an object, the strings of an array, or a string itself. */
export function keysOrStrings(jsonb: Value): string {
  return letting(raw(jsonb), json => {
    const strings = filtered(children(json), each => `starts_with(${each}, '"')`)
    return `if(${initial(json)} = '{', json_keys(${json}), ${transformed(strings, unquoted)})`
  })
}

export function contains(whole: Value, part: Value): string {
  if (part.facts.isNull) return unlessNull([raw(whole)], cast('NULL', 'bool'))
  const pattern: Pattern = JSON.parse(
    constantOf(part, 'a search for jsonb').replaceAll(new RegExp(`${STRING}:?|${WORD}`, 'gs'), token =>
      token.endsWith(':') ? token : JSON.stringify(token),
    ),
  )
  return letting(raw(whole), json =>
    // Only at the top does an array contain a bare scalar.
    unlessNull(
      [json],
      typeof pattern === 'string'
        ? `${initial(json)} <> '{' AND ${hasElement(json, pattern)}`
        : `${matches(json, pattern)} IS TRUE`,
    ),
  )
}

function matches(json: string, pattern: Pattern): string {
  if (typeof pattern === 'string') return `(${comparable(jsonbOf(json))} = ${comparable(literal(pattern))})`
  const tests = Array.isArray(pattern)
    ? pattern.map(each => hasElement(json, each))
    : Object.entries(pattern).map(([key, each]) =>
        letting(field(json, literal(key)), value => matches(value, each)),
      )
  return `(${[`${initial(json)} = '${Array.isArray(pattern) ? '[' : '{'}'`, ...tests].join(' AND ')})`
}

function hasElement(json: string, pattern: Pattern): string {
  return `len(${filtered(children(json), each => matches(each, pattern))}) > 0`
}
