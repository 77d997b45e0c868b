import type * as Bindings from '@duckdb/node-bindings'
import { invariant } from '../../base/errors.ts'
import type { LeafColumn } from '../../rdd/io/formats/parquet/writer/leaf-column.ts'
import type { DeclaredScalar, DeclaredType } from '../../rows/types/declared-types.ts'
import { ENTRY_BYTES } from '../duckdb/values/vector-values.ts'
import type { ResultStrings } from './result-strings.ts'

/** Fills DuckDB's vectors from the leaves of a Parquet column writer, which has checked and encoded the values. */

interface Target {
  api: typeof Bindings
  strings: ResultStrings
  vector: Bindings.Vector
  /** For each row, the number of the written value that it gets. By default, each has its own. */
  picks?: Int32Array | undefined
}

/** A vector's place in its type, in Parquet's levels. Definition levels from `entry` to `definition` are its nulls. */
const TOP = { entry: 0, definition: 0, repetition: 0 }

/** @param leaves Those of the type are removed from its start. @internal */
export function fillVector(target: Target, type: DeclaredType, leaves: LeafColumn[], depth = TOP): void {
  const { api, strings, vector } = target
  const { definition, repetition } = depth
  const sources = sourcesOf(leaves[0]!, depth, target.picks)
  if (sources.includes(-1)) {
    const mask = new Uint8Array((sources.length + 7) >> 3)
    for (let row = 0; row < sources.length; row++) if (sources[row]! >= 0) mask[row >> 3]! |= 1 << (row & 7)
    api.vector_ensure_validity_writable(vector)
    api.copy_data_to_vector_validity(vector, 0, mask.buffer, 0, mask.length)
  }
  if (type.kind === 'struct') {
    const inner = { ...depth, definition: definition + 1 }
    for (const [at, field] of type.fields.entries())
      fillVector({ ...target, vector: api.struct_vector_get_child(vector, at) }, field.type, leaves, inner)
  } else if (type.kind === 'list' || type.kind === 'map') {
    copyValues(target, listEntries(target, leaves[0]!, depth), sources, ENTRY_BYTES)
    const items = api.list_vector_get_child(vector)
    const inner = { entry: definition + 2, definition: definition + 2, repetition: repetition + 1 }
    if (type.kind === 'list') return fillVector({ api, strings, vector: items }, type.item, leaves, inner)
    // A key is never null, so it has no definition level of its own.
    const keys = { ...inner, definition: definition + 1 }
    fillVector({ api, strings, vector: api.struct_vector_get_child(items, 0) }, type.key, leaves, keys)
    fillVector({ api, strings, vector: api.struct_vector_get_child(items, 1) }, type.value, leaves, inner)
  } else fillLeaf(target, type, leaves.shift()!, sources)
}

/** For each entry of the vector, its position among the values that are not null, or -1. */
function sourcesOf(leaf: LeafColumn, depth: typeof TOP, picks: Int32Array | undefined): Int32Array {
  const { definitions, repetitions, levels } = leaf
  const sources = new Int32Array(levels)
  let count = 0
  for (let at = 0, next = 0; at < levels; at++)
    if (repetitions[at]! <= depth.repetition && definitions[at]! >= depth.entry)
      sources[count++] = definitions[at]! > depth.definition ? next++ : -1
  if (picks === undefined) return sources.subarray(0, count)
  return sources.includes(-1) ? picks.map(pick => sources[pick]!) : picks
}

/** Reserves the items, and returns the offset and length of each list that is not null. */
function listEntries({ api, vector }: Target, leaf: LeafColumn, depth: typeof TOP): ArrayBuffer {
  const words = new Uint32Array(4 * leaf.levels)
  let items = 0
  for (let at = 0, entry = -4; at < leaf.levels; at++) {
    const defined = leaf.definitions[at]! - depth.definition
    if (defined <= 0 || leaf.repetitions[at]! > depth.repetition + 1) continue
    if (leaf.repetitions[at]! <= depth.repetition) words[(entry += 4)] = items
    if (defined > 1) words[entry + 2] = ++items - words[entry]!
  }
  api.list_vector_reserve(vector, items)
  api.list_vector_set_size(vector, items)
  invariant(api.list_vector_get_size(vector) === items, 'DuckDB has room for the items')
  return words.buffer
}

function fillLeaf(target: Target, type: DeclaredScalar, leaf: LeafColumn, sources: Int32Array): void {
  const entries = target.strings.entriesOf(leaf)
  if (entries !== undefined) return copyValues(target, entries, sources, ENTRY_BYTES)
  const { bytes, length, values } = leaf
  if (values === 0) return
  const step = length / values
  // Parquet's 128-bit values are big-endian. DuckDB flips the first bit of a UUID, to sort it as a signed integer.
  if (type.kind === 'uuid') for (let at = 0; at < length; at += step) bytes[at]! ^= 0x80
  if (step === 16) for (let at = 0; at < length; at += step) bytes.subarray(at, at + step).reverse()
  copyValues(target, bytes.buffer, sources, widthOf(type, step), step)
}

/** The bytes of a value in DuckDB. They differ from `storedBytes` because Parquet has no integers below 32 bits. */
function widthOf(type: DeclaredScalar, storedBytes: number): number {
  if (type.kind === 'integer') return type.bits / 8
  return type.kind === 'decimal' && type.precision <= 4 ? 2 : storedBytes
}

/** Copies the first `width` bytes of each entry's value. Those of nulls become zeros. */
function copyValues(to: Target, values: ArrayBuffer, sources: Int32Array, width: number, step = width): void {
  if (width === step && to.picks === undefined && sources.at(-1) === sources.length - 1)
    return to.api.copy_data_to_vector(to.vector, 0, values, 0, width * sources.length)
  const [Units, unit] = width < 4 ? [Uint8Array, 1] : [Uint32Array, 4]
  const size = width / unit
  const stride = step / unit
  const from = new Units(values, 0, Math.floor(values.byteLength / unit))
  const data = new Units(size * sources.length)
  for (let at = 0; at < size; at++)
    for (let row = 0; row < sources.length; row++)
      if (sources[row]! >= 0) data[size * row + at] = from[stride * sources[row]! + at]!
  if (data.length > 0) to.api.copy_data_to_vector(to.vector, 0, data.buffer, 0, data.byteLength)
}
