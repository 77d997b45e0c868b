import { types } from 'node:util'
import { remainderOf } from '../../../base/values/date-remainder.ts'
import { encodeTemporal, isTemporal } from '../../../base/values/temporal.ts'
import { EXTENDED_VERSION, TEMPORAL_VERSION, VERSION } from '../batch-format.ts'
import type { ByteWriter } from '../byte-writer.ts'
import { CycleWriter, SharingWriter } from './cycle-writer.ts'
import { classOf, noteEncoded } from '../declared-classes.ts'
import { allExtraNames, extraNames, isBare, isEnumerable } from '../extra-properties.ts'
import { isRecord } from '../record-value.ts'
import { isSame, ShapeTable } from './shape-table.ts'
import {
  ERROR_HAS,
  ERROR_NAMES,
  HOLES_MAX,
  REMAINDER_NAME,
  SPARSE_SHARE,
  TAG,
  VIEW_NAMES,
  type ViewName,
} from './tagged-format.ts'
import { recordUndeclared } from '../undeclared-classes.ts'

/** An unserializable value. The caller converts this to an error that locates it. */
class UnserializableValue extends TypeError {}
/** Thrown on finding a cycle, to restart the row in cyclic mode. */
const CYCLE = new Error('the row holds a cycle')

/**
 * Writes values of mixed types (tagged-format.ts). Throws what structured clone would throw, and RangeError where
 * values are nested too deep.
 * @param isExact Writes each repeated container as a back-reference, and all properties of errors and other built-in types.
 */
export function writeTagged(
  writer: ByteWriter,
  values: readonly unknown[],
  count: number,
  isExact = false,
): { version: number } {
  const encoder = new TaggedEncoder(writer, isExact)
  for (let i = 0; i < count; i++) encoder.row(values, i)
  return encoder
}

class TaggedEncoder {
  /** The oldest version of a batch that has all the tags written. */
  version = VERSION
  readonly #writer: ByteWriter
  readonly #shapes = new ShapeTable()
  /** The ids of declared classes, each as a shape of one name. */
  readonly #classes = new ShapeTable()
  /** The keys of the previous record. The next one usually has the same. */
  #names: readonly string[] = []
  #shape = -1
  /** The ancestors of the current value. */
  readonly #path: object[] = []
  readonly #isExact: boolean
  #cycles: CycleWriter | SharingWriter | undefined

  constructor(writer: ByteWriter, isExact: boolean) {
    this.#isExact = isExact
    this.#writer = writer
  }

  row(values: readonly unknown[], index: number): void {
    const value = values[index]
    if (value === undefined && !(index in values)) return this.#writer.byte(TAG.hole)
    if (typeof value !== 'object' || value === null) return this.#value(value)
    if (this.#isExact) return this.#cyclicRow(value)
    const start = this.#writer.length
    const shapes = this.#shapes.size
    const classes = this.#classes.size
    try {
      this.#value(value)
    } catch (error) {
      this.#path.length = 0
      if (error !== CYCLE) throw error
      this.#writer.rewind(start)
      this.#shapes.truncate(shapes)
      this.#classes.truncate(classes)
      this.#shape = -1
      this.#cyclicRow(value)
    }
  }

  #cyclicRow(row: object): void {
    this.#writer.byte(TAG.cyclic)
    this.#cycles = this.#isExact ? new SharingWriter() : new CycleWriter(row)
    this.#value(row)
    this.#cycles = undefined
  }

