import { dateWithRemainder } from '../../../base/values/date-remainder.ts'
import { decodeTemporal } from '../../../base/values/temporal.ts'
import type { BatchReader } from '../batch-reader.ts'
import { malformed } from '../batch-format.ts'
import { rowPrototype } from '../declared-classes.ts'
import { ERROR_HAS, ERROR_NAMES, REMAINDER_NAME, TAG, VIEW_NAMES, type ViewName } from './tagged-format.ts'

/** Reads `count` values of mixed types. @throws BAD_MESSAGE for malformed input */
export function readTagged(reader: BatchReader, count: number): unknown[] {
  const decoder = new TaggedDecoder(reader)
  const values: unknown[] = []
  try {
    for (let i = 0; i < count; i++) decoder.into(values, i)
  } catch (error) {
    // A stack overflow, or an invalid regular expression or `Temporal` value.
    if (error instanceof RangeError || error instanceof SyntaxError) {
      throw malformed(`a value that cannot be made: ${error.message}`)
    }
    throw error
  }
  values.length = count
  return values
}

interface Shape {
  names: readonly string[]
  /** `__proto__` is among the names: an assignment would not make it a property. */
  hasProtoKey: boolean
}

class TaggedDecoder {
  readonly #reader: BatchReader
  readonly #shapes: Shape[] = []
  readonly #classes: string[] = []
  /** The objects of a cyclic row started so far: the targets of back-references. */
  #begun: object[] | undefined

  constructor(reader: BatchReader) {
    this.#reader = reader
  }

  /** Reads one value into `values[index]`, or leaves a hole. */
  into(values: unknown[], index: number): void {
    const tag = this.#reader.byte()
    if (tag === TAG.hole) return
    if (tag !== TAG.cyclic) {
      values[index] = this.#tagged(tag)
      return
    }
    this.#begun = []
    values[index] = this.#value()
    this.#begun = undefined
  }

