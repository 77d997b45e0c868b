import type * as Bindings from '@duckdb/node-bindings'
import { invariant } from '../../base/errors.ts'
import type { LeafColumn } from '../../rdd/io/formats/parquet/writer/leaf-column.ts'
import { sqlName, type ColumnType, type LeafType } from '../../rdd/io/formats/schema/column-types.ts'
import { ENTRY_BYTES, INLINED_BYTES_MAX } from '../duckdb/vector-values.ts'

/** Fills DuckDB's vectors from the leaves of a Parquet column writer, which has checked and encoded the values. */

/** Where a vector is in its type, in Parquet's levels. */
interface Depth {
  /** The lowest definition level that has an entry in the vector. */
  entry: number
  /** The definition level of a null. */
  definition: number
  repetition: number
}

/** The types that DuckDB stores in fewer bytes than Parquet. */
const NARROW = { 1: /^(?:TINYINT|BOOLEAN)/, 2: /^(?:SMALLINT|DECIMAL\([1-4],)/ }

/**
 * @param leaves Those of the type are removed from its start.
 * @param picks For each row, the number of the written value that it gets. By default, each has its own.
 * @internal
 */
export function fillVector(
  api: typeof Bindings,
  vector: Bindings.Vector,
  type: ColumnType,
  leaves: LeafColumn[],
  picks: Int32Array | undefined,
  depth: Depth = { entry: 0, definition: 0, repetition: 0 },
): void {
  const { definition, repetition } = depth
  const positions = positionsOf(leaves[0]!, depth, picks)
  if (positions.includes(-1)) {
    const mask = new Uint8Array((positions.length + 7) >> 3)
    for (let row = 0; row < positions.length; row++)
      if (positions[row]! >= 0) mask[row >> 3]! |= 1 << (row & 7)
    api.vector_ensure_validity_writable(vector)
    api.copy_data_to_vector_validity(vector, 0, mask.buffer, 0, mask.length)
  }
  if (type.kind === 'struct') {
    const inner = { ...depth, definition: definition + 1 }
    for (const [at, field] of [...type.fields.values()].entries())
      fillVector(api, api.struct_vector_get_child(vector, at), field, leaves, picks, inner)
  } else if (type.kind === 'list' || type.kind === 'map') {
    const { entries, items } = listEntries(leaves[0]!, depth)
    copyValues(api, vector, entries, positions, ENTRY_BYTES)
    api.list_vector_reserve(vector, items)
    api.list_vector_set_size(vector, items)
    const child = api.list_vector_get_child(vector)
    const inner = { entry: definition + 2, definition: definition + 2, repetition: repetition + 1 }
    if (type.kind === 'list') return fillVector(api, child, type.item, leaves, undefined, inner)
    // A key is never null, so it has no definition level of its own.
    const keys = { ...inner, definition: definition + 1 }
    fillVector(api, api.struct_vector_get_child(child, 0), type.key, leaves, undefined, keys)
    fillVector(api, api.struct_vector_get_child(child, 1), type.value, leaves, undefined, inner)
  } else fillLeaf(api, vector, type, leaves.shift()!, positions)
}

/** For each entry of the vector, its position among the values that are not null, or -1. */
function positionsOf(leaf: LeafColumn, depth: Depth, picks: Int32Array | undefined): Int32Array {
  const { definitions, repetitions, levels } = leaf
  const positions = new Int32Array(levels)
  let count = 0
  for (let at = 0, next = 0; at < levels; at++)
    if (repetitions[at]! <= depth.repetition && definitions[at]! >= depth.entry)
      positions[count++] = definitions[at]! > depth.definition ? next++ : -1
  return picks?.map(pick => positions[pick]!) ?? positions.subarray(0, count)
}

/** The offset and length of each list that is not null, in two words each. */
function listEntries(leaf: LeafColumn, depth: Depth): { entries: ArrayBuffer; items: number } {
  const words = new Uint32Array(4 * leaf.levels)
  let items = 0
  for (let at = 0, entry = -4; at < leaf.levels; at++) {
    const defined = leaf.definitions[at]! - depth.definition
    if (defined <= 0 || leaf.repetitions[at]! > depth.repetition + 1) continue
    if (leaf.repetitions[at]! <= depth.repetition) words[(entry += 4)] = items
    if (defined > 1) words[entry + 2] = ++items - words[entry]!
  }
  return { entries: words.buffer, items }
}

function fillLeaf(
  api: typeof Bindings,
  vector: Bindings.Vector,
  type: LeafType,
  leaf: LeafColumn,
  positions: Int32Array,
): void {
  const { bytes, view, length, values, place } = leaf
  if (values === 0) return
  if (place.element.type === 'BYTE_ARRAY')
    return copyValues(api, vector, stringEntries(api, vector, leaf), positions, ENTRY_BYTES)
  const name = sqlName(type)
  const stride = length / values
  if (place.element.converted_type === 'TIMESTAMP_MILLIS')
    for (let at = 0; at < length; at += stride)
      view.setBigInt64(at, 1_000n * view.getBigInt64(at, true), true)
  // Parquet's 128-bit values are big-endian. DuckDB flips the first bit of a UUID, to sort it as a signed integer.
  for (let at = 0; stride === 16 && at < length; at += stride) {
    if (name === 'UUID') bytes[at]! ^= 0x80
    bytes.subarray(at, at + stride).reverse()
  }
  const width = NARROW[1].test(name) ? 1 : NARROW[2].test(name) ? 2 : stride
  copyValues(api, vector, bytes.buffer, positions, width, stride)
}

/** Gives DuckDB the bytes of all strings as one, which the vector then owns, and returns entries that point into it. */
function stringEntries(api: typeof Bindings, vector: Bindings.Vector, leaf: LeafColumn): ArrayBuffer {
  const { bytes, view, length, values } = leaf
  const entries = new Uint8Array(ENTRY_BYTES * values)
  const words = new Uint32Array(entries.buffer)
  let hasLong = false
  for (let entry = 0, at = 0; entry < values; entry++) {
    const size = (words[4 * entry] = view.getUint32(at, true))
    // DuckDB accepts only UTF-8, which the bytes of a length may not be.
    view.setUint32(at, 0)
    at += 4
    const isLong = size > INLINED_BYTES_MAX
    for (let byte = isLong ? 3 : size - 1; byte >= 0; byte--)
      entries[ENTRY_BYTES * entry + 4 + byte] = bytes[at + byte]!
    if (isLong) words[4 * entry + 2] = at
    hasLong ||= isLong
    at += size
  }
  if (!hasLong) return entries.buffer
  api.vector_assign_string_element_len(vector, 0, bytes.subarray(0, length))
  const [size, , low = 0, high = 0] = new Uint32Array(
    new Uint8Array(api.vector_get_data(vector, ENTRY_BYTES)).buffer,
  )
  invariant(size === length, 'DuckDB has stored the strings')
  for (let at = 0; at < words.length; at += 4) {
    if (words[at]! <= INLINED_BYTES_MAX) continue
    const sum = low + words[at + 2]!
    words[at + 2] = sum
    words[at + 3] = high + Math.floor(sum / 2 ** 32)
  }
  return entries.buffer
}

/** Copies the first `width` bytes of each entry's value. Those of nulls become zeros. */
function copyValues(
  api: typeof Bindings,
  vector: Bindings.Vector,
  values: ArrayBuffer,
  positions: Int32Array,
  width: number,
  stride = width,
): void {
  const Units = width < 4 ? Uint8Array : Uint32Array
  const unit = Units.BYTES_PER_ELEMENT
  const [size, step] = [width / unit, stride / unit]
  const from = new Units(values, 0, Math.floor(values.byteLength / unit))
  const to = new Units(size * positions.length)
  for (let row = 0; row < positions.length; row++)
    for (let at = 0; at < size && positions[row]! >= 0; at++)
      to[size * row + at] = from[step * positions[row]! + at]!
  if (to.length > 0) api.copy_data_to_vector(vector, 0, to.buffer, 0, to.byteLength)
}
