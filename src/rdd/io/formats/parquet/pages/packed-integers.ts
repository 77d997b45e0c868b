import { readVarInt, readZigZagBigInt } from '../hyparquet-internals.ts'

/** Decoders of Parquet's two encodings of integers. Unlike the library's, they can stop anywhere in a page. */

/** A writer may pad the last run of a page. */
const RUN_PADDING_MAX = 2 ** 16

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** Reads up to 32 bits, which begin at bit `shift` (0 to 7) of byte `at`. */
function bitsAt(bytes: Uint8Array, at: number, shift: number, width: number): number {
  if (width === 0) return 0
  let bits = bytes[at]! >>> shift
  for (let known = 8 - shift; known < width; known += 8) bits |= bytes[++at]! << known
  return bits & (-1 >>> (32 - width))
}

/** Decodes the RLE and bit-packed runs of levels, dictionary indexes and booleans. */
export class RunDecoder {
  readonly #bytes: Uint8Array
  readonly #reader: { view: DataView; offset: number }
  readonly #width: number
  /** The most values that further runs may have. */
  #allowed: number
  #leftInRun = 0
  /** The value of an RLE run. Undefined in a bit-packed run. */
  #repeated: number | undefined
  #shift = 0

  /** @param width In bits. @param entries Those of the page. */
  constructor(bytes: Uint8Array, width: number, entries: number) {
    if (width > 32) throw new Error(`a page has values of ${width} bits`)
    this.#bytes = bytes
    this.#reader = { view: viewOf(bytes), offset: 0 }
    this.#width = width
    this.#allowed = entries + RUN_PADDING_MAX
  }

  /** Fills a new array with the next values. */
  read<Values extends Uint8Array | Uint32Array>(values: Values): Values {
    if (this.#width === 0) return values
    for (let at = 0; at < values.length;) {
      if (this.#leftInRun === 0) this.#beginRun()
      const end = Math.min(values.length, at + this.#leftInRun)
      if (this.#repeated === undefined) this.#unpack(values, at, end)
      else values.fill(this.#repeated, at, end)
      this.#leftInRun -= end - at
      at = end
    }
    return values
  }

  #beginRun(): void {
    const reader = this.#reader
    const header = readVarInt(reader)
    const isPacked = (header & 1) === 1
    this.#leftInRun = (header >>> 1) * (isPacked ? 8 : 1)
    this.#allowed -= this.#leftInRun
    this.#repeated = isPacked ? undefined : bitsAt(this.#bytes, reader.offset, 0, this.#width)
    if (!isPacked) reader.offset += Math.ceil(this.#width / 8)
    if (this.#allowed < 0 || reader.offset > this.#bytes.length) throw longRun()
  }

  #unpack(values: Uint8Array | Uint32Array, start: number, end: number): void {
    const bytes = this.#bytes
    const width = this.#width
    const { view, offset } = this.#reader
    let bit = this.#shift
    if (offset + (bit + (end - start) * width) / 8 > bytes.length) throw longRun()
    // One load gets a value of up to 25 bits, except at the end of the page.
    const loadsEnd = width > 25 ? 0 : bytes.length - offset - 3
    const mask = -1 >>> (32 - width)
    let at = start
    for (; at < end && bit >>> 3 < loadsEnd; at++, bit += width)
      values[at] = (view.getInt32(offset + (bit >>> 3), true) >>> (bit & 7)) & mask
    for (; at < end; at++, bit += width) values[at] = bitsAt(bytes, offset + (bit >>> 3), bit & 7, width)
    this.#reader.offset += bit >>> 3
    this.#shift = bit & 7
  }
}

function longRun(): Error {
  return new Error('a run of values is longer than its page')
}

/** Decodes DELTA_BINARY_PACKED. It computes with halves of 32 bits, which is faster than with bigints. */
export class DeltaDecoder {
  /** The upper half of the last value. */
  high: number
  #low: number
  readonly #bytes: Uint8Array
  readonly #reader: { view: DataView; offset: number }
  readonly #miniblocks: number
  readonly #miniblockValues: number
  readonly #count: number
  #index = 0
  #minDelta = { low: 0, high: 0 }
  /** Of the block's remaining miniblocks. */
  #widths: number[] = []
  #miniblock = { offset: 0, width: 0, bit: 0, left: 0 }

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
    this.#reader = { view: viewOf(bytes), offset: 0 }
    const blockValues = readVarInt(this.#reader)
    this.#miniblocks = readVarInt(this.#reader)
    this.#miniblockValues = blockValues / this.#miniblocks
    if (!(this.#miniblocks > 0 && blockValues > 0 && this.#miniblockValues % 8 === 0))
      throw new Error('a page has blocks of no valid size')
    this.#count = readVarInt(this.#reader)
    const first = halvesOf(readZigZagBigInt(this.#reader))
    this.#low = first.low
    this.high = first.high
  }

  /** The bytes that follow the integers at the start of `bytes`. */
  static after(bytes: Uint8Array): Uint8Array {
    const decoder = new DeltaDecoder(bytes)
    for (decoder.#index = 1; decoder.#index < decoder.#count; decoder.#index += decoder.#miniblockValues)
      decoder.#beginMiniblock()
    return bytes.subarray(decoder.#reader.offset)
  }

  /** Returns the lower half of the next value, unsigned. */
  next(): number {
    if (this.#index >= this.#count) throw new Error('a page lacks values')
    if (this.#index > 0) this.#addDelta()
    this.#index++
    return this.#low
  }

  #addDelta(): void {
    if (this.#miniblock.left === 0) this.#beginMiniblock()
    const { offset, width, bit } = this.#miniblock
    const at = offset + (bit >>> 3)
    const low = bitsAt(this.#bytes, at, bit & 7, Math.min(width, 32)) >>> 0
    const high = bitsAt(this.#bytes, at + 4, bit & 7, Math.max(width - 32, 0))
    const sum = this.#low + this.#minDelta.low + low
    this.#low = sum >>> 0
    this.high = (this.high + this.#minDelta.high + high + Math.floor(sum / 2 ** 32)) | 0
    this.#miniblock.bit += width
    this.#miniblock.left--
  }

  #beginMiniblock(): void {
    const reader = this.#reader
    if (this.#widths.length === 0) {
      this.#minDelta = halvesOf(readZigZagBigInt(reader))
      for (let at = 0; at < this.#miniblocks; at++) this.#widths.push(reader.view.getUint8(reader.offset++))
    }
    const width = this.#widths.shift()!
    const left = Math.min(this.#miniblockValues, this.#count - this.#index)
    if (width > 64 || reader.offset + (left * width) / 8 > this.#bytes.length) throw longRun()
    this.#miniblock = { offset: reader.offset, width, bit: 0, left }
    reader.offset += (this.#miniblockValues * width) / 8
  }
}

function halvesOf(value: bigint): { low: number; high: number } {
  return { low: Number(BigInt.asUintN(32, value)), high: Number(BigInt.asIntN(32, value >> 32n)) }
}
