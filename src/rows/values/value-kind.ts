import { types } from 'node:util'
import { isTemporal } from '../../base/values/temporal.ts'
import { ShoalError } from '../../base/errors.ts'

/**
 * The kinds of keys. Their numbers define the default order between kinds, with `null` and `undefined` last. They also seed
 * hashes, so they never change.
 */
export const KIND = {
  boolean: 1,
  number: 2,
  bigint: 3,
  string: 4,
  date: 5,
  array: 6,
  bytes: 7,
  map: 8,
  set: 9,
  object: 10,
  null: 11,
  undefined: 12,
  /** It sorts after `date`. */
  temporal: 13,
} as const

/** Bounds nesting, so that a cyclic key cannot overflow the stack. */
export const KEY_DEPTH_MAX = 64

/**
 * Class instances count as plain objects, which is how they deserialize.
 * @throws VALUE_REFUSED for functions, symbols, promises and regular expressions
 */
export function kindOf(value: unknown): number {
  if (typeof value === 'object') return value === null ? KIND.null : kindOfObject(value)
  if (typeof value === 'string') return KIND.string
  if (typeof value === 'number') return KIND.number
  if (typeof value === 'boolean') return KIND.boolean
  if (typeof value === 'bigint') return KIND.bigint
  if (value === undefined) return KIND.undefined
  throw refusedKey(`a ${typeof value}`)
}

function kindOfObject(value: object): number {
  if (Array.isArray(value)) return KIND.array
  if (Object.getPrototypeOf(value) === Object.prototype && !(Symbol.toStringTag in value)) return KIND.object
  if (types.isDate(value)) return KIND.date
  if (ArrayBuffer.isView(value)) return KIND.bytes
  if (types.isMap(value)) return KIND.map
  if (types.isSet(value)) return KIND.set
  if (isTemporal(value)) return KIND.temporal
  // Promises, regular expressions, errors, buffers: their content is not in their properties.
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1)
  if (tag === 'Promise') throw refusedKey('a promise', 'let mapAsync() wait for it before')
  if (tag !== 'Object' && Object.keys(value).length === 0) throw refusedKey(`a value of type ${tag}`)
  return KIND.object
}

export function refusedKey(
  what: string,
  advice = 'use a string, number, array or plain object',
): ShoalError<'VALUE_REFUSED'> {
  return new ShoalError(
    'VALUE_REFUSED',
    { value: what, reason: 'it cannot be compared by content' },
    `${what} cannot be a key: it cannot be compared by content; ${advice}`,
  )
}

export function checkKeyDepth(depth: number): void {
  if (depth > KEY_DEPTH_MAX) throw refusedKey(`a value nested deeper than ${KEY_DEPTH_MAX} (or cyclic)`)
}

/** Converts a bigint to a number if that is exact. Some file formats yield integers as bigints, others as numbers. */
export function asNumber(value: bigint): number | bigint {
  const number = Number(value)
  return Number.isSafeInteger(number) || BigInt(number) === value ? number : value
}

/** Bytes of a typed array or DataView. */
export function viewBytes(view: ArrayBufferView): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset, view.byteLength)
}

/** Own enumerable names in code-unit order, so that the order in which they were written does not matter. */
export function sortedNames(value: object): string[] {
  return Object.keys(value).sort()
}
