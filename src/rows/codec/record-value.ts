import { types } from 'node:util'
import { serialize } from 'node:v8'
import { isTemporal } from '../../base/values/temporal.ts'
import { succeeds } from '../../base/fallbacks.ts'
import { declaredId } from './declared-classes.ts'
import { recordUndeclared } from './undeclared-classes.ts'

/** Caches the prototypes whose instances are serialized as records. */
const classes = new WeakSet<object>()

/**
 * Whether a value is serialized as just its own properties. That holds for plain objects and for instances of
 * unregistered classes, which decode as plain objects, but not for what structured clone rejects (promises, handles).
 */
export function isRecord(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === Object.prototype) return true
  if (typeof prototype === 'object' && prototype !== null) {
    if (declaredId(prototype) !== undefined) return false
    if (!classes.has(prototype)) {
      if (isNative(value) || !isCloneable(value)) return false
      classes.add(prototype)
    }
    recordUndeclared(prototype)
    return true
  }
  return !isNative(value)
}

function isNative(value: object): boolean {
  return (
    Array.isArray(value) ||
    ArrayBuffer.isView(value) ||
    types.isDate(value) ||
    types.isMap(value) ||
    types.isSet(value) ||
    types.isNativeError(value) ||
    types.isRegExp(value) ||
    types.isBoxedPrimitive(value) ||
    types.isAnyArrayBuffer(value) ||
    isTemporal(value)
  )
}

/** Probes with v8.serialize for internal state, once per class. */
function isCloneable(value: object): boolean {
  return succeeds(() => serialize(value))
}
