import { createHash } from 'node:crypto'
import { types } from 'node:util'
import { builtinReference } from './builtin-references.ts'
import { inspector } from './function-inspector.ts'
import { isObject } from './value-shape.ts'

/** The state of an object that cannot be copied, for the program and its workers to compare. */

/** Each instance of a class costs a call of the inspector. */
const INSTANCES_MAX = 2_000
const VALUES_MAX = 1_000_000

/** The data properties and the `#private` fields of an object. */
export function fieldsOf(value: object): [key: string, value: unknown][] {
  const properties = Object.entries(Object.getOwnPropertyDescriptors(value)).flatMap<[string, unknown]>(
    ([key, descriptor]) => ('value' in descriptor ? [[key, descriptor.value]] : []),
  )
  return isInstance(value) ? [...properties, ...inspector().privateFields(value)] : properties
}

/**
 * A hash of the data that an object leads to. It runs no user code, and does not look into functions and built-ins, except for the
 * `static #private` fields of the root. Undefined for an object that is too large, or that does I/O, since that changes its state without changing its meaning.
 */
export function stateDigest(root: unknown): string | undefined {
  const hash = createHash('sha256')
  const ids = new Map<object, number>()
  let values = 0
  let instances = 0
  const add = (value: unknown): void => {
    values++
    const text = isObject(value) ? ids.getOrInsert(value, ids.size) : value
    hash.update(`${typeof value} ${String(text)}\0`)
  }
  add(root)
  if (typeof root === 'function') for (const item of inspector().privateFields(root).flat()) add(item)
  // The loop also visits what it adds.
  for (const object of ids.keys()) {
    if (typeof object === 'function' || builtinReference(object, []) !== undefined) continue
    if (isLive(object) || values > VALUES_MAX || (isInstance(object) && ++instances > INSTANCES_MAX))
      return undefined
    if (ArrayBuffer.isView(object))
      hash.update(new Uint8Array(object.buffer, object.byteOffset, object.byteLength))
    else for (const item of contentOf(object)) add(item)
    hash.update('\n')
  }
  return hash.digest('hex')
}

function contentOf(value: object): Iterable<unknown> {
  if (types.isMap(value)) return [...Map.prototype.entries.call(value)].flat()
  if (types.isSet(value)) return Set.prototype.values.call(value)
  if (types.isDate(value)) return [Date.prototype.getTime.call(value)]
  return Array.isArray(value) ? value.values().take(VALUES_MAX) : fieldsOf(value).flat()
}

/** Promises, emitters, sockets and timers. */
function isLive(value: object): boolean {
  if (types.isProxy(value) || types.isPromise(value)) return true
  return isInstance(value) && ['emit', 'dispatchEvent', 'hasRef'].some(method => method in value)
}

function isInstance(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  const isCollection = Array.isArray(value) || types.isMap(value) || types.isSet(value) || types.isDate(value)
  return !isCollection && isObject(prototype) && Object.getPrototypeOf(prototype) !== null
}
