import type * as Bindings from '@duckdb/node-bindings'
import { invariant } from '../../base/errors.ts'
import type { LeafColumn } from '../../rdd/io/formats/parquet/writer/leaf-column.ts'
import type { DeclaredType } from '../../rows/types/declared-types.ts'
import { ENTRY_BYTES, INLINED_BYTES_MAX } from '../duckdb/values/vector-values.ts'

type Api = typeof Bindings

/** Moves the texts and blobs of one result vector into DuckDB while it is computed, so that they are held only once. @internal */
export class ResultStrings {
  readonly #api: Api
  readonly #columns: { leaf: LeafColumn; vector: Bindings.Vector; entries: Uint8Array<ArrayBuffer>[] }[]

  constructor(api: Api, output: Bindings.Vector, type: DeclaredType, leaves: readonly LeafColumn[]) {
    this.#api = api
    this.#columns = leafVectors(api, output, type)
      .map((vector, at) => ({ leaf: leaves[at]!, vector, entries: [] }))
      .filter(({ leaf }) => leaf.place.element.type === 'BYTE_ARRAY')
  }

  /** Takes the strings out of each leaf that holds more than this. Its levels stay. */
  storeAbove(bytes: number): void {
    for (const { leaf, vector, entries } of this.#columns) {
      if (leaf.length <= bytes) continue
      entries.push(stringEntries(this.#api, vector, leaf))
      leaf.length = 0
      leaf.values = 0
    }
  }

  /** The entries of a leaf's stored strings. Undefined if it has none. */
  entriesOf(leaf: LeafColumn): ArrayBuffer | undefined {
    const entries = this.#columns.find(each => each.leaf === leaf)?.entries ?? []
    return entries.length < 2 ? entries[0]?.buffer : new Uint8Array(Buffer.concat(entries)).buffer
  }
}

/** The vectors of a type's scalars, in the order of its leaves. */
function leafVectors(api: Api, vector: Bindings.Vector, type: DeclaredType): Bindings.Vector[] {
  const ofFields = (struct: Bindings.Vector, types: DeclaredType[]): Bindings.Vector[] =>
    types.flatMap((each, at) => leafVectors(api, api.struct_vector_get_child(struct, at), each))
  // The strings are stored through a vector's first entry, which an empty list lacks.
  if (type.kind === 'list' || type.kind === 'map') api.list_vector_set_size(vector, 1)
  if (type.kind === 'list') return leafVectors(api, api.list_vector_get_child(vector), type.item)
  if (type.kind === 'map') return ofFields(api.list_vector_get_child(vector), [type.key, type.value])
  if (type.kind !== 'struct') return [vector]
  const types = type.fields.map(field => field.type)
  return ofFields(vector, types)
}

/** Gives DuckDB the bytes of all strings as one, which the vector then owns, and returns entries that point into it. */
function stringEntries(
  api: Api,
  vector: Bindings.Vector,
  { bytes, view, length, values }: LeafColumn,
): Uint8Array<ArrayBuffer> {
  const words = new Uint32Array(4 * values)
  const entries = new Uint8Array(words.buffer)
  for (let word = 0, at = 4; word < words.length; word += 4) {
    const size = (words[word] = view.getUint32(at - 4, true))
    // DuckDB accepts only UTF-8, which the bytes of a length may not be.
    view.setUint32(at - 4, 0)
    if (size > INLINED_BYTES_MAX) {
      words[word + 1] = view.getUint32(at, true)
      words[word + 2] = at
    } else for (let byte = 0; byte < size; byte++) entries[4 * word + 4 + byte] = bytes[at + byte]!
    at += size + 4
  }
  api.vector_assign_string_element_len(vector, 0, bytes.subarray(0, length))
  const stored = Buffer.from(api.vector_get_data(vector, ENTRY_BYTES))
  invariant(stored.readUint32LE(0) === length, 'DuckDB has stored the strings')
  const low = stored.readUint32LE(8)
  const high = stored.readUint32LE(12)
  for (let word = 0; word < words.length; word += 4) {
    if (words[word]! <= INLINED_BYTES_MAX) continue
    words[word + 3] = low + words[word + 2]! < 2 ** 32 ? high : high + 1
    words[word + 2]! += low
  }
  return entries
}
