import { isAscii } from 'node:buffer'
import type { DuckDBType, DuckDBValue } from '@duckdb/node-api'
import type * as Bindings from '@duckdb/node-bindings'
import { invariant } from '../../../base/errors.ts'
import { textDecoderOf } from '../../../rdd/io/formats/stored-values.ts'
import type { RowOptions } from '../../../rdd/plan/fragment.ts'
import { objectBuilder } from '../../../rows/codec/row-builder.ts'
import { datesOfDays, datesOfMicroseconds, numbersOfInt64 } from './integer-vectors.ts'
import { libraryVector, type Library } from '../library.ts'

/** Reads DuckDB's vectors in the layout of its C API. The library makes a native call for each long string. */

interface ColumnReader {
  duckdb: Library
  api: typeof Bindings
  /** Converts the library's values to those of rows. */
  convert: (value: DuckDBValue) => unknown
  /** Those that `convert` follows. */
  options: RowOptions
  /** Slices strings from a common text. That is faster, but each keeps the whole text alive. */
  slicesText?: boolean
}

export interface Vector {
  handle: Bindings.Vector
  type: DuckDBType
  size: number
}

export type Repeats = { rows: number[]; picks: Int32Array }

/** A string's entry is its length, then its bytes or a prefix and a pointer. A list's is its offset and length. */
export const ENTRY_BYTES = 16
export const INLINED_BYTES_MAX = 12
/** Bounds the copy of adjacent strings. */
const RUN_BYTES_MAX = 2 ** 20
/** The bytes between two strings are safe to copy while they are fewer than a page: each shares a page with a string. */
const GAP_BYTES_MAX = 1_024

const runEntry = new Uint32Array(4)
let runVector: Bindings.Vector | undefined

/** The values at the indices `rows`. Other entries and those of nulls may be uninitialized, so they are never read. */
export function vectorValues(reader: ColumnReader, vector: Vector, rows: number[]): unknown[] {
  if (rows.length === 0) return []
  // The bindings return null for a vector without nulls.
  const validity: Uint8Array | null = reader.api.vector_get_validity(vector.handle, (vector.size + 7) >> 3)
  if (validity === null) return validValues(reader, vector, rows)
  const isValid = (row: number): boolean => (validity[row >> 3]! & (1 << (row & 7))) !== 0
  const values = validValues(reader, vector, rows.filter(isValid))
  let next = 0
  return values.length === rows.length ? values : rows.map(row => (isValid(row) ? values[next++] : null))
}

function validValues(reader: ColumnReader, { handle, type, size }: Vector, rows: number[]): unknown[] {
  const { duckdb, api, convert, options } = reader
  const words = (each: number): Int32Array => {
    const { buffer, byteOffset } = api.vector_get_data(handle, 4 * each * size)
    return new Int32Array(buffer, byteOffset, each * size)
  }
  let items: ReturnType<typeof libraryVector> | undefined
  const slowly = (row: number): unknown => convert((items ??= libraryVector(handle, size, type)).getItem(row))
  const entries = (): Uint32Array => {
    const { buffer, byteOffset } = api.vector_get_data(handle, size * ENTRY_BYTES)
    return new Uint32Array(buffer, byteOffset, 4 * size)
  }
  if (type.typeId === duckdb.DuckDBTypeId.SQLNULL) return rows.map(() => null)
  if (type.typeId === duckdb.DuckDBTypeId.VARCHAR) return strings(reader, handle, entries(), rows)
  if (type.typeId === duckdb.DuckDBTypeId.LIST) {
    const count = api.list_vector_get_size(handle)
    const child = { handle: api.list_vector_get_child(handle), type: type.valueType, size: count }
    return lists(entries(), rows, indices => vectorValues(reader, child, indices))
  }
  if (type.typeId === duckdb.DuckDBTypeId.STRUCT) {
    const fields = type.entryTypes.map((field, index) =>
      vectorValues(reader, { handle: api.struct_vector_get_child(handle, index), type: field, size }, rows),
    )
    return objectBuilder(type.entryNames, 'sql')(fields, rows.length)
  }
  if (type.typeId === duckdb.DuckDBTypeId.INTEGER) {
    const numbers = words(1)
    return rows.map(row => numbers[row])
  }
  if (type.typeId === duckdb.DuckDBTypeId.BIGINT) {
    if (options.integers === 'number') return numbersOfInt64(words(2), rows, slowly)
    const { buffer, byteOffset } = words(2)
    const bigints = new BigInt64Array(buffer, byteOffset, size)
    return rows.map(row => bigints[row])
  }
  if (options.dates !== 'string') {
    if (type.typeId === duckdb.DuckDBTypeId.DATE) return datesOfDays(words(1), rows, slowly)
    if (type.typeId === duckdb.DuckDBTypeId.TIMESTAMP || type.typeId === duckdb.DuckDBTypeId.TIMESTAMP_TZ)
      return datesOfMicroseconds(words(2), rows, options.dates === undefined, slowly)
  }
  if (type.typeId === duckdb.DuckDBTypeId.FLOAT || type.typeId === duckdb.DuckDBTypeId.DOUBLE) {
    const isSingle = type.typeId === duckdb.DuckDBTypeId.FLOAT
    const { buffer, byteOffset } = api.vector_get_data(handle, (isSingle ? 4 : 8) * size)
    return floatsAt(
      isSingle ? new Float32Array(buffer, byteOffset, size) : new Float64Array(buffer, byteOffset, size),
      rows,
    )
  }
  return rows.map(slowly)
}

