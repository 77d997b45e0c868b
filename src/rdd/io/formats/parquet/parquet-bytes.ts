import { gzipSync, zstdCompressSync } from 'node:zlib'
import type { SchemaElement } from 'hyparquet'
import type { ColumnSource, schemaFromColumnData } from 'hyparquet-writer'
import { typeExample, OPERATOR, ParquetColumn, type Warner } from './parquet-column.ts'
import type { ColumnType, ParquetType } from './parquet-types.ts'
import { isRecord, inferSchema, shallowCopy, type ColumnKind, type RowSchema } from '../row-schema.ts'

export interface ParquetSaveOptions {
  /**
   * Names, order and types of the columns, such as `INT64`, `FLOAT[]` or `STRUCT(a INT32, b STRING[])`.
   * @default inferred from the rows, where numbers are DOUBLE, bigints INT64, dates TIMESTAMP, bytes BYTE_ARRAY,
   * and objects and arrays JSON
   */
  columns?: Readonly<Record<string, ParquetType>>
  /** @default 'SNAPPY' */
  codec?: 'UNCOMPRESSED' | 'SNAPPY' | 'GZIP' | 'ZSTD'
  /**
   * The rows per row group, which the writer and readers hold in memory.
   * @default 65_536, or fewer if their lists and structs have 500,000 values
   */
  rowGroupRows?: number
}

/** Maps an inferred schema to Parquet types. A column without values is a STRING. */
export function parquetColumns({ columns }: RowSchema): Record<string, ParquetType> {
  return Object.fromEntries(columns.map(([name, kind]) => [name, TYPES[kind ?? 'string']]))
}

const TYPES: Record<ColumnKind, ParquetType> = {
  whole: 'DOUBLE',
  number: 'DOUBLE',
  bigint: 'INT64',
  boolean: 'BOOLEAN',
  string: 'STRING',
  date: 'TIMESTAMP',
  bytes: 'BYTE_ARRAY',
  object: 'JSON',
}

const ROW_GROUP_ROWS = 65_536
/** Items of lists and fields of structs in a row group. The writer boxes each, and twice as many strain a heap of 96 MB. */
const ROW_GROUP_NESTED_VALUES = 500_000

/** Yields the bytes of a part file, one row group at a time. */
export async function* parquetBytes(
  chunks: AsyncIterable<Iterable<unknown>>,
  { columns: named, codec = 'SNAPPY', rowGroupRows }: ParquetSaveOptions,
  task: Warner,
  operator: string = OPERATOR,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { ByteWriter, ParquetWriter, schemaFromColumnData } = await import('hyparquet-writer')
  const rowsMax = rowGroupRows ?? ROW_GROUP_ROWS
  const nestedMax = rowGroupRows === undefined ? ROW_GROUP_NESTED_VALUES : Infinity
  const bytes = new ByteWriter()
  const taken = (): Uint8Array => {
    const chunk = new Uint8Array(bytes.getBytes())
    bytes.index = 0
    return chunk
  }
  const open = (types: Readonly<Record<string, ParquetType>>) => {
    const group = new RowGroup(types, task, operator)
    const schema: SchemaElement[] = [
      { name: 'root', num_children: group.columns.length },
      ...group.columns.flatMap(({ name, type }) => schemaOf(name, type, schemaFromColumnData)),
    ]
    const compressors = {
      GZIP: (plain: Uint8Array) => gzipSync(plain),
      ZSTD: (plain: Uint8Array) => zstdCompressSync(plain),
    }
    return { group, schema, writer: new ParquetWriter({ writer: bytes, schema, codec, compressors }) }
  }
  // Plans from older clients carry no columns, so the first row group is buffered to infer them.
  const first: unknown[] = []
  let file = named === undefined ? undefined : open(named)
  const write = (): NonNullable<typeof file> => {
    file ??= open(parquetColumns(inferSchema(first)))
    const { group, writer } = file
    for (const row of first.splice(0)) group.add(row)
    const rowGroupSize = group.rows
    if (rowGroupSize > 0) void writer.write({ columnData: group.take(), rowGroupSize })
    return file
  }
  for await (const chunk of chunks) {
    for (const row of chunk) {
      if (file === undefined) first.push(shallowCopy(row))
      else file.group.add(row)
      if ((file?.group.rows ?? first.length) < rowsMax && (file?.group.nestedValues ?? 0) < nestedMax)
        continue
      write()
      yield taken()
    }
  }
  const { schema, writer } = write()
  // Many readers recognize JSON columns only by the legacy converted type.
  for (const element of schema) if (element.logical_type?.type === 'JSON') element.converted_type = 'JSON'
  void writer.finish()
  yield taken()
}

/** The elements of a type in depth-first order. All values are nullable, and lists have the three levels of the standard. */
function schemaOf(name: string, type: ColumnType, flat: typeof schemaFromColumnData): SchemaElement[] {
  const group = { name, repetition_type: 'OPTIONAL' } as const
  switch (type.kind) {
    case 'list':
      return [
        { ...group, num_children: 1, converted_type: 'LIST', logical_type: { type: 'LIST' } },
        { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
        ...schemaOf('element', type.item, flat),
      ]
    case 'struct':
      return [
        { ...group, num_children: type.fields.size },
        ...[...type.fields].flatMap(([field, inner]) => schemaOf(field, inner, flat)),
      ]
    case 'scalar':
      break
  }
  return flat({ columnData: [{ name, type: type.name, nullable: true, data: [] }] })
    .slice(1)
    .map(withoutConversion)
}

/** Disables the library's JSON conversion, which rounds bigints. It receives encoded bytes instead. */
function withoutConversion(element: SchemaElement): SchemaElement {
  if (element.converted_type !== 'JSON') return element
  const { converted_type: _json, ...plain } = element
  return { ...plain, logical_type: { type: 'JSON' } }
}

/** Buffered rows, by column. */
class RowGroup {
  readonly columns: ParquetColumn[]
  rows = 0
  nestedValues = 0
  readonly #types: Readonly<Record<string, ParquetType>>
  readonly #operator: string

  constructor(types: Readonly<Record<string, ParquetType>>, task: Warner, operator: string) {
    this.#types = types
    this.#operator = operator
    this.columns = Object.entries(types).map(([name, type]) => new ParquetColumn(name, type, task, operator))
  }

  add(row: unknown): void {
    if (!isRecord(row)) {
      throw new TypeError(
        `${this.#operator}(): rows must be objects, their columns by name; of pairs map(([key, value]) => ({ key, value })) makes them`,
      )
    }
    const unknown = Object.keys(row).find(name => !Object.hasOwn(this.#types, name))
    if (unknown !== undefined) {
      throw new TypeError(
        `${this.#operator}(): a row has a column "${unknown}" that the first rows have not: name the columns and their types, ` +
          typeExample(this.#operator, unknown, 'STRING'),
      )
    }
    if (this.columns.length === 0) throw new TypeError(`${this.#operator}(): a row has no columns`)
    this.rows++
    this.nestedValues = 0
    for (const column of this.columns) {
      column.add(row[column.name])
      this.nestedValues += column.nestedValues
    }
  }

  take(): ColumnSource[] {
    this.rows = this.nestedValues = 0
    return this.columns.map(column => column.take())
  }
}
