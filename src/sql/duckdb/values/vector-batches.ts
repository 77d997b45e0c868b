import type * as Bindings from '@duckdb/node-bindings'
import type { Library } from '../library.ts'
import { ENTRY_BYTES, type Vector } from './vector-values.ts'

/** An approximate limit on the bytes of a vector's values that are held outside DuckDB at once. */
export const BATCH_BYTES = 4 * 2 ** 20

interface Reader {
  duckdb: Library
  api: typeof Bindings
}

/** The bytes of a row's value beyond its entry in the vector. */
type Measure = (row: number) => number

/** Divides rows into runs whose values are converted to JavaScript together. */
export function batchesOf(reader: Reader, vectors: readonly Vector[], rows: number[]): number[][] {
  const measure = measureOfAll(reader, vectors)
  if (measure === undefined) return [rows]
  const batches: number[][] = []
  let start = 0
  let bytes = 0
  for (let at = 0; at < rows.length; at++) {
    bytes += measure(rows[at]!)
    if (bytes < BATCH_BYTES && at < rows.length - 1) continue
    batches.push(at + 1 - start === rows.length ? rows : rows.slice(start, at + 1))
    start = at + 1
    bytes = 0
  }
  return batches
}

/** Undefined if all values are small and of a fixed size. */
function measureOfAll(reader: Reader, vectors: readonly Vector[]): Measure | undefined {
  const measures = vectors.flatMap(vector => measureOf(reader, vector) ?? [])
  if (measures.length < 2) return measures[0]
  return row => {
    let bytes = 0
    for (const measure of measures) bytes += measure(row)
    return bytes
  }
}

function measureOf(reader: Reader, vector: Vector): Measure | undefined {
  const measure = vector.size === 0 ? undefined : measureOfValid(reader, vector)
  if (measure === undefined) return undefined
  const validity: Uint8Array | null = reader.api.vector_get_validity(vector.handle, (vector.size + 7) >> 3)
  // The entry of a NULL may be uninitialized.
  return validity === null ? measure : row => (validity[row >> 3]! & (1 << (row & 7)) ? measure(row) : 0)
}

function measureOfValid(reader: Reader, { handle, type, size }: Vector): Measure | undefined {
  const { api, duckdb } = reader
  const entries = (): Uint32Array => {
    const { buffer, byteOffset } = api.vector_get_data(handle, size * ENTRY_BYTES)
    return new Uint32Array(buffer, byteOffset, 4 * size)
  }
  switch (type.typeId) {
    case duckdb.DuckDBTypeId.VARCHAR:
    case duckdb.DuckDBTypeId.BLOB: {
      const words = entries()
      return row => words[4 * row]!
    }
    case duckdb.DuckDBTypeId.STRUCT:
      return measureOfAll(
        reader,
        type.entryTypes.map((field, at) => ({
          handle: api.struct_vector_get_child(handle, at),
          type: field,
          size,
        })),
      )
    case duckdb.DuckDBTypeId.LIST:
    case duckdb.DuckDBTypeId.MAP: {
      const words = entries()
      const item = measureOf(reader, {
        handle: api.list_vector_get_child(handle),
        type:
          'keyType' in type ? duckdb.STRUCT({ key: type.keyType, value: type.valueType }) : type.valueType,
        size: api.list_vector_get_size(handle),
      })
      return row => bytesOfItems(item, words[4 * row]!, words[4 * row + 2]!)
    }
    case duckdb.DuckDBTypeId.ARRAY: {
      const { valueType, length } = type
      const item = measureOf(reader, {
        handle: api.array_vector_get_child(handle),
        type: valueType,
        size: size * length,
      })
      return row => bytesOfItems(item, row * length, length)
    }
    default:
      return undefined
  }
}

function bytesOfItems(measure: Measure | undefined, first: number, count: number): number {
  let bytes = ENTRY_BYTES * count
  if (measure !== undefined) for (let item = first; item < first + count; item++) bytes += measure(item)
  return bytes
}
