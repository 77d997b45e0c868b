import type { LeafColumn } from './leaf-column.ts'
import type { ColumnMetaData, SchemaElement } from './metadata.ts'
import { ScratchArray } from './scratch-array.ts'

/** The dictionary and the statistics of a leaf. Both are computed from its bytes, so that 0 and −0 stay apart. */

type Statistics = NonNullable<ColumnMetaData['statistics']>

/** Bounds stay in memory until the footer, which cuts them to 16 bytes and rounds the maximum up. */
const BOUND_BYTES = 32
const FOOTER_BOUND_BYTES = 16
/** The first byte of the highest characters in UTF-8. */
const HIGH_BYTE = 0xf4
/** A maximum that cannot be rounded up is kept whole up to this size. Beyond it, the column has no bounds. */
const WHOLE_BOUND_BYTES = 1024

/** A dictionary is given up early if nearly all of the first values are distinct. */
const TRIAL = { entries: 4_096, newShare: 0.95 } as const

const SCRATCH = {
  offsets: new ScratchArray(),
  entries: new ScratchArray(),
  indexes: new ScratchArray(),
  slots: new ScratchArray(),
} as const

/** It is valid until the next one is made. */
export interface Dictionary {
  /** For each entry, the number of the first value that equals it. */
  entries: Uint32Array
  /** For each value, its entry. */
  indexes: Uint32Array
}

/** Value i is bytes [offsets[i], offsets[i + 1]). The result is valid until the next call. */
export function valueOffsets({ place, view, values, length }: LeafColumn): Uint32Array {
  const offsets = SCRATCH.offsets.take(values + 1)
  offsets[0] = 0
  const width = place.element.type === 'BYTE_ARRAY' ? 0 : length / values
  for (let i = 0, at = 0; i < values; i++) offsets[i + 1] = at += width || 4 + view.getUint32(at, true)
  return offsets
}

/** Undefined if over half of the values are distinct, or they take more than `bytesMax`. Values have at least four bytes. */
export function dictionaryOf(
  { view, values }: LeafColumn,
  offsets: Uint32Array,
  bytesMax: number,
): Dictionary | undefined {
  const entries = SCRATCH.entries.take(Math.min(values >> 1, bytesMax >> 2))
  if (entries.length === 0) return undefined
  const indexes = SCRATCH.indexes.take(values)
  // Open addressing. A slot has its entry plus 1, and at least half are free.
  const shift = Math.clz32(2 * entries.length)
  const slots = SCRATCH.slots.take(2 ** (32 - shift)).fill(0)
  let count = 0
  let sizeBytes = 0
  for (let value = 0; value < values; value++) {
    const start = offsets[value]!
    const length = offsets[value + 1]! - start
    let slot = hashOf(view, start, length) >>> shift
    while (slots[slot] !== 0 && !areEqual(view, offsets[entries[slots[slot]! - 1]!]!, start, length))
      slot = (slot + 1) & (slots.length - 1)
    if (slots[slot] === 0) {
      sizeBytes += length
      const isMostlyNew = count >= TRIAL.entries && count > TRIAL.newShare * value
      if (isMostlyNew || count === entries.length || sizeBytes > bytesMax) return undefined
      entries[count] = value
      slots[slot] = ++count
    }
    indexes[value] = slots[slot]! - 1
  }
  return { entries: entries.subarray(0, count), indexes }
}

/** Reads four bytes at a time. The last four may overlap those before. */
function hashOf(view: DataView, start: number, length: number): number {
  const last = start + length - 4
  let hash = view.getInt32(last, true)
  for (let at = start; at < last; at += 4)
    hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b) ^ view.getInt32(at, true)
  return Math.imul(hash ^ (hash >>> 15), 0x9e3779b1)
}

/** Values of different lengths differ in their first four bytes. */
function areEqual(view: DataView, left: number, right: number, length: number): boolean {
  const last = length - 4
  for (let at = 0; at < last; at += 4)
    if (view.getInt32(left + at, true) !== view.getInt32(right + at, true)) return false
  return view.getInt32(left + last, true) === view.getInt32(right + last, true)
}

/** @param distinct If known, the numbers of the distinct values. */
export function statisticsOf(leaf: LeafColumn, offsets: Uint32Array, distinct?: Uint32Array): Statistics {
  const { element } = leaf.place
  const nulls = { null_count: BigInt(leaf.levels - leaf.values) }
  if (leaf.values === 0 || element.converted_type === 'JSON') return nulls
  if (element.type === 'DOUBLE') return { ...nulls, ...doubleBounds(leaf) }
  if (element.type === 'INT64') return { ...nulls, ...int64Bounds(leaf) }
  const count = distinct?.length ?? leaf.values
  const read = numberReader(element, leaf.view)
  if (read === undefined) return { ...nulls, ...byteBounds(leaf, offsets, count, distinct) }
  let min = read(0)
  let max = min
  for (let i = 0; i < count; i++) {
    const value = read(offsets[distinct?.[i] ?? i]!)
    // Readers disagree on where NaN sorts, so no bounds would be safe.
    if (Number.isNaN(value)) return nulls
    if (value < min) min = value
    if (value > max) max = value
  }
  return { ...nulls, ...numberBounds(min, max) }
}