  #value(value: unknown): void {
    const writer = this.#writer
    switch (typeof value) {
      case 'string':
        writer.byte(TAG.text)
        writer.prefixedText(value)
        return
      case 'number':
        this.#number(value)
        return
      case 'boolean':
        writer.byte(value ? TAG.true : TAG.false)
        return
      case 'undefined':
        writer.byte(TAG.undefined)
        return
      case 'bigint':
        this.#bigint(value)
        return
      case 'object':
        if (value === null) writer.byte(TAG.null)
        else this.#object(value)
        return
      default:
        throw new UnserializableValue(`a ${typeof value} cannot be serialized`)
    }
  }

  #number(value: number): void {
    const whole = value | 0
    if (whole === value && (whole !== 0 || !Object.is(value, -0))) {
      this.#writer.byte(TAG.int)
      this.#writer.count(((whole << 1) ^ (whole >> 31)) >>> 0)
      return
    }
    this.#writer.byte(TAG.float)
    // Canonicalizes NaN, whose bit pattern depends on the code that produced it.
    this.#writer.float64(Number.isNaN(value) ? Number.NaN : value)
  }

  #bigint(value: bigint): void {
    const digits = (value < 0n ? -value : value).toString(16)
    const magnitude = Buffer.from(digits.length % 2 === 0 ? digits : `0${digits}`, 'hex')
    this.#writer.byte(TAG.bigint)
    this.#writer.byte(value < 0n ? 1 : 0)
    this.#writer.count(magnitude.length)
    this.#writer.bytes(magnitude)
  }

  #object(value: object): void {
    const isPlain = !Array.isArray(value) && isRecord(value)
    const id = isPlain ? undefined : classOf(value)
    const isContainer =
      isPlain ||
      id !== undefined ||
      Array.isArray(value) ||
      types.isMap(value) ||
      types.isSet(value) ||
      types.isNativeError(value)
    if (isContainer && !this.#enter(value)) return
    if (isContainer && !isPlain && id === undefined) noteSubclass(value)
    const hasFields = isPlain || id !== undefined
    let extra = this.#isExact && !hasFields ? allExtraNames(value) : extraNames(value, hasFields)
    if (!isPlain && hasInheritedName(value)) extra = ['name', ...extra]
    if (extra.length > 0) this.#writer.byte(TAG.extended)
    if (Array.isArray(value)) this.#array(value)
    else if (isPlain) this.#record(value as Record<string, unknown>)
    else if (id !== undefined) this.#instance(value as Record<string, unknown>, id)
    else if (types.isMap(value)) this.#map(value)
    else if (types.isSet(value)) this.#set(value)
    else if (types.isNativeError(value)) this.#error(value)
    else this.#native(value)
    if (extra.length > 0) this.#extras(value, extra)
    if (isContainer) this.#leave()
  }

  #needs(version: number): void {
    this.version = Math.max(this.version, version)
  }

  #extras(value: object, names: readonly string[]): void {
    this.#needs(EXTENDED_VERSION)
    this.#writer.count(names.length)
    for (const name of names) {
      this.#writer.prefixedText(name)
      this.#writer.byte(isEnumerable(value, name) ? 1 : 0)
      this.#value(Reflect.get(value, name))
    }
  }

  /** Starts an object. Returns false if a back-reference was written instead. */
  #enter(value: object): boolean {
    if (this.#cycles !== undefined) {
      const known = this.#cycles.enter(value)
      if (known === undefined) return true
      this.#writer.byte(TAG.again)
      this.#writer.count(known)
      return false
    }
    const path = this.#path
    for (let i = path.length - 1; i >= 0; i--) if (path[i] === value) throw CYCLE
    path.push(value)
    return true
  }

  #leave(): void {
    if (this.#cycles === undefined) this.#path.pop()
    else this.#cycles.leave()
  }

  #array(values: readonly unknown[]): void {
    const { length } = values
    let holes = 0
    for (let i = 0; i < length; i++) {
      if (values[i] !== undefined || i in values) continue
      holes += 1
      if (holes > HOLES_MAX && holes > i * SPARSE_SHARE) return this.#sparse(values)
    }
    this.#writer.byte(TAG.array)
    this.#writer.count(length)
    for (let i = 0; i < length; i++) {
      const value = values[i]
      if (holes > 0 && value === undefined && !(i in values)) this.#writer.byte(TAG.hole)
      else this.#value(value)
    }
  }

  #sparse(values: readonly unknown[]): void {
    const indices: number[] = []
    // Indices come first and in order.
    for (const name of Object.keys(values)) {
      const index = Number(name)
      if (String(index >>> 0) !== name || index >= values.length) break
      indices.push(index)
    }
    this.#writer.byte(TAG.sparse)
    this.#writer.count(values.length)
    this.#writer.count(indices.length)
    for (const index of indices) {
      this.#writer.count(index)
      this.#value(values[index])
    }
  }

  #record(value: Record<string, unknown>): void {
    const names = Object.keys(value)
    const hasNoPrototype = isBare(value)
    if (hasNoPrototype) this.#needs(EXTENDED_VERSION)
    this.#writer.byte(hasNoPrototype ? TAG.bare : TAG.record)
    if (this.#shape < 0 || !isSame(names, this.#names)) this.#changeShape(names)
    else this.#writer.count(this.#shape)
    for (let i = 0; i < names.length; i++) this.#value(value[names[i]!])
  }

  #instance(value: Record<string, unknown>, id: string): void {
    this.#writer.byte(TAG.instance)
    const known = this.#classes.find([id])
    this.#writer.count(known ?? this.#classes.add([id]))
    if (known === undefined) {
      this.#writer.prefixedText(id)
      noteEncoded(id)
    }
    this.#record(value)
  }

  #changeShape(names: readonly string[]): void {
    const known = this.#shapes.find(names)
    this.#names = names
    this.#shape = known ?? this.#shapes.add(names)
    this.#writer.count(this.#shape)
    if (known !== undefined) return
    this.#writer.count(names.length)
    for (const name of names) this.#writer.prefixedText(name)
  }

  #map(value: ReadonlyMap<unknown, unknown>): void {
    this.#writer.byte(TAG.map)
    this.#writer.count(value.size)
    for (const [key, item] of value) {
      this.#value(key)
      this.#value(item)
    }
  }

  #set(value: ReadonlySet<unknown>): void {
    this.#writer.byte(TAG.set)
    this.#writer.count(value.size)
    for (const member of value) this.#value(member)
  }

  /** Omits the stack, which depends on the code path and the machine. */
  #error(value: Error): void {
    const message = typeof value.message === 'string' && value.message !== '' ? value.message : undefined
    const hasCause = Object.hasOwn(value, 'cause')
    const type = (ERROR_NAMES as readonly string[]).indexOf(
      this.#isExact ? value.constructor.name : value.name,
    )
    this.#writer.byte(TAG.error)
    this.#writer.byte(Math.max(type, 0))
    this.#writer.byte((message === undefined ? 0 : ERROR_HAS.message) | (hasCause ? ERROR_HAS.cause : 0))
    if (message !== undefined) this.#writer.prefixedText(message)
    if (hasCause) this.#value(value.cause)
  }

  /**
   * Microseconds are a fraction, away from zero, which fits from 1691 to 2248. Any other remainder is a non-enumerable
   * property. 0.8.0 reads both as a `Date` that is cut to milliseconds.
   */
  #date(ms: number, ns: number): void {
    const writer = this.#writer
    const isFraction = ns === 0 || (ns % 1_000 === 0 && Math.abs(ms) < 2 ** 43)
    if (!isFraction) writer.byte(TAG.extended)
    writer.byte(TAG.date)
    if (isFraction) return this.#number(ms + (ms < 0 ? -ns : ns) / 1e6)
    this.#number(ms)
    this.#needs(EXTENDED_VERSION)
    writer.count(1)
    writer.prefixedText(REMAINDER_NAME)
    writer.byte(0)
    this.#number(ns)
  }

  /** Writes a leaf object: a date, bytes, a regular expression, a boxed primitive or a `Temporal` value. */
  #native(value: object): void {
    const writer = this.#writer
    if (types.isDate(value)) this.#date(Date.prototype.getTime.call(value), remainderOf(value))
    else if (ArrayBuffer.isView(value) || types.isArrayBuffer(value)) {
      const name = viewName(value)
      const bytes = canonicalNaNs(name, bytesOf(value))
      writer.byte(TAG.bytes)
      writer.byte(VIEW_NAMES.indexOf(name))
      writer.count(bytes.length)
      writer.bytes(bytes)
    } else if (types.isRegExp(value)) {
      writer.byte(TAG.regexp)
      writer.prefixedText(value.source)
      writer.prefixedText(value.flags)
    } else if (types.isBoxedPrimitive(value) && !types.isSymbolObject(value)) {
      writer.byte(TAG.boxed)
      this.#value(value.valueOf())
    } else if (isTemporal(value)) {
      this.#needs(TEMPORAL_VERSION)
      writer.byte(TAG.temporal)
      writer.prefixedText(encodeTemporal(value))
    } else throw new UnserializableValue('no plain data')
  }
}