  #value(): unknown {
    return this.#tagged(this.#reader.byte())
  }

  #tagged(tag: number): unknown {
    const reader = this.#reader
    switch (tag) {
      case TAG.undefined:
        return undefined
      case TAG.null:
        return null
      case TAG.false:
        return false
      case TAG.true:
        return true
      case TAG.int: {
        const value = reader.count()
        return (value >>> 1) ^ -(value & 1)
      }
      case TAG.float:
        return reader.float64()
      case TAG.text:
        return reader.prefixedText()
      case TAG.bigint:
        return this.#bigint()
      case TAG.array:
        return this.#array()
      case TAG.sparse:
        return this.#sparse()
      case TAG.record:
        return this.#record()
      case TAG.bare:
        return this.#record(null)
      case TAG.instance:
        return this.#instance()
      case TAG.map:
        return this.#map()
      case TAG.set:
        return this.#set()
      case TAG.date:
        return this.#date()
      case TAG.regexp:
        return new RegExp(reader.prefixedText(), reader.prefixedText())
      case TAG.error:
        return this.#error()
      case TAG.boxed:
        return this.#boxed()
      case TAG.bytes:
        return this.#bytes()
      case TAG.extended:
        return this.#extended()
      case TAG.again:
        return this.#backReference()
      case TAG.temporal:
        return decodeTemporal(reader.prefixedText())
      default:
        throw malformed(`a value with the unknown tag ${tag}`)
    }
  }

  #date(): Date {
    const time = this.#number()
    const ms = Math.trunc(time)
    return dateWithRemainder(ms, 1_000 * Math.min(Math.round(1_000 * Math.abs(time - ms)) || 0, 999))
  }

  #withRemainder(date: Date): Date {
    const ns = this.#number()
    if (!Number.isInteger(ns) || ns < 0 || ns >= 1e6)
      throw malformed(`a date with ${ns} nanoseconds after its millisecond`)
    return dateWithRemainder(date.getTime(), ns)
  }

  #number(): number {
    const value = this.#value()
    if (typeof value !== 'number') throw malformed('a date without a number')
    return value
  }

  #bigint(): bigint {
    const isNegative = this.#reader.byte() === 1
    const digits = this.#reader.copy(this.#reader.itemCount()).toString('hex')
    const magnitude = BigInt(`0x0${digits}`)
    return isNegative ? -magnitude : magnitude
  }

  #array(): unknown[] {
    const length = this.#reader.itemCount()
    const values: unknown[] = []
    this.#begin(values)
    for (let i = 0; i < length; i++) {
      const tag = this.#reader.byte()
      if (tag !== TAG.hole) values[i] = this.#tagged(tag)
    }
    if (values.length !== length) values.length = length
    return values
  }

  #sparse(): unknown[] {
    const length = this.#reader.count()
    const count = this.#reader.itemCount()
    const values: unknown[] = []
    // An invalid length throws RangeError.
    values.length = length
    this.#begin(values)
    for (let i = 0; i < count; i++) {
      const index = this.#reader.count()
      if (index >= length) throw malformed(`element ${index} of ${length}`)
      values[index] = this.#value()
    }
    return values
  }

  #instance(): object {
    const index = this.#reader.count()
    if (index > this.#classes.length) throw malformed(`class ${index} of ${this.#classes.length}`)
    const id = (this.#classes[index] ??= this.#reader.prefixedText())
    if (this.#reader.byte() !== TAG.record) throw malformed('an instance without fields')
    return this.#record(rowPrototype(id))
  }

  #record(prototype?: object | null): object {
    const { names, hasProtoKey } = this.#readShape()
    const record: Record<string, unknown> = prototype === undefined ? {} : Object.create(prototype)
    this.#begin(record)
    for (let i = 0; i < names.length; i++) {
      const value = this.#value()
      // On an instance, an assignment could call a setter.
      if (hasProtoKey || prototype !== undefined)
        Object.defineProperty(record, names[i]!, { value, ...ORDINARY })
      else record[names[i]!] = value
    }
    return record
  }

  #readShape(): Shape {
    const index = this.#reader.count()
    const known = this.#shapes[index]
    if (known !== undefined) return known
    if (index !== this.#shapes.length) throw malformed(`shape ${index} of ${this.#shapes.length}`)
    const names = Array.from({ length: this.#reader.itemCount() }, () => this.#reader.prefixedText())
    const shape = { names, hasProtoKey: names.includes('__proto__') }
    this.#shapes.push(shape)
    return shape
  }

  #map(): Map<unknown, unknown> {
    const size = this.#reader.itemCount()
    const map = new Map<unknown, unknown>()
    this.#begin(map)
    for (let i = 0; i < size; i++) {
      const key = this.#value()
      map.set(key, this.#value())
    }
    return map
  }

  #set(): Set<unknown> {
    const size = this.#reader.itemCount()
    const set = new Set<unknown>()
    this.#begin(set)
    for (let i = 0; i < size; i++) set.add(this.#value())
    return set
  }

  #error(): Error {
    const name = ERROR_NAMES[this.#reader.byte()]
    if (name === undefined) throw malformed('an error of an unknown type')
    const flags = this.#reader.byte()
    const error = makeError(name, flags & ERROR_HAS.message ? this.#reader.prefixedText() : undefined)
    this.#begin(error)
    if (flags & ERROR_HAS.cause)
      Object.defineProperty(error, 'cause', { value: this.#value(), ...ORDINARY, enumerable: false })
    return error
  }

  #extended(): object {
    const value = this.#value()
    if (typeof value !== 'object' || value === null) throw malformed('extra properties of no object')
    for (let left = this.#reader.itemCount(); left > 0; left--) {
      const name = this.#reader.prefixedText()
      const enumerable = this.#reader.byte() === 1
      if (name === REMAINDER_NAME && !enumerable && left === 1 && value instanceof Date)
        return this.#withRemainder(value)
      if (!Reflect.defineProperty(value, name, { ...ORDINARY, enumerable, value: this.#value() }))
        throw malformed(`an extra property called ${name}`)
    }
    return value
  }

  #boxed(): object {
    const value = this.#value()
    if (value === undefined || (typeof value === 'object' && value === null))
      throw malformed('nothing in a box')
    return Object(value) as object
  }

  #bytes(): object {
    const name = VIEW_NAMES[this.#reader.byte()]
    if (name === undefined) throw malformed('bytes of an unknown type')
    const bytes = this.#reader.copy(this.#reader.itemCount())
    if (name === 'Buffer') return bytes
    // A small Buffer shares the memory of a pool.
    const { buffer } = bytes.buffer.byteLength === bytes.length ? bytes : new Uint8Array(bytes)
    return makeView(name, buffer)
  }

  #begin(value: object): void {
    this.#begun?.push(value)
  }

  #backReference(): object {
    const index = this.#reader.count()
    const value = this.#begun?.[index]
    if (value === undefined) throw malformed(`object ${index}, which has not begun`)
    return value
  }
}

const ORDINARY = { writable: true, enumerable: true, configurable: true } as const

/** Makes an error without a stack: the frames of the decoder would only mislead. */
function makeError(name: (typeof ERROR_NAMES)[number], message: string | undefined): Error {
  const error = new globalThis[name](message)
  error.stack = message === undefined || message === '' ? name : `${name}: ${message}`
  return error
}

/** @throws RangeError unless the length is a multiple of the element size */
function makeView(name: Exclude<ViewName, 'Buffer'>, buffer: ArrayBuffer): object {
  if (name === 'ArrayBuffer') return buffer
  const make: new (buffer: ArrayBuffer) => object = globalThis[name]
  return new make(buffer)
}