/** A loop that also saw other values would box each number, which triples the size of an embedding. */
function floatsAt(floats: Float32Array | Float64Array, rows: number[]): number[] {
  const values = new Array<number>(rows.length)
  for (let at = 0; at < rows.length; at++) values[at] = floats[rows[at]!]!
  return values
}

/** @param words Four for each entry. DuckDB runs only on little-endian machines. */
function lists(words: Uint32Array, rows: number[], itemsAt: (indices: number[]) => unknown[]): unknown[] {
  const indices: number[] = []
  for (const row of rows)
    for (let item = 0; item < words[4 * row + 2]!; item++) indices.push(words[4 * row]! + item)
  const items = itemsAt(indices)
  let next = 0
  return rows.map(row => items.slice(next, (next += words[4 * row + 2]!)))
}

function strings(
  { api, slicesText }: ColumnReader,
  handle: Bindings.Vector,
  words: Uint32Array,
  rows: number[],
): string[] {
  const inlined = textDecoderOf(words)
  let run = { text: inlined, start: 0, last: -1 }
  // V8 would move a literal to the old generation, where it keeps its strings alive long after their chunk.
  const values = new Array<string>(rows.length)
  /** The first row of each run, by the low half of its pointer. The values of a dictionary repeat their pointers. */
  const firstRows = new Map<number, number>()
  for (let index = 0; index < rows.length; index++) {
    const row = rows[index]!
    const length = words[4 * row]!
    if (length <= INLINED_BYTES_MAX) {
      values[index] = inlined(ENTRY_BYTES * row + 4, ENTRY_BYTES * row + 4 + length)
      continue
    }
    const pointer = words[4 * row + 2]!
    if (index > run.last) {
      const earlier = firstRows.get(pointer | 0)
      const other = earlier === undefined ? -1 : 4 * rows[earlier]!
      if (earlier !== undefined && words[other] === length && words[other + 3] === words[4 * row + 3]) {
        values[index] = values[earlier]!
        continue
      }
      firstRows.set(pointer | 0, index)
      const { last, sizeBytes } = runFrom(words, rows, index)
      const bytes = last === index ? bytesAt(api, handle, row) : bytesFrom(api, words, row, sizeBytes)
      const ascii =
        slicesText && last > index && isAscii(bytes) ? textDecoderOf(bytes)(0, sizeBytes) : undefined
      const text =
        ascii === undefined ? textDecoderOf(bytes) : (from: number, to: number) => ascii.slice(from, to)
      run = { text, start: pointer, last }
    }
    values[index] = run.text(pointer - run.start, pointer - run.start + length)
  }
  return values
}

function bytesAt(api: typeof Bindings, vector: Bindings.Vector, row: number): Uint8Array {
  const bytes = api.vector_get_string_data(vector, row)
  invariant(bytes !== null, 'a string that is read is not null')
  return bytes
}

/** Copies the bytes that begin with a long string. The bindings copy one string in a call, so they get a longer entry. */
function bytesFrom(api: typeof Bindings, words: Uint32Array, row: number, sizeBytes: number): Uint8Array {
  runVector ??= api.create_vector(api.create_logical_type(api.Type.BLOB), 1)
  runEntry[0] = sizeBytes
  for (let word = 1; word < 4; word++) runEntry[word] = words[4 * row + word]!
  api.copy_data_to_vector(runVector, 0, runEntry.buffer, 0, ENTRY_BYTES)
  return bytesAt(api, runVector, 0)
}

/** The long strings from `rows[first]` on that follow each other in memory. One call fetches them. */
function runFrom(words: Uint32Array, rows: number[], first: number): { last: number; sizeBytes: number } {
  const start = 4 * rows[first]!
  const run = { last: first, sizeBytes: 0 }
  for (let index = first; index < rows.length && run.sizeBytes < RUN_BYTES_MAX; index++) {
    const at = 4 * rows[index]!
    if (words[at]! <= INLINED_BYTES_MAX) continue
    // The halves are compared separately, because a pointer may exceed 2^53.
    const gap = words[at + 2]! - words[start + 2]! - run.sizeBytes
    if (gap < 0 || gap > GAP_BYTES_MAX || words[at + 3] !== words[start + 3]) break
    run.sizeBytes += gap + words[at]!
    run.last = index
  }
  return run
}

/**
 * Finds the rows with identical entries, as equal short strings have. `rows` are the first of each kind, and `picks`
 * has each row's index in them. Undefined if nearly all of the first rows differ.
 */
export function repeatedStrings(api: typeof Bindings, { handle, size }: Vector): Repeats | undefined {
  const validity: Uint8Array | null = api.vector_get_validity(handle, (size + 7) >> 3)
  const { buffer, byteOffset } = api.vector_get_data(handle, size * ENTRY_BYTES)
  const words = new Int32Array(buffer, byteOffset, 4 * size)
  const rows = [0]
  const picks = new Int32Array(size)
  const slots = new Int16Array(2 ** 10)
  for (let row = 0, at = 0; row < size; row++, at += 4) {
    if (validity !== null && (validity[row >> 3]! & (1 << (row & 7))) === 0) words.fill(-1, at, at + 4)
    const slot = Math.imul(words[at + 1]! ^ words[at + 2]! ^ words[at + 3]!, 0x9e3779b1) >>> 22
    const other = 4 * rows[slots[slot]!]!
    let difference = 0
    for (let word = 0; word < 4; word++) difference |= words[at + word]! ^ words[other + word]!
    if (difference !== 0) slots[slot] = rows.push(row) - 1
    picks[row] = slots[slot]!
    if (row === 256 && rows.length > 240) return undefined
  }
  return { rows, picks }
}
