import { refuse } from '../refusal.ts'
import { exactText } from '../rules/number-casts.ts'
import { isOf } from '../rules/rule.ts'
import { call } from '../rules/rules.ts'
import type { NodeOf } from '../tree/nodes.ts'
import { arrayOf } from '../values/common-shape.ts'
import { enumOfText, refuseOpaque } from '../values/source-types.ts'
import {
  COLLATED_TEXT,
  isArray,
  isCollated,
  isOpaque,
  nullOf,
  STAND_IN_PREFIX,
  Value,
} from '../values/value.ts'
import { mapItems } from '../values/variables.ts'
import { print, typeName, type Scope } from './scope.ts'

/** The casts that are no calls of functions in the tree. */

function isString(type: string): boolean {
  return type === 'bpchar' || isOf('text', { type })
}

/** PostgreSQL's `CoercionForm` of a cast that the query has written. */
const EXPLICIT_CAST = 1
/** `default`, `C` and `POSIX`. */
const COLLATIONS = new Set([100, 950, 951])

/** A stand-in is a domain over text, so PostgreSQL would apply the operators of text to it. */
export function relabel({ arg, resulttype, relabelformat }: NodeOf<'RELABELTYPE'>, scope: Scope): Value {
  const value = print(arg, scope)
  const type = typeName(resulttype, scope)
  if (!isOpaque(value) || value.type === type) return relabeled(value, type)
  if (value.type === COLLATED_TEXT && isString(type)) return value
  if (!isString(type) || relabelformat !== EXPLICIT_CAST) refuseOpaque('this use of the type', value.type)
  const isPadded = value.type.startsWith(`${STAND_IN_PREFIX}char_collate_`)
  return new Value(isPadded ? `rtrim(${value}, ' ')` : value.sql, isCollated(value) ? COLLATED_TEXT : type)
}

export function collate({ arg, collOid }: NodeOf<'COLLATEEXPR'>, scope: Scope): Value {
  if (!COLLATIONS.has(collOid)) refuse('a collation other than "C"')
  return bytewise(print(arg, scope))
}

function bytewise(value: Value): Value {
  return value.type.endsWith(COLLATED_TEXT) ? new Value(value.sql, isArray(value) ? '_text' : 'text') : value
}

/** Between types that PostgreSQL stores alike. */
function relabeled(value: Value, type: string): Value {
  if (value.type !== type && !(isString(value.type) && isString(type)))
    refuse(`a cast from ${value.type} to ${type}`)
  return new Value(value.sql, { ...value.shape, type }, value.facts)
}

/** Writes the value as text, and reads that as the type. */
export function castThroughText({ arg, resulttype }: NodeOf<'COERCEVIAIO'>, scope: Scope): Value {
  const given = print(arg, scope)
  const type = typeName(resulttype, scope)
  // Only a string has a collation.
  const value = isString(type) ? given : bytewise(given)
  if (value.facts.isNull) return nullOf(type)
  const text = isString(value.type) ? relabeled(value, 'text') : exactText({ call }, value)
  if (type === 'anyenum') return enumOfText(scope.statement.ownTypes.find(resulttype)!.type, text)
  return isString(type) ? relabeled(text, type) : call(`::${type}`, [text], type)
}

/** The only domains are stand-ins, which cannot read a text. */
export function castToDomain({ resulttype }: NodeOf<'COERCETODOMAIN'>, scope: Scope): never {
  return refuseOpaque('a cast to the type', typeName(resulttype, scope))
}

export function castArray({ arg, elemexpr, resulttype }: NodeOf<'ARRAYCOERCEEXPR'>, scope: Scope): Value {
  const array = print(arg, scope)
  const convert = (placeholder: Value): Value => print(elemexpr, { ...scope, placeholder })
  const { items } = array.facts
  return items ? arrayOf(items.map(convert), typeName(resulttype, scope)) : mapItems(array, convert)
}

export function implicitCast(value: Value, type: string): Value {
  if (value.type === type) return value
  if (isArray(value)) return mapItems(value, item => implicitCast(item, type.slice(1)))
  if (isOpaque(value)) refuseOpaque('this use of the type', value.type)
  return isOf('text', value) ? relabeled(value, type) : call(type, [value], type)
}
