import { types } from 'node:util'
import { isTemporal } from '../../base/values/temporal.ts'
import { hasCode } from '../../base/errors.ts'
import {
  BATCH_ROWS_MAX,
  COLUMN,
  COLUMN_DEPTH_MAX,
  HEADER_BYTES,
  LIST_VALUES_MAX,
  OBJECT_NAMES_MAX,
  TEXT,
  TUPLE_ARITY_MAX,
  VERSION,
} from './batch-format.ts'
import { ByteWriter, writeBatchHeader } from './byte-writer.ts'
import { writeTagged } from './tagged/encode-tagged.ts'
import { hasHiddenProperties, hasNamedProperties, isBare } from './extra-properties.ts'
import { asArray, type ColumnValues } from './column-builder.ts'
import { isRecord } from './record-value.ts'
import { refusedRow } from './refused-row.ts'
import { objectSplitter } from './row-builder.ts'
import { writeTexts } from './text/text-pairs.ts'

/**
 * Encodes batches. A column's kind is chosen from its first value. On a mismatch the column falls back to `any`, or the
 * whole batch does if the values could refer to other parts of their row.
 */

/** The thread uses one writer for every batch, because encoding is synchronous. */
const writer = new ByteWriter(1 << 20)
let scratch = new Float64Array(0)
/** The oldest that has all values of the current batch. */
let version = VERSION
/** Shorter columns are written value by value, which is cheaper than creating a typed array. */
const FEW_NUMBERS = 16
/** Fewer objects are not worth generated code. */
const FEW_OBJECTS = 16

/** Encodes one batch of at most 8192 rows. @throws VALUE_REFUSED naming the unserializable value */
export function encodeBatch(rows: readonly unknown[], count: number): Uint8Array {
  writer.reset()
  begin(0, count)
  if (!writeColumn(rows, count, 0)) {
    begin(0, count)
    writeAny(rows, count)
  }
  end(0)
  return writer.copy()
}

/**
 * Encodes a batch of one row that also keeps its shared references, the stacks of its errors, and all its non-enumerable
 * properties. Every decoder reads it, but equal rows may have different bytes. @throws VALUE_REFUSED
 */
export function encodeExactRow(row: unknown): Uint8Array {
  writer.reset()
  begin(0, 1)
  writeAny([row], 1, true)
  end(0)
  return writer.copy()
}

/** Encodes one batch of [key, value] rows from separate columns. */
export function encodePairBatch(keys: ColumnValues, values: ColumnValues, count: number): Uint8Array {
  writer.reset()
  writePairBatch(keys, values, count)
  return writer.copy()
}

/**
 * Encodes many batches of pairs into one buffer.
 * @param fill Calls `write` for each batch, and nothing else of the codec. `write` returns where the batch ends.
 * @returns undefined when `fill` gives up by returning false
 */
export function encodePairBatches(fill: (write: typeof writePairBatch) => boolean): Uint8Array | undefined {
  writer.reset()
  return fill(writePairBatch) ? writer.copy() : undefined
}

function writePairBatch(keys: ColumnValues, values: ColumnValues, count: number): number {
  const start = writer.length
  begin(start, count)
  writer.byte(COLUMN.tuple)
  writer.byte(2)
  if (!writeHalf(keys, count) || !writeHalf(values, count)) {
    begin(start, count)
    writeAny(zipped(asArray(keys, count), asArray(values, count), count), count)
  }
  end(start)
  return writer.length
}

function zipped(keys: readonly unknown[], values: readonly unknown[], count: number): unknown[] {
  return Array.from({ length: count }, (_, i) => [keys[i], values[i]])
}

function writeHalf(column: ColumnValues, count: number): boolean {
  if (isPlain(column)) return writeColumn(column, count, 1)
  if (column instanceof Float64Array) writeFloats(column)
  else writeTexts(writer, column, count)
  return true
}

function isPlain(column: ColumnValues): column is readonly unknown[] {
  return Array.isArray(column)
}

/** @param start A multiple of 8, so that columns are aligned as in a batch by itself. */
function begin(start: number, count: number): void {
  if (count > BATCH_ROWS_MAX) throw new RangeError(`${count} rows do not fit one batch`)
  writer.rewind(start)
  version = VERSION
  writeBatchHeader(writer, count)
  if (writer.length !== start + HEADER_BYTES)
    throw new RangeError('the header has another size than it claims')
}

function end(start: number): void {
  writer.pad(8)
  writer.uint32At(start + 4, writer.length - start)
  if (version !== VERSION) writer.byteAt(start + 2, version)
}

/** Returns false if the values do not fit a column. The caller must then discard the partial output. */
function writeColumn(values: readonly unknown[], count: number, depth: number): boolean {
  const first = values[0]
  if (typeof first === 'string') return writeStrings(values, count) || writeClosed(values, count, depth)
  if (typeof first === 'number') return writeNumbers(values, count) || writeClosed(values, count, depth)
  if (typeof first === 'boolean') return writeBooleans(values, count) || writeClosed(values, count, depth)
  if (first === null || first === undefined) {
    return writeConstant(values, count) || writeClosed(values, count, depth)
  }
  if (typeof first === 'object' && depth < COLUMN_DEPTH_MAX) {
    if (Array.isArray(first)) return writeArrays(values, count, depth)
    if (isRecord(first)) return writeObjects(values, count, depth)
  }
  return writeClosed(values, count, depth)
}

