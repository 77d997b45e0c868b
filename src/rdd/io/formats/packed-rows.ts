import { types } from 'node:util'
import { decodeRows, RowEncoder } from '../../../rows/index.ts'
import type { StreamFunction } from '../../task/stream-step.ts'
import { csvValue } from './csv/csv-text.ts'
import { folderValue } from './folder-columns.ts'
import { hintAtTypedArrays, parquetValue } from './parquet/parquet-column.ts'
import { isRecord, SchemaInferrer, type RowSchema } from './row-schema.ts'

/**
 * Rows buffered until the columns of all partitions are known. A *packed* partition is a sequence of encoded batches
 * followed by their `RowSchema`, so inference decodes no rows.
 */
export type Packed = Uint8Array | RowSchema

export type RowFormat = 'csv' | 'parquet'

/** Caches and shuffles handle dozens of elements at once, so each must be small however large the rows are. */
const BATCH_BYTES = 128 * 1024

/**
 * Packs a partition. The row codec would drop `toJSON` methods and refuse functions, so nested values are converted here to
 * what the file will have.
 */
export function packRows(
  format: RowFormat,
  partitionBy: readonly string[] = [],
  operator?: string,
): StreamFunction {
  return async function* (chunks, _partition, _signal, task) {
    const inferrer = new SchemaInferrer()
    const encoder = new RowEncoder()
    for await (const rows of chunks) {
      for (const row of rows) {
        inferrer.add(row)
        if (format === 'parquet') hintAtTypedArrays(row, task)
        const full = partitionBy.length === 0 ? row : withFolderValues(row, partitionBy)
        encoder.append(plainRow(format, full, undefined, operator))
        if (encoder.heldBytes >= BATCH_BYTES) yield [encoder.finish()]
      }
    }
    yield [encoder.finish(), inferrer.schema()]
  }
}

export function unpackRows(packed: Packed): unknown[] {
  return packed instanceof Uint8Array ? decodeRows(packed) : []
}

export function packedSummary(packed: Packed): RowSchema[] {
  return packed instanceof Uint8Array ? [] : [packed]
}

/** Keys a packed partition for a shuffle: its batches keep their partition, and all summaries meet in one more. */
export function routePacked(partitions: number): StreamFunction {
  return async function* (chunks, partition) {
    for await (const chunk of chunks)
      yield Array.from(chunk, packed => [packed instanceof Uint8Array ? partition : partitions, packed])
  }
}

/** Merges summaries, and keys a copy of the result for each partition. */
export function shareSummary(partitions: number): (summaries: Iterable<RowSchema>) => unknown[] {
  return summaries => {
    const inferrer = new SchemaInferrer()
    for (const schema of summaries) inferrer.merge(schema)
    const merged = inferrer.schema()
    return Array.from({ length: partitions }, (_, partition) => [partition, merged])
  }
}

/** Writes packed batches that follow the summary of all partitions. */
export function writePacked(writerOf: (schema: RowSchema) => StreamFunction): StreamFunction {
  return async function* (chunks, ...rest) {
    const elements = flattened(chunks as AsyncIterable<Iterable<Packed>>)
    const { value: schema } = await elements.next()
    if (schema === undefined || schema instanceof Uint8Array)
      throw new TypeError('packed rows lack their summary')
    async function* rows(): AsyncGenerator<unknown[]> {
      for await (const packed of elements) yield unpackRows(packed)
    }
    yield* writerOf(schema)(rows(), ...rest)
  }
}

export async function* flattened<T>(chunks: AsyncIterable<Iterable<T>>): AsyncGenerator<T, undefined> {
  for await (const chunk of chunks) yield* chunk
}

/** A copy that survives the row codec, and is written as the row would be. */
export function plainRow(
  format: RowFormat,
  row: unknown,
  nested: readonly string[] = [],
  operator?: string,
): unknown {
  return format === 'csv' ? csvRow(row) : parquetRow(row, nested, operator)
}

/** Folder names format dates differently from files, and reject objects. */
function withFolderValues(row: unknown, partitionBy: readonly string[]): unknown {
  if (!isRecord(row)) return row
  const copy = { ...row }
  for (const column of partitionBy) if (column in row) copy[column] = folderValue(row[column], column)
  return copy
}

function csvRow(row: unknown): unknown {
  if (isRecord(row)) return withValues(row, csvValue)
  return Array.isArray(row) ? Array.from(row, csvValue) : csvValue(row, 0)
}

/** The writer rejects any non-record, so null can represent them all. */
function parquetRow(row: unknown, nested: readonly string[], operator: string | undefined): unknown {
  if (!isRecord(row)) return null
  if (nested.length === 0) return withValues(row, (value, column) => parquetValue(value, column, operator))
  return withValues(row, (value, column) =>
    (nested.includes(column) ? nestedValue : parquetValue)(value, column),
  )
}

/** A copy of a list or struct, which must not become JSON. */
function nestedValue(value: unknown, column: string): unknown {
  if (types.isTypedArray(value) && !(value instanceof Uint8Array)) return value.slice()
  if (Array.isArray(value) || value instanceof Set)
    return Array.from(value, item => nestedValue(item, column))
  if (isRecord(value) && !('toJSON' in value)) return withValues(value, field => nestedValue(field, column))
  return parquetValue(value, column)
}

function withValues(
  row: Record<string, unknown>,
  convert: (value: unknown, column: string) => unknown,
): Record<string, unknown> {
  const copy = { ...row }
  for (const name in copy) {
    const value = copy[name]
    if (typeof value !== 'string' && typeof value !== 'number') copy[name] = convert(value, name)
  }
  return copy
}
