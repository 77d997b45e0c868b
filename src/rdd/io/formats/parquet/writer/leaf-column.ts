import type { SchemaElement } from './metadata.ts'

const BYTES_MIN = 256
const LEVELS_MIN = 64
/** A loop copies shorter ASCII strings faster than a native call. */
const SHORT_TEXT_UNITS = 32
/** Longer strings are measured first, instead of reserving three bytes for each unit. */
const MEASURED_TEXT_UNITS = 4_096

/** Where a leaf is in the schema. */
export interface LeafPlace {
  element: SchemaElement
  path: string[]
  definitionMax: number
  repetitionMax: number
}

/**
 * Buffers one *leaf* (a primitive field, at any depth) of a row group until `encodeChunk` writes it: its definition and
 * repetition levels, and its values in Parquet's PLAIN encoding, except that a boolean takes a byte. Values become
 * bytes at once, so the garbage collector never sees them.
 */
export class LeafColumn {
  readonly place: LeafPlace
  bytes = Buffer.allocUnsafeSlow(BYTES_MIN)
  view = new DataView(this.bytes.buffer)
  /** The bytes in use. */
  length = 0
  /** The number of values, without nulls. */
  values = 0
  definitions = new Uint32Array(LEVELS_MIN)
  repetitions = new Uint32Array(LEVELS_MIN)
  levels = 0
  /** Otherwise all repetition levels stay 0. */
  readonly #isRepeated: boolean

  constructor(place: LeafPlace) {
    this.place = place
    this.#isRepeated = place.repetitionMax > 0
  }

  addLevels(definition: number, repetition: number): void {
    const at = this.levels++
    if (at === this.definitions.length) {
      this.definitions = doubled(this.definitions)
      this.repetitions = doubled(this.repetitions)
    }
    this.definitions[at] = definition
    if (this.#isRepeated) this.repetitions[at] = repetition
  }

  /** Adds a value of this size, and returns its offset. Read `bytes` and `view` only afterwards: they may be new. */
  reserve(sizeBytes: number): number {
    const at = this.length
    this.length += sizeBytes
    this.values++
    if (this.length > this.bytes.length) {
      const bytes = Buffer.allocUnsafeSlow(2 * this.length)
      this.bytes.copy(bytes, 0, 0, at)
      this.bytes = bytes
      this.view = new DataView(bytes.buffer)
    }
    return at
  }

  addInt32(value: number): void {
    const at = this.reserve(4)
    this.view.setInt32(at, value, true)
  }

  addDouble(value: number): void {
    const at = this.reserve(8)
    this.view.setFloat64(at, value, true)
  }

  /** @param value A number must be a safe integer. */
  addInt64(value: number | bigint): void {
    const at = this.reserve(8)
    if (typeof value === 'bigint') return this.view.setBigInt64(at, value, true)
    this.view.setUint32(at, value >>> 0, true)
    this.view.setInt32(at + 4, Math.floor(value / 2 ** 32), true)
  }

  addBytes(value: Uint8Array): void {
    const at = this.reserve(4 + value.length)
    this.view.setUint32(at, value.length, true)
    this.bytes.set(value, at + 4)
  }

  addText(text: string): void {
    const units = text.length
    const at = this.reserve(4 + (units > MEASURED_TEXT_UNITS ? Buffer.byteLength(text) : 3 * units))
    const { view } = this
    const isCopied = units <= SHORT_TEXT_UNITS && copyAscii(text, view, at + 4)
    const sizeBytes = isCopied ? units : this.bytes.write(text, at + 4)
    view.setUint32(at, sizeBytes, true)
    this.length = at + 4 + sizeBytes
  }

  /** Keeps the capacity for the next row group. */
  clear(): void {
    this.length = this.values = this.levels = 0
  }
}

/** Stores four characters at a time. False if the text is not ASCII. */
function copyAscii(text: string, view: DataView, at: number): boolean {
  const { length } = text
  let all = 0
  let i = 0
  for (; i + 4 <= length; i += 4) {
    const a = text.charCodeAt(i)
    const b = text.charCodeAt(i + 1)
    const c = text.charCodeAt(i + 2)
    const d = text.charCodeAt(i + 3)
    all |= a | b | c | d
    view.setInt32(at + i, a | (b << 8) | (c << 16) | (d << 24), true)
  }
  for (; i < length; i++) {
    const unit = text.charCodeAt(i)
    all |= unit
    view.setUint8(at + i, unit)
  }
  return all < 0x80
}

function doubled(levels: Uint32Array): Uint32Array<ArrayBuffer> {
  const more = new Uint32Array(2 * levels.length)
  more.set(levels)
  return more
}