function writeConstant(values: readonly unknown[], count: number): boolean {
  const first = values[0]
  for (let i = 1; i < count; i++) if (values[i] !== first) return false
  if (count === 0 || (first === undefined && !allPresent(values, count))) return false
  writer.byte(first === null ? COLUMN.null : COLUMN.undefined)
  return true
}

function allPresent(values: readonly unknown[], count: number): boolean {
  for (let i = 0; i < count; i++) if (!(i in values)) return false
  return true
}

function writeNumbers(values: readonly unknown[], count: number): boolean {
  if (count <= FEW_NUMBERS) return writeFewNumbers(values, count)
  const floats = floatsFor(count)
  for (let i = 0; i < count; i++) {
    const value = values[i]
    if (typeof value !== 'number') return false
    floats[i] = value
  }
  writeFloats(floats)
  return true
}

/** The same bytes as `writeFloats`. */
function writeFewNumbers(values: readonly unknown[], count: number): boolean {
  let areWhole = true
  for (let i = 0; i < count; i++) {
    const value = values[i]
    if (typeof value !== 'number') return false
    areWhole &&= isInt32(value)
  }
  writer.byte(areWhole ? COLUMN.int32 : COLUMN.float64)
  for (let i = 0; i < count; i++) {
    const value = Number(values[i])
    if (areWhole) writer.uint32(value)
    else writer.alignedFloat64(Number.isNaN(value) ? Number.NaN : value)
  }
  return true
}

/** Returns scratch space for `count` numbers. */
function floatsFor(count: number): Float64Array {
  if (count > scratch.length) scratch = new Float64Array(2 * count)
  return scratch.subarray(0, count)
}

/** Writes numbers, with 32 bits each where that loses nothing. */
function writeFloats(floats: Float64Array): void {
  const count = floats.length
  let wholes = 0
  while (wholes < count && isInt32(floats[wholes]!)) wholes++
  if (wholes === count) {
    writer.byte(COLUMN.int32)
    const ints = writer.int32Array(count)
    for (let i = 0; i < count; i++) ints[i] = floats[i]!
    return
  }
  writer.byte(COLUMN.float64)
  const column = writer.float64Array(count)
  // Canonicalizes NaN, whose bit pattern depends on the code that produced it.
  for (let i = 0; i < count; i++) column[i] = Number.isNaN(floats[i]) ? Number.NaN : floats[i]!
}

function isInt32(value: number): boolean {
  return (value | 0) === value && !Object.is(value, -0)
}

function writeBooleans(values: readonly unknown[], count: number): boolean {
  const start = writer.length
  writer.byte(COLUMN.boolean)
  const bytes = writer.uint8Array(count)
  for (let i = 0; i < count; i++) {
    const value = values[i]
    if (typeof value !== 'boolean') {
      writer.rewind(start)
      return false
    }
    bytes[i] = value ? 1 : 0
  }
  return true
}

/** Joins all strings and writes them once. Lengths count UTF-16 units, so slices of the decoded text are exact. */
function writeStrings(values: readonly unknown[], count: number): boolean {
  let longest = 0
  for (let i = 0; i < count; i++) {
    const value = values[i]
    if (typeof value !== 'string') return false
    if (value.length > longest) longest = value.length
  }
  const strings = values as readonly string[]
  const text = (count === strings.length ? strings : strings.slice(0, count)).join('')
  const utf8Bytes = Buffer.byteLength(text)
  const encoding = utf8Bytes === text.length ? TEXT.latin1 : text.isWellFormed() ? TEXT.utf8 : TEXT.utf16
  const sizeBytes = encoding === TEXT.utf16 ? text.length * 2 : utf8Bytes
  writer.byte(COLUMN.string)
  writer.byte(encoding)
  const lengths = writeWidth(longest)
  writer.uint32(sizeBytes)
  const column = lengths(count)
  for (let i = 0; i < count; i++) column[i] = strings[i]!.length
  writer.text(text, encoding === TEXT.latin1 ? 'latin1' : encoding === TEXT.utf8 ? 'utf8' : 'ucs2', sizeBytes)
  return true
}

/** Writes the width that holds `largest`. The returned function reserves the lengths. */
function writeWidth(largest: number): (count: number) => Uint8Array | Uint16Array | Uint32Array {
  const width = largest < 256 ? 1 : largest < 65536 ? 2 : 4
  writer.byte(width)
  if (width === 1) return count => writer.uint8Array(count)
  return width === 2 ? count => writer.uint16Array(count) : count => writer.uint32Array(count)
}

