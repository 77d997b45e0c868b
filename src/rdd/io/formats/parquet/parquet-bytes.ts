import { isInstant, type TypedColumn } from '../../../../rows/types/data-type.ts'
import {
  parseDeclaredType,
  type ColumnTypes,
  type ParquetType,
} from '../../../../rows/types/declared-types.ts'
import type { Chunks } from '../../../task/stream-step.ts'
import { inferredTypes, inferSchema, shallowCopy } from '../schema/row-schema.ts'
import { OPERATOR, type Warner } from '../json-values.ts'
import type { EncodedGroup } from './writer/row-group.ts'

/** The SQL types that rows get when they are saved as Parquet or to a table, or when a query reads them. */
export interface SchemaOptions {
  /**
   * The names, order and types of all columns, such as `BIGINT`, `DECIMAL(9,2)` or `STRUCT(a INTEGER, b VARCHAR[])`. Nothing
   * is then inferred, which saves a pass over the rows.
   */
  columns?: Readonly<Record<string, ParquetType>>
  /**
   * The types of some columns. The others keep the types of the query or files that the rows come from, or are inferred:
   * numbers are DOUBLE, bigints BIGINT, dates TIMESTAMP, bytes BLOB, and objects and arrays as `nested` says.
   */
  types?: Readonly<Record<string, ParquetType>>
  /**
   * True infers lists, structs and maps for arrays, objects and Maps, up to 32 levels deep and with 1,000 fields each,
   * and fails for a value of another shape. False makes them JSON text.
   * @default false for `saveAsParquet`. Queries and tables infer them, but take JSON for a column of mixed shapes, and for
   * one that the table has as text.
   */
  nested?: boolean
}

/** Options for writing Parquet. */
export interface ParquetSaveOptions extends SchemaOptions {
  /** The compression codec of the pages. @default 'SNAPPY' */
  codec?: 'UNCOMPRESSED' | 'SNAPPY' | 'GZIP' | 'ZSTD'
  /**
   * The number of rows in each row group, which the writer holds in memory. Without the option, a row group also ends
   * at 32 MiB of decoded values (8 MiB if rows exceed 4 KiB), or at 500,000 nested values.
   * @default 65_536
   */
  rowGroupRows?: number
}

export type ParquetEncoding = Pick<ParquetSaveOptions, 'codec' | 'rowGroupRows'>

/** The argument of the writer in a plan. */
export interface PlannedParquet extends ParquetEncoding {
  columns?: ColumnTypes
  /** The user has not given `columns`. */
  isInferred?: boolean
  /** Then the columns that `types` names. Plans up to 0.6.0 lack them. */
  declared?: readonly string[]
  /** The columns of the files that a detached job appends to. */
  stored?: readonly TypedColumn[]
  /** A TIMESTAMP of instants is stored in microseconds, for the remainders of its Dates. Otherwise it has milliseconds. */
  hasMicroseconds?: boolean
}

/** A row group that was encoded during column inference. `parquetBytes` takes it as one element among its rows. */
export class PackedGroup {
  readonly group: EncodedGroup

  constructor(group: EncodedGroup) {
    this.group = group
  }
}

/** Plans of release 0.1.0 have no columns, so these are inferred from the first rows. */
const SAMPLE_ROWS = 65_536

/**
 * Encodes the rows of one partition as a Parquet file, for the builtins that save it. It yields the bytes as each row
 * group fills, so the rows of only one group are in memory.
 */
export async function* parquetBytes(
  chunks: Chunks,
  {
    columns: planned,
    isInferred = false,
    declared,
    codec = 'SNAPPY',
    rowGroupRows,
    hasMicroseconds,
  }: PlannedParquet,
  task: Warner,
  operator: string = OPERATOR,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { ParquetLayout, retypedGroup, RowGroupWriter } = await import('./writer/index.ts')
  const source = chunks[Symbol.asyncIterator]()
  const sample = planned === undefined ? await firstRows(source, rowGroupRows ?? SAMPLE_ROWS) : []
  const columns = planned ?? inferredTypes(inferSchema(sample))
  const options = {
    columns,
    declared,
    codec,
    rowGroupRows,
    hasMicroseconds,
    operator,
    option: isInferred ? 'types' : 'columns',
  } as const
  const writer = new RowGroupWriter(options, task)
  const isMarked = (name: string): boolean => isInstant(parseDeclaredType(name, columns[name]!))
  const file = new ParquetLayout(
    writer.schema(),
    hasMicroseconds ? Object.keys(columns).filter(isMarked) : [],
  )
  for (const row of sample.splice(0)) if (writer.add(row)) yield* file.add(writer.take())
  for await (const chunk of { [Symbol.asyncIterator]: () => source }) {
    for (const row of chunk) {
      // A partition's packed groups come before its rows.
      if (row instanceof PackedGroup) yield* file.add(await retypedGroup(row.group, options, task))
      else if (writer.add(row)) yield* file.add(writer.take())
    }
  }
  if (writer.rows > 0) yield* file.add(writer.take())
  yield file.finish()
}

async function firstRows(source: AsyncIterator<Iterable<unknown>>, count: number): Promise<unknown[]> {
  const rows: unknown[] = []
  while (rows.length < count) {
    const { done, value } = await source.next()
    if (done === true) break
    for (const row of value) rows.push(shallowCopy(row))
  }
  return rows
}