function noteSubclass(value: object): void {
  const prototype: object | null = Object.getPrototypeOf(value)
  if (prototype !== null && prototype !== Array.prototype) recordUndeclared(prototype)
}

/** An error's class is not serialized, so an inherited name must be written explicitly. */
function hasInheritedName(value: object): boolean {
  if (Array.isArray(value) || !types.isNativeError(value)) return false
  return !Object.hasOwn(value, 'name') && !ERROR_NAMES.some(name => name === value.name)
}

function viewName(value: ArrayBufferView | ArrayBuffer): ViewName {
  if (Buffer.isBuffer(value)) return 'Buffer'
  const name = Object.prototype.toString.call(value).slice('[object '.length, -1)
  const known = VIEW_NAMES.find(each => each === name)
  if (known === undefined) throw new UnserializableValue(`a ${name} cannot be serialized`)
  return known
}

function bytesOf(value: ArrayBufferView | ArrayBuffer): Uint8Array {
  return ArrayBuffer.isView(value)
    ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
    : new Uint8Array(value)
}

/** Copies numbers, so that all NaNs have the same bits. */
function canonicalNaNs(name: ViewName, bytes: Uint8Array): Uint8Array {
  if (name !== 'Float64Array' && name !== 'Float32Array') return bytes
  const copy = Uint8Array.from(bytes).buffer
  const numbers = name === 'Float64Array' ? new Float64Array(copy) : new Float32Array(copy)
  for (let i = 0; i < numbers.length; i++) if (Number.isNaN(numbers[i])) numbers[i] = Number.NaN
  return new Uint8Array(copy)
}
