import { inferredTypes, inferSchema, shallowCopy } from '../row-schema.ts'
import { OPERATOR, type Warner } from './json-values.ts'
import type { FileOptions, ParquetFileWriter } from './parquet-file.ts'
import type { ColumnTypes, ParquetType } from './parquet-types.ts'

/** The SQL types that rows get when they are saved as Parquet or to a table, or when a query reads them. */
export interface SchemaOptions {
  /**
   * The names, order and types of all columns, such as `BIGINT`, `DECIMAL(9,2)` or `STRUCT(a INTEGER, b VARCHAR[])`. Nothing
   * is then inferred, which saves a pass over the rows.
   */
  columns?: Readonly<Record<string, ParquetType>>
  /**
   * The types of some columns. The others keep the types of the query or files that the rows come from, or are inferred:
   * numbers are DOUBLE, bigints BIGINT, dates TIMESTAMP, bytes BLOB, and objects and arrays JSON.
   */
  types?: Readonly<Record<string, ParquetType>>
  /**
   * Infers lists, structs and maps for arrays, objects and Maps, instead of JSON text.
   * @default JSON text, with a warning where it enters a query or a table
   */
  nested?: boolean
}

export interface ParquetSaveOptions extends SchemaOptions {
  /** @default 'SNAPPY' */
  codec?: 'UNCOMPRESSED' | 'SNAPPY' | 'GZIP' | 'ZSTD'
  /**
   * The rows per row group, which the writer and readers hold in memory.
   * @default 65_536, or fewer if they take 32 MiB, or their lists and structs have 500,000 values
   */
  rowGroupRows?: number
}

/** The argument of the writer in a plan. */
export interface PlannedParquet extends Pick<ParquetSaveOptions, 'codec' | 'rowGroupRows'> {
  columns?: ColumnTypes
  /** The user has not given `columns`. */
  isInferred?: boolean
}

/** Plans of release 0.1.0 have no columns, so these are inferred from the first rows. */
const SAMPLE_ROWS = 65_536

/** Yields the bytes of a part file, one row group at a time. */
export async function* parquetBytes(
  chunks: AsyncIterable<Iterable<unknown>>,
  { columns: planned, isInferred = false, codec = 'SNAPPY', rowGroupRows }: PlannedParquet,
  task: Warner,
  operator: string = OPERATOR,
): AsyncGenerator<Uint8Array, void, undefined> {
  // Loaded lazily, because most jobs write no Parquet.
  const { ParquetFileWriter } = await import('./parquet-file.ts')
  const option: FileOptions['option'] = isInferred ? 'types' : 'columns'
  const sample: unknown[] = []
  const open = (columns = inferredTypes(inferSchema(sample))): ParquetFileWriter =>
    new ParquetFileWriter({ columns, codec, rowGroupRows, operator, option }, task)
  let file = planned && open(planned)
  for await (const chunk of chunks) {
    if (file !== undefined) {
      yield* written(file, chunk)
      continue
    }
    for (const row of chunk) sample.push(shallowCopy(row))
    if (sample.length < (rowGroupRows ?? SAMPLE_ROWS)) continue
    file = open()
    yield* written(file, sample.splice(0))
  }
  file ??= open()
  yield* written(file, sample)
  yield* file.finish()
}

function* written(file: ParquetFileWriter, rows: Iterable<unknown>): Generator<Uint8Array, void> {
  for (const row of rows) if (file.add(row)) yield* file.flush()
}
