import { types } from 'node:util'
import { isTemporal } from '../../../base/values/temporal.ts'
import { isCaptured, isNativeText, textOf } from '../../../closure/index.ts'
import { allExtraNames, classOf, decodeRows, encodeRows, LISTED_LENGTH_MAX } from '../../../rows/index.ts'
import type { RowUse } from '../../plan/graph/calls.ts'

/** Encoding and decoding are recursive, and the stack holds about three times as many levels. */
const DEPTH_MAX = 1_000
/** A longer array may be sparse, so only its own keys are visited. */
const DENSE_LENGTH_MAX = 65_536

const REMEDY = {
  plain: 'map them to plain objects',
  declare: 'map them to plain objects, or declare their class with mesh.registerClass()',
  copy: 'copy it with structuredClone()',
} as const

/** Why no stored copy of a row would be faithful. */
export interface Obstacle {
  reason: string
  remedy: string
}

/**
 * Checks that the readers of a stored copy cannot tell its rows from the originals. It runs no getter, and no trap of a
 * proxy. Functions, symbols and promises are left to the encoder, which names their place in the row.
 */
export class CopyCheck {
  /** The last row has parts that only `RowEncoder.appendExact` preserves. */
  needsExactEncoding = false
  /** Whether user functions get the rows, rather than only encoders and writers of files. */
  readonly #isStrict: boolean
  readonly #ofEarlierRows: WeakSet<object> | undefined
  #ofRow = new Set<object>()
  #views: (ArrayBufferView | ArrayBuffer)[] = []

  constructor(use: RowUse) {
    this.#isStrict = use !== 'values'
    this.#ofEarlierRows = use === 'identities' ? new WeakSet() : undefined
  }

  /** Call it with each row of a partition. */
  obstacleIn(row: unknown): Obstacle | undefined {
    this.needsExactEncoding = false
    if (typeof row !== 'object' || row === null) return undefined
    this.#ofRow = new Set()
    this.#views = []
    const obstacle = this.#inValue(row, 0)
    if (obstacle !== undefined || !overlap(this.#views)) return obstacle
    return { reason: 'a row has several views of the same bytes', remedy: 'copy them with slice()' }
  }

  #inValue(value: unknown, depth: number): Obstacle | undefined {
    if (typeof value !== 'object' || value === null) return undefined
    if (this.#ofRow.has(value)) return this.#inRepeated(value)
    this.#ofRow.add(value)
    if (depth > DEPTH_MAX) return { reason: `a row has over ${DEPTH_MAX} levels`, remedy: 'flatten it' }
    if (types.isProxy(value)) return { reason: 'a row has a proxy', remedy: REMEDY.plain }
    return (
      prototypeObstacle(value) ??
      (this.#isStrict ? this.#inState(value) : undefined) ??
      this.#inEntries(value, depth + 1) ??
      this.#inProperties(value, depth + 1)
    )
  }

  /** The encoding has back-references only for objects that can hold others. */
  #inRepeated(value: object): Obstacle | undefined {
    if (!this.#isStrict) return undefined
    this.needsExactEncoding = true
    if (!isLeaf(value)) return undefined
    return { reason: `a row refers twice to one ${value.constructor.name}`, remedy: REMEDY.copy }
  }

  /** Checks what an object has beside its prototype and its content. */
  #inState(value: object): Obstacle | undefined {
    if (this.#ofEarlierRows !== undefined) {
      if (this.#ofEarlierRows.has(value) || isCaptured(value))
        return { reason: 'a row shares an object with another row or a captured value', remedy: REMEDY.copy }
      this.#ofEarlierRows.add(value)
    }
    if (!Object.isExtensible(value))
      return { reason: 'a row has a frozen or sealed object', remedy: REMEDY.copy }
    if (Object.getOwnPropertySymbols(value).length > 0)
      return { reason: 'a row has a symbol as a key', remedy: REMEDY.plain }
    if (isOrdinary(value)) return undefined
    if (ArrayBuffer.isView(value) || types.isArrayBuffer(value)) this.#views.push(value)
    if (value instanceof AggregateError)
      return { reason: 'an AggregateError would lose its class', remedy: REMEDY.plain }
    if (types.isRegExp(value) && value.lastIndex !== 0)
      return { reason: 'a row has a regular expression with a lastIndex', remedy: REMEDY.copy }
    return undefined
  }

  #inEntries(value: object, depth: number): Obstacle | undefined {
    if (isOrdinary(value)) return undefined
    const members = types.isMap(value)
      ? [...Map.prototype.entries.call(value)].flat()
      : types.isSet(value)
        ? Set.prototype.values.call(value)
        : []
    for (const member of members) {
      const obstacle = this.#inValue(member, depth)
      if (obstacle !== undefined) return obstacle
    }
    return undefined
  }

  #inProperties(value: object, depth: number): Obstacle | undefined {
    const isLongArray =
      Array.isArray(value) && value.length > LISTED_LENGTH_MAX && value.length <= DENSE_LENGTH_MAX
    if (isLongArray) return this.#inLongArray(value, depth)
    if (types.isTypedArray(value)) return this.#inNamed(value, allExtraNames(value), depth)
    const names = Object.getOwnPropertyNames(value)
    if (isOrdinary(value) || !types.isNativeError(value)) return this.#inNamed(value, names, depth)
    // The stack is an accessor of V8's own.
    this.needsExactEncoding ||= this.#isStrict
    const others = names.filter(name => name !== 'stack')
    return this.#inNamed(value, others, depth)
  }

  #inLongArray(array: readonly unknown[], depth: number): Obstacle | undefined {
    for (let index = 0; index < array.length; index++) {
      // A descriptor for each element would cost four times as much.
      if (lookUpGetter.call(array, index) !== undefined) return accessorObstacle(String(index))
      const obstacle = this.#inValue(array[index], depth)
      if (obstacle !== undefined) return obstacle
    }
    return this.#inNamed(array, allExtraNames(array), depth)
  }

