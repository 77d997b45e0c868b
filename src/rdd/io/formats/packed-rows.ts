import { types } from 'node:util'
import { isTemporalTime } from '../../../base/values/temporal.ts'
import { decodeRows, RowEncoder } from '../../../rows/index.ts'
import { declaresNested } from '../../../rows/types/declared-types.ts'
import type { StreamFunction } from '../../task/stream-step.ts'
import { csvValue } from './csv/csv-text.ts'
import { folderValue } from './folder-columns.ts'
import { hasToJson } from './json-text.ts'
import { OPERATOR, parquetValue, refuseBytesInJson, warnOfTypedArray, type Warner } from './json-values.ts'
import { isRecord, SchemaInferrer, type Inference, type RowSchema } from './schema/row-schema.ts'

/**
 * A save that infers its columns must buffer its rows until all partitions are computed. It buffers each as a *packed*
 * partition: a sequence of encoded batches followed by their `RowSchema`, so that inference decodes no rows.
 */
export type Packed = Uint8Array | RowSchema

export type RowFormat = 'csv' | 'parquet'

/** Caches and shuffles handle dozens of elements at once, so each must be small however large the rows are. */
export const BATCH_BYTES = 128 * 1024

/**
 * Encodes rows in batches. The row codec would drop `toJSON` methods and refuse functions, so nested values are converted
 * here to what the file will have.
 */
export class RowPacker {
  readonly #encoder = new RowEncoder()
  readonly #plain: (row: unknown) => unknown

  /** @param inferrer Gets each row before the packer does. */
  constructor(
    format: RowFormat,
    operator: string,
    inference: Inference | undefined,
    inferrer: SchemaInferrer,
    task: Warner,
  ) {
    const plain = plainRowsOf(operator, inference, task)
    this.#plain = format === 'csv' ? csvRow : row => (isRecord(row) ? plain(row, inferrer) : null)
  }

  /** @returns whether the batch is full */
  add(row: unknown): boolean {
    this.#encoder.append(this.#plain(row))
    return this.#encoder.heldBytes >= BATCH_BYTES
  }

  take(): Uint8Array {
    return this.#encoder.finish()
  }
}

/** Returns a function that copies a row for Parquet, so that it survives the row codec. Its inferrer has seen the row. */
export function plainRowsOf(
  operator: string,
  inference: Inference | undefined,
  task: Warner,
): (row: Record<string, unknown>, inferrer: SchemaInferrer) => Record<string, unknown> {
  const { types: declared = {}, nested = false } = inference ?? {}
  const isNested = new Map(Object.entries(declared).map(([name, type]) => [name, declaresNested(type)]))
  const convert = (value: unknown, column: string, inferrer: SchemaInferrer): unknown => {
    if (isNested.get(column) ?? (nested && !inferrer.hasFallenBack(column))) return nestedValue(value, column)
    const converted = parquetValue(value, column, operator)
    // The job that writes these rows reports no warnings.
    if (operator === OPERATOR) {
      warnOfTypedArray(column, value, task)
      if (!Object.hasOwn(declared, column)) refuseBytesInJson(column, converted)
    }
    return converted
  }
  return (row, inferrer) => withValues(row, (value, column) => convert(value, column, inferrer))
}

export function packRows(
  format: RowFormat,
  partitionBy: readonly string[] = [],
  operator: string = OPERATOR,
  inference?: Inference,
): StreamFunction {
  return async function* (chunks, _partition, _signal, task) {
    const inferrer = new SchemaInferrer(inference)
    const packer = new RowPacker(format, operator, inference, inferrer, task)
    for await (const rows of chunks) {
      for (const row of rows) {
        inferrer.add(row)
        if (packer.add(partitionBy.length === 0 ? row : withFolderValues(row, partitionBy)))
          yield [packer.take()]
      }
    }
    yield [packer.take(), inferrer.schema()]
  }
}

export function unpackRows(packed: Packed): unknown[] {
  return packed instanceof Uint8Array ? decodeRows(packed) : []
}

export function packedSummary(packed: Packed): RowSchema[] {
  return 'longest' in packed ? [packed] : []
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
export function writePacked(writerOf: (schema: RowSchema, task: Warner) => StreamFunction): StreamFunction {
  return async function* (chunks, partition, signal, task) {
    const elements = flattened(chunks as AsyncIterable<Iterable<Packed>>)
    const { value: schema } = await elements.next()
    if (schema === undefined || schema instanceof Uint8Array)
      throw new TypeError('packed rows lack their summary')
    async function* rows(): AsyncGenerator<unknown[]> {
      for await (const packed of elements) yield unpackRows(packed)
    }
    yield* writerOf(schema, task)(rows(), partition, signal, task)
  }
}

export async function* flattened<T>(chunks: AsyncIterable<Iterable<T>>): AsyncGenerator<T, undefined> {
  for await (const chunk of chunks) yield* chunk
}

/** A copy that survives the row codec, and is written as the row would be. @param nested Lists, maps and structs. */
export function plainRow(format: RowFormat, row: unknown, nested: readonly string[]): unknown {
  if (format === 'csv') return csvRow(row)
  return parquetRow(row, (value, column) =>
    (nested.includes(column) ? nestedValue : parquetValue)(value, column),
  )
}

/** Folder names format dates differently from files, and reject objects. */
function withFolderValues(row: unknown, partitionBy: readonly string[]): unknown {
  if (!isRecord(row)) return row
  const copy = { ...row }
  for (const column of partitionBy) {
    if (!(column in row)) continue
    const value = row[column]
    // The spelling of a number depends on the folders that exist.
    copy[column] = typeof value === 'number' || typeof value === 'bigint' ? value : folderValue(value, column)
  }
  return copy
}

function csvRow(row: unknown): unknown {
  if (isRecord(row)) return withValues(row, csvValue)
  return Array.isArray(row) ? Array.from(row, csvValue) : csvValue(row, 0)
}

/** The writer rejects any non-record, so null can represent them all. */
function parquetRow(row: unknown, convert: (value: unknown, column: string) => unknown): unknown {
  return isRecord(row) ? withValues(row, convert) : null
}

/** A copy of a list, map or struct, which must not become JSON. */
function nestedValue(value: unknown, column: string): unknown {
  if (typeof value !== 'object' || value === null || isTemporalTime(value)) return parquetValue(value, column)
  const copy = (inner: unknown): unknown => nestedValue(inner, column)
  if (hasToJson(value)) return copy(value.toJSON(''))
  if (Array.isArray(value)) return value.map(copy)
  if (isRecord(value)) return withValues(value, copy)
  if (types.isTypedArray(value) && !(value instanceof Uint8Array)) return value.slice()
  if (types.isSet(value)) return Array.from(value, copy)
  if (types.isMap(value)) return new Map(Array.from(value, ([key, entry]) => [copy(key), copy(entry)]))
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