function writeArrays(values: readonly unknown[], count: number, depth: number): boolean {
  const arity = (values[0] as unknown[]).length
  let total = 0
  let same = true
  for (let i = 0; i < count; i++) {
    const value = values[i]
    if (!Array.isArray(value) || hasNamedProperties(value)) return false
    if (value.length !== arity) same = false
    total += value.length
  }
  const arrays = values as readonly (readonly unknown[])[]
  if (same && arity > 0 && arity <= TUPLE_ARITY_MAX) return writeTuples(arrays, count, arity, depth)
  return total <= LIST_VALUES_MAX && writeLists(arrays, count, total, depth)
}

function writeTuples(
  rows: readonly (readonly unknown[])[],
  count: number,
  arity: number,
  depth: number,
): boolean {
  writer.byte(COLUMN.tuple)
  writer.byte(arity)
  if (writeVectors(rows, count, arity)) return true
  for (let j = 0; j < arity; j++) {
    const column = new Array<unknown>(count)
    for (let i = 0; i < count; i++) {
      const row = rows[i]!
      const value = row[j]
      if (value === undefined && !(j in row)) return false
      column[i] = value
    }
    if (!writeColumn(column, count, depth + 1)) return false
  }
  return true
}

/** Writes all-numeric tuples. The loop must stay monomorphic: after other arrays, V8 would box every number. */
function writeVectors(rows: readonly (readonly unknown[])[], count: number, arity: number): boolean {
  if (!rows[0]!.every(value => typeof value === 'number')) return false
  const floats = floatsFor(count * arity)
  for (let i = 0; i < count; i++) {
    const row = rows[i]!
    for (let j = 0; j < arity; j++) {
      const value = row[j]
      if (typeof value !== 'number') return false
      floats[j * count + i] = value
    }
  }
  for (let j = 0; j < arity; j++) writeFloats(floats.subarray(j * count, (j + 1) * count))
  return true
}

function writeLists(
  rows: readonly (readonly unknown[])[],
  count: number,
  total: number,
  depth: number,
): boolean {
  let longest = 0
  const values = new Array<unknown>(total)
  let next = 0
  for (let i = 0; i < count; i++) {
    const row = rows[i]!
    if (row.length > longest) longest = row.length
    for (let j = 0; j < row.length; j++) {
      const value = row[j]
      if (value === undefined && !(j in row)) return false
      values[next++] = value
    }
  }
  writer.byte(COLUMN.list)
  const lengths = writeWidth(longest)
  writer.uint32(total)
  const column = lengths(count)
  for (let i = 0; i < count; i++) column[i] = rows[i]!.length
  if (total > 0) return writeColumn(values, total, depth + 1)
  writer.byte(COLUMN.null)
  return true
}

function writeObjects(values: readonly unknown[], count: number, depth: number): boolean {
  const names = Object.keys(values[0] as object)
  if (names.length > OBJECT_NAMES_MAX) return false
  for (let i = 0; i < count; i++) {
    const value = values[i]
    if (typeof value !== 'object' || value === null || !isRecordOf(value, names)) return false
    if (hasHiddenProperties(value, names.length)) return false
  }
  const rows = values as readonly Record<string, unknown>[]
  writer.byte(COLUMN.object)
  writer.uint16(names.length)
  for (const name of names) {
    if (name.length > 0xffff) return false
    writer.uint16(name.length)
    writer.text(name, 'ucs2', name.length * 2)
  }
  const columns =
    count < FEW_OBJECTS
      ? names.map(name => rows.slice(0, count).map(row => row[name]))
      : objectSplitter(names)(rows, count)
  return columns.every(column => writeColumn(column, count, depth + 1))
}

/**
 * Whether an object is a record with exactly these keys, in order. It uses for-in, which V8 caches per hidden class.
 */
function isRecordOf(value: object, names: readonly string[]): boolean {
  if (Object.getPrototypeOf(value) !== Object.prototype)
    return isRecord(value) && !isBare(value) && hasOwnNames(value, names)
  let next = 0
  for (const name in value) if (name !== names[next++]) return false
  return next === names.length
}

/** For class instances, where for-in would include inherited keys. */
function hasOwnNames(value: object, names: readonly string[]): boolean {
  const own = Object.keys(value)
  return own.length === names.length && own.every((name, i) => name === names[i])
}

/**
 * Writes a column through `any` when none of its values can refer to another part of its row: a cycle that leaves the
 * column would be cut. Otherwise the caller writes the whole batch through `any`.
 */
function writeClosed(values: readonly unknown[], count: number, depth: number): boolean {
  if (depth === 0) return false
  for (let i = 0; i < count; i++) if (!isClosed(values[i])) return false
  writeAny(values, count)
  return true
}

function isClosed(value: unknown): boolean {
  if (typeof value !== 'object' || value === null)
    return typeof value !== 'function' && typeof value !== 'symbol'
  return types.isDate(value) || ArrayBuffer.isView(value) || isTemporal(value)
}

function writeAny(values: readonly unknown[], count: number, isExact = false): void {
  writer.byte(COLUMN.any)
  try {
    version = Math.max(version, writeTagged(writer, values, count, isExact).version)
  } catch (error) {
    if (hasCode(error, 'TOO_LARGE')) throw error
    throw refusedRow(count === values.length ? values : values.slice(0, count), error)
  }
}
