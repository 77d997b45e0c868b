import { refuse } from '../refusal.ts'
import { exactText } from '../rules/number-casts.ts'
import { isOf } from '../rules/rule.ts'
import { call } from '../rules/rules.ts'
import type { NodeOf } from '../tree/nodes.ts'
import { arrayOf } from '../values/common-shape.ts'
import { isArray, nullOf, Value } from '../values/value.ts'
import { mapItems } from '../values/variables.ts'
import { print, typeName, type Scope } from './scope.ts'

/** The casts that are no calls of functions in the tree. */

function isString(type: string): boolean {
  return type === 'bpchar' || isOf('text', { type })
}

/** Between types that PostgreSQL stores alike. */
export function relabeled(value: Value, type: string): Value {
  if (value.type !== type && !(isString(value.type) && isString(type)))
    refuse(`a cast from ${value.type} to ${type}`)
  return new Value(value.sql, { ...value.shape, type }, value.facts)
}

/** Writes the value as text, and reads that as the type. */
export function castThroughText(value: Value, type: string): Value {
  if (value.facts.isNull) return nullOf(type)
  const text = isString(value.type) ? relabeled(value, 'text') : exactText({ call }, value)
  return isString(type) ? relabeled(text, type) : call(`::${type}`, [text], type)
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
  return isOf('text', value) ? relabeled(value, type) : call(type, [value], type)
}
