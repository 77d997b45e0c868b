import type { DecodedArray, Encoding } from 'hyparquet'
import { textDecoderOf } from '../../stored-values.ts'
import { DeltaDecoder, RunDecoder, viewOf } from './packed-integers.ts'
import { convert, readPlain } from '../hyparquet-internals.ts'

/** The type of a primitive column, and how its values are converted. */
export type LeafType = Parameters<typeof convert>[1]

/**
 * Decodes the next `count` values of a page, but stops after the one that reaches `bytesMax`. No value refers to the
 * page's buffer, which is freed after the last.
 */
export type ValueReader = (count: number, bytesMax: number) => { values: DecodedArray; bytes: number }

const WIDTHS = { BOOLEAN: 1, INT32: 4, FLOAT: 4, INT64: 8, DOUBLE: 8, INT96: 12 } as const
/** Shorter binary values share a buffer, because allocating one for each is slow. */
const OWN_BUFFER_BYTES_MIN = 1024

/** The stored size of a value, for all types but BYTE_ARRAY. */
export function widthOf({ type, element }: LeafType): number {
  const width = type === 'FIXED_LEN_BYTE_ARRAY' || type === 'BYTE_ARRAY' ? element.type_length : WIDTHS[type]
  if (width === undefined || width <= 0) throw new Error(`column "${element.name}" has no valid width`)
  return width
}

/** For all encodings but those with a dictionary. @param bytes A page without its levels. */
export function valueReader(
  bytes: Uint8Array,
  encoding: Encoding,
  entries: number,
  leaf: LeafType,
): ValueReader {
  const { type } = leaf
  if (encoding === 'PLAIN') {
    if (type === 'BOOLEAN') return plainBooleans(bytes)
    if (type !== 'BYTE_ARRAY') return fixedWidth(leaf, (start, end) => copyOf(bytes, start, end))
    const view = viewOf(bytes)
    return byteArrays(bytes, leaf, 4, at => view.getUint32(at, true))
  }
  if (encoding === 'RLE' && type === 'BOOLEAN') {
    // The runs follow their length.
    const runs = new RunDecoder(bytes.subarray(4), 1, entries)
    return count => ({ values: Array.from(runs.read(new Uint8Array(count)), Boolean), bytes: count })
  }
  if (encoding === 'BYTE_STREAM_SPLIT')
    return fixedWidth(leaf, (start, end) => joinStreams(bytes, widthOf(leaf), start, end))
  if (encoding === 'DELTA_BINARY_PACKED') return deltaIntegers(bytes, leaf)
  if (encoding === 'DELTA_BYTE_ARRAY') return prefixedArrays(bytes, leaf)
  if (encoding === 'DELTA_LENGTH_BYTE_ARRAY') {
    const lengths = new DeltaDecoder(bytes)
    return byteArrays(DeltaDecoder.after(bytes), leaf, 0, () => lengths.next())
  }
  throw new Error(`unsupported encoding: ${encoding}`)
}

export function checkEnd(page: Uint8Array, end: number): void {
  if (end > page.length) throw new Error('a value ends outside its page')
}

function copyOf(page: Uint8Array, start: number, end: number): Uint8Array {
  checkEnd(page, end)
  return new Uint8Array(page.subarray(start, end))
}

/** @param plainBytes Returns a new buffer with a range of the page, as the PLAIN encoding would have it. */
function fixedWidth(leaf: LeafType, plainBytes: (start: number, end: number) => Uint8Array): ValueReader {
  const width = widthOf(leaf)
  let at = 0
  return (wanted, bytesMax) => {
    const count = Math.min(wanted, Math.ceil(bytesMax / width))
    const bytes = count * width
    const view = viewOf(plainBytes(at, at + bytes))
    at += bytes
    return { values: convert(readPlain({ view, offset: 0 }, leaf.type, count, width), leaf), bytes }
  }
}

/** The page has the first bytes of all values, then the second, and so on. */
function joinStreams(page: Uint8Array, width: number, start: number, end: number): Uint8Array {
  checkEnd(page, end)
  if (page.length % width !== 0) throw new Error('a page ends within a value')
  const plain = new Uint8Array(end - start)
  for (let byte = 0; byte < width; byte++) {
    let from = (byte * page.length + start) / width
    for (let to = byte; to < plain.length; to += width) plain[to] = page[from++]!
  }
  return plain
}

function deltaIntegers(page: Uint8Array, leaf: LeafType): ValueReader {
  const integers = new DeltaDecoder(page)
  const isWide = leaf.type === 'INT64'
  return fixedWidth(leaf, (start, end) => {
    const halves = new Int32Array((end - start) / 4)
    for (let at = 0; at < halves.length;) {
      halves[at++] = integers.next()
      if (isWide) halves[at++] = integers.high
    }
    return new Uint8Array(halves.buffer)
  })
}

function plainBooleans(page: Uint8Array): ValueReader {
  let bit = 0
  return count => {
    checkEnd(page, (bit + count) / 8)
    const values: boolean[] = []
    for (; values.length < count; bit++) values.push((page[bit >>> 3]! & (1 << (bit & 7))) !== 0)
    return { values, bytes: count }
  }
}

/** @param gap The bytes before each value. @param lengthAt Called once for each value, with the offset of its gap. */
function byteArrays(
  page: Uint8Array,
  leaf: LeafType,
  gap: number,
  lengthAt: (at: number) => number,
): ValueReader {
  let next = 0
  return (count, bytesMax) => {
    const first = next
    const bounds = new Array<number>(count + 1).fill(0)
    let length = 0
    let bytes = 0
    while (length < count && bytes < bytesMax) {
      bytes += gap + lengthAt(first + bytes)
      bounds[++length] = bytes
    }
    next += bytes
    checkEnd(page, next)
    const stored = page.subarray(first, next)
    const isText = leaf.element.converted_type === 'UTF8'
    const valueOf = isText ? textDecoderOf(stored) : copierOf(stored, length)
    const values = new Array<unknown>(length)
    for (let at = 0; at < length; at++) values[at] = valueOf(bounds[at]! + gap, bounds[at + 1]!)
    return { values: isText ? values : convert(values, leaf), bytes }
  }
}

function copierOf(stored: Uint8Array, values: number): (start: number, end: number) => Uint8Array {
  if (stored.length >= values * OWN_BUFFER_BYTES_MIN) return (start, end) => copyOf(stored, start, end)
  const { buffer } = new Uint8Array(stored)
  return (start, end) => new Uint8Array(buffer, start, end - start)
}

/** Each value begins with some bytes of the one before. */
function prefixedArrays(page: Uint8Array, leaf: LeafType): ValueReader {
  const prefixes = new DeltaDecoder(page)
  const rest = DeltaDecoder.after(page)
  const lengths = new DeltaDecoder(rest)
  const suffixes = DeltaDecoder.after(rest)
  let previous = new Uint8Array()
  let at = 0
  return (count, bytesMax) => {
    const values: Uint8Array[] = []
    let bytes = 0
    while (values.length < count && bytes < bytesMax) {
      const prefix = prefixes.next()
      const end = at + lengths.next()
      checkEnd(previous, prefix)
      checkEnd(suffixes, end)
      const value = new Uint8Array(prefix + end - at)
      value.set(previous.subarray(0, prefix))
      value.set(suffixes.subarray(at, end), prefix)
      values.push(value)
      bytes += value.length
      previous = value
      at = end
    }
    // A function may change the value in its row.
    previous = previous.slice()
    return { values: convert(values, leaf), bytes }
  }
}
