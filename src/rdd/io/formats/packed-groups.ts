import { droppedBuffers } from '../../../base/process/garbage.ts'
import { decodeRows, encodeRows } from '../../../rows/index.ts'
import type { StreamFunction } from '../../task/stream-step.ts'
import { BATCH_BYTES, RowPacker, unpackRows, type Packed } from './packed-rows.ts'
import { inferredTypes, SchemaInferrer, type Inference } from './schema/row-schema.ts'
import { PackedGroup, type ParquetEncoding } from './parquet/parquet-bytes.ts'
import type { EncodedGroup, RowGroupWriter } from './parquet/writer/row-group.ts'

/**
 * The fast path for writing Parquet with inferred columns. The final types are known only after all partitions, so each
 * partition encodes its row groups with the types that it has seen so far, and these are cached. They nearly always
 * have the final types, so the task that writes the file only copies bytes.
 */

/** About what a column chunk adds to the footer of its file. */
const CHUNK_METADATA_BYTES = 80

/** A slice of an encoded row group. The name of its field `piece` is stored in shuffled rows. */
interface RowGroupChunk {
  piece: Uint8Array
  isLast: boolean
}

/** Like `packRows`, which takes over from the first row whose types may depend on other partitions. */
export function packGroups(
  operator: string,
  inference: Inference,
  encoding: ParquetEncoding,
): StreamFunction {
  return async function* (chunks, _partition, _signal, task) {
    const { RowGroupWriter } = await import('./parquet/writer/index.ts')
    const { codec = 'SNAPPY', rowGroupRows } = encoding
    const inferrer = new SchemaInferrer(inference)
    const packer = new RowPacker('parquet', operator, inference, inferrer, task)
    const options = { columns: {}, codec, rowGroupRows, operator, option: 'types' } as const
    const writer = new RowGroupWriter({ ...options, declared: inference.declared }, task)
    let isDirect = false
    let count = 0
    let columnBytes: Map<string, number> | undefined = new Map()
    for await (const rows of chunks) {
      for (const row of rows) {
        const hasChanged = inferrer.add(row)
        if (++count === 1 || (isDirect && hasChanged)) {
          const types = inferredTypes(inferrer.schema(), inference.types)
          isDirect = inferrer.isSimple && Object.keys(types).length > 0
          if (!isDirect || !writer.canRetype(types)) yield* rowGroupChunks(writer, columnBytes)
          if (isDirect) writer.retype(types)
          else columnBytes = undefined
        }
        if (isDirect) {
          if (writer.add(row)) yield* rowGroupChunks(writer, columnBytes)
        } else if (packer.add(row)) yield [packer.take()]
      }
    }
    yield* rowGroupChunks(writer, columnBytes)
    yield [packer.take(), { ...inferrer.schema(), rows: count, columnBytes }]
  }
}

function* rowGroupChunks(
  writer: RowGroupWriter,
  sizes: Map<string, number> | undefined,
): Generator<RowGroupChunk[], void> {
  if (writer.rows === 0) return
  const group = writer.take()
  for (const [name, { chunks }] of group.columns)
    for (const { bytes } of chunks)
      sizes?.set(name, (sizes.get(name) ?? 0) + bytes.length + CHUNK_METADATA_BYTES)
  const bytes = encodeRows([group])
  for (let at = 0; at < bytes.length; at += BATCH_BYTES)
    yield [{ piece: bytes.subarray(at, at + BATCH_BYTES), isLast: at + BATCH_BYTES >= bytes.length }]
  droppedBuffers(bytes.length)
}

/** Yields rows and `PackedGroup`s, for `parquetBytes`. */
export function unpackGroups(): StreamFunction {
  return async function* (chunks) {
    const held: Uint8Array[] = []
    for await (const chunk of chunks as AsyncIterable<Iterable<Packed | RowGroupChunk>>) {
      for (const element of chunk) {
        if (!('piece' in element)) {
          yield unpackRows(element)
          continue
        }
        held.push(element.piece)
        if (element.isLast) yield decodedGroups(held.splice(0))
      }
    }
  }
}

function decodedGroups(pieces: readonly Uint8Array[]): PackedGroup[] {
  const bytes = Buffer.concat(pieces)
  // Before the decoder makes its copy, which would survive the collection.
  droppedBuffers(bytes.length)
  return decodeRows<EncodedGroup>(bytes).map(group => new PackedGroup(group))
}