  #inNamed(value: object, names: readonly string[], depth: number): Obstacle | undefined {
    for (const name of names) {
      const property = Object.getOwnPropertyDescriptor(value, name)!
      if (this.#isStrict) {
        if (!('value' in property)) return accessorObstacle(name)
        this.needsExactEncoding ||= !property.enumerable && !(name === 'length' && Array.isArray(value))
      }
      const obstacle = this.#inValue(property.value, depth)
      if (obstacle !== undefined) return obstacle
    }
    return undefined
  }
}

const lookUpGetter: (this: object, key: PropertyKey) => unknown = Reflect.get(
  Object.prototype,
  '__lookupGetter__',
)

function accessorObstacle(name: string): Obstacle {
  return { reason: `the property "${name}" of a row has a getter or a setter`, remedy: REMEDY.plain }
}

/** Saves most objects the calls of `util.types`. */
function isOrdinary(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === Array.prototype
}

function isLeaf(value: object): boolean {
  return (
    types.isDate(value) ||
    ArrayBuffer.isView(value) ||
    types.isArrayBuffer(value) ||
    types.isRegExp(value) ||
    types.isBoxedPrimitive(value) ||
    isTemporal(value)
  )
}

/** The encoding keeps the prototypes of JavaScript's own types and of declared classes, and the lack of one. */
function prototypeObstacle(value: object): Obstacle | undefined {
  const prototype: object | null = Object.getPrototypeOf(value)
  if (prototype === null || isOrdinary(value) || prototype === Buffer.prototype) return undefined
  if (classOf(value) !== undefined) return undefined
  if (types.isProxy(prototype)) return { reason: 'a row inherits from a proxy', remedy: REMEDY.plain }
  const property = Object.getOwnPropertyDescriptor(prototype, 'constructor')
  const type: unknown = property?.value
  // The errors of Node's own classes pose as built-in ones, through a getter.
  if (property?.get !== undefined && types.isNativeError(value)) return undefined
  if (typeof type !== 'function' || type.prototype !== prototype)
    return { reason: 'a row inherits fields from another object', remedy: REMEDY.plain }
  if (isNativeText(textOf(type))) return undefined
  return { reason: `instances of ${type.name || 'a class'} would lose their class`, remedy: REMEDY.declare }
}

/** Views of one buffer are common, as in Node's pool of buffers. Only a byte that two of them show ties them together. */
function overlap(views: readonly (ArrayBufferView | ArrayBuffer)[]): boolean {
  if (views.length < 2) return false
  const ranges = views.map(view => (ArrayBuffer.isView(view) ? view : new DataView(view)))
  const ends = new Map<ArrayBufferLike, number>()
  for (const { buffer, byteOffset, byteLength } of ranges.sort((a, b) => a.byteOffset - b.byteOffset)) {
    if (byteLength === 0) continue
    if (byteOffset < (ends.get(buffer) ?? 0)) return true
    ends.set(buffer, byteOffset + byteLength)
  }
  return false
}

/** A row as it would be after storing it. Undefined if that would differ from it. */
export function storedCopy<Row>(row: Row): Row | undefined {
  try {
    if (new CopyCheck('objects').obstacleIn(row) !== undefined) return undefined
    return decodeRows<Row>(encodeRows([row]))[0]
  } catch {
    return undefined
  }
}
