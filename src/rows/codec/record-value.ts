import { types } from 'node:util'
import { serialize } from 'node:v8'
import { declaredId } from './declared-classes.ts'
import { noteUndeclared } from './undeclared-classes.ts'

/** The prototypes of classes whose instances are known to travel as records. */
const classes = new WeakSet<object>()

/**
 * Whether a value travels as its own named properties alone. Plain objects do, and so do instances of classes that
 * are not declared: they arrive as plain objects. What structured clone refuses (promises, handles, …) is no record.
 */
export function isRecord(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === Object.prototype) return true
  if (typeof prototype === 'object' && prototype !== null) {
    if (declaredId(prototype) !== undefined) return false
    if (!classes.has(prototype)) {
      if (isNative(value) || !travels(value)) return false
      classes.add(prototype)
    }
    noteUndeclared(prototype)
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
    types.isAnyArrayBuffer(value)
  )
}

/** Asks v8 whether an instance has more to it than its properties, once for each class. */
function travels(value: object): boolean {
  try {
    serialize(value)
    return true
  } catch {
    return false
  }
}
