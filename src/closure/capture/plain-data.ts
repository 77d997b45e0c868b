import { types } from 'node:util'
import { remainderOf } from '../../base/values/date-remainder.ts'
import { isTemporal } from '../../base/values/temporal.ts'
import {
  isNativeText,
  isObject,
  isViewWithProperties,
  ownConstructor,
  textOf,
  viewName,
} from '../value-shape.ts'

/**
 * Whether a value consists of primitives, arrays, plain objects, maps, sets, dates, `Temporal` values and bytes, without
 * user classes or functions. Runs no user code and triggers no proxy traps.
 * @param onPattern Called for each regular expression in the value.
 */
export function isPlainData(value: unknown, onPattern?: (pattern: RegExp) => void): boolean {
  const pending: unknown[] = [value]
  const seen = new Set<object>()
  while (pending.length > 0) {
    const item = pending.pop()
    if (typeof item === 'symbol' || typeof item === 'function') return false
    if (!isObject(item) || seen.has(item)) continue
    seen.add(item)
    if (!hasUsualShape(item)) return false
    if (types.isMap(item)) {
      for (const [key, held] of Map.prototype.entries.call(item)) pending.push(key, held)
    } else if (types.isSet(item)) {
      for (const held of Set.prototype.values.call(item)) pending.push(held)
    } else if (types.isRegExp(item)) onPattern?.(item)
    else if (!isLeaf(item)) {
      const keys = Object.keys(item)
      if (Object.getOwnPropertyNames(item).length > keys.length + (Array.isArray(item) ? 1 : 0)) return false
      for (const key of keys) {
        const property = Object.getOwnPropertyDescriptor(item, key)
        if (property?.get !== undefined) return false
        // Fast path: primitives are not pushed.
        const held: unknown = property?.value
        if (isObject(held) || typeof held === 'symbol') pending.push(held)
      }
    }
  }
  return true
}

function isLeaf(value: object): boolean {
  return ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value) || types.isDate(value)
}

function hasUsualShape(value: object): boolean {
  if (types.isProxy(value)) return false
  if (Object.getOwnPropertySymbols(value).length > 0) return false
  const proto = Object.getPrototypeOf(value) as object | null
  if (proto === null) return false
  const name = builtinName(proto)
  if (Array.isArray(value)) return name === 'Array'
  if (types.isMap(value)) return name === 'Map' && Object.keys(value).length === 0
  if (types.isSet(value)) return name === 'Set' && Object.keys(value).length === 0
  // V8's serializer would drop a remainder.
  if (types.isDate(value))
    return name === 'Date' && Object.keys(value).length === 0 && remainderOf(value) === 0
  if (types.isRegExp(value)) return name === 'RegExp' && Object.keys(value).length === 0
  if (ArrayBuffer.isView(value)) {
    if (types.isSharedArrayBuffer(value.buffer) || isViewWithProperties(value)) return false
    return name === viewName(value) || (Buffer.isBuffer(value) && proto === Buffer.prototype)
  }
  if (types.isArrayBuffer(value)) return name === 'ArrayBuffer'
  if (name === 'Object') return !isExotic(value)
  return name !== '' && isTemporal(value)
}

/** Whether an object looks plain but has internal slots. */
function isExotic(value: object): boolean {
  return (
    types.isNativeError(value) ||
    types.isBoxedPrimitive(value) ||
    types.isArgumentsObject(value) ||
    types.isExternal(value)
  )
}

const names = new WeakMap<object, string>()

/** Returns "Array" for Array.prototype of any realm, and so on; '' for a prototype that is not built in. */
function builtinName(proto: object): string {
  const known = names.get(proto)
  if (known !== undefined) return known
  const constructor = ownConstructor(proto)
  const name = constructor !== undefined && isNativeText(textOf(constructor)) ? constructor.name : ''
  names.set(proto, name)
  return name
}