/** A loop of its own, because a reader function would allocate each value. */
function doubleBounds({ view, length }: LeafColumn): Statistics {
  let min = Infinity
  let max = -Infinity
  for (let at = 0; at < length; at += 8) {
    const value = view.getFloat64(at, true)
    if (Number.isNaN(value)) return {}
    if (value < min) min = value
    if (value > max) max = value
  }
  return numberBounds(min, max)
}

/** Compares the halves of each value, because a bigint would be allocated. */
function int64Bounds({ view, length }: LeafColumn): Statistics {
  const isBefore = (left: number, right: number): boolean => {
    const higher = view.getInt32(right + 4, true) - view.getInt32(left + 4, true)
    return higher === 0 ? view.getUint32(left, true) < view.getUint32(right, true) : higher > 0
  }
  let min = 0
  let max = 0
  for (let at = 8; at < length; at += 8) {
    if (isBefore(at, min)) min = at
    else if (isBefore(max, at)) max = at
  }
  return numberBounds(view.getBigInt64(min, true), view.getBigInt64(max, true))
}

/** The standard requires these signs of zero. */
function numberBounds(min: number | bigint, max: number | bigint): Statistics {
  return { min_value: min === 0 ? -0 : min, max_value: max === 0 ? 0 : max }
}

/** Undefined for values that are ordered as bytes. The library takes decimals as unscaled bigints. */
function numberReader(
  { type, converted_type: converted }: SchemaElement,
  view: DataView,
): ((at: number) => number | bigint) | undefined {
  const isDecimal = converted === 'DECIMAL'
  if (type === 'BOOLEAN') return at => view.getUint8(at)
  if (type === 'FLOAT') return at => view.getFloat32(at, true)
  if (type === 'INT32')
    return isDecimal ? at => BigInt(view.getInt32(at, true)) : at => view.getInt32(at, true)
  return isDecimal ? at => (view.getBigInt64(at) << 64n) | view.getBigUint64(at + 8) : undefined
}

function byteBounds(
  { place, bytes, view }: LeafColumn,
  offsets: Uint32Array,
  count: number,
  distinct: Uint32Array | undefined,
): Statistics {
  const prefixBytes = place.element.type === 'BYTE_ARRAY' ? 4 : 0
  const isBefore = (left: number, right: number): boolean => {
    let a = offsets[left]! + prefixBytes
    let b = offsets[right]! + prefixBytes
    const leftEnd = offsets[left + 1]!
    const rightEnd = offsets[right + 1]!
    for (; a < leftEnd && b < rightEnd; a++, b++) if (bytes[a] !== bytes[b]) return bytes[a]! < bytes[b]!
    return b < rightEnd
  }
  // The first 30 bits of a value decide most comparisons, and are a small integer for V8.
  const headOf = (value: number): number => {
    const start = offsets[value]! + prefixBytes
    const length = offsets[value + 1]! - start
    if (length >= 4) return view.getUint32(start) >>> 2
    let head = 0
    for (let at = 0; at < length; at++) head |= bytes[start + at]! << (22 - 8 * at)
    return head
  }
  let min = 0
  let max = 0
  let minHead = headOf(0)
  let maxHead = minHead
  for (let i = 1; i < count; i++) {
    const value = distinct?.[i] ?? i
    const head = headOf(value)
    if (head <= minHead && isBefore(value, min)) {
      min = value
      minHead = head
    } else if (head >= maxHead && isBefore(max, value)) {
      max = value
      maxHead = head
    }
  }
  const valueAt = (value: number): Uint8Array =>
    bytes.subarray(offsets[value]! + prefixBytes, offsets[value + 1])
  const largest = valueAt(max)
  const canRoundUp =
    place.element.converted_type === 'UTF8'
      ? largest[0] !== HIGH_BYTE
      : largest.subarray(0, FOOTER_BOUND_BYTES).some(byte => byte < 0xff)
  if (!canRoundUp && largest.length > WHOLE_BOUND_BYTES) return {}
  return {
    min_value: new Uint8Array(valueAt(min).subarray(0, BOUND_BYTES)),
    max_value: new Uint8Array(canRoundUp ? largest.subarray(0, BOUND_BYTES) : largest),
  }
}
