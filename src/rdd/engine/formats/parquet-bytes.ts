import { gzipSync, zstdCompressSync } from 'node:zlib'
import type { SchemaElement } from 'hyparquet'
import type { BasicType, ColumnSource } from 'hyparquet-writer'
import { jsonText } from './json-text.ts'
import { isRecord, lookAt, shallowCopy, type ColumnKind, type RowsSeen } from './rows-seen.ts'

export interface ParquetSaveOptions {
  /**
   * Names, order and types of the columns. @default inferred from the rows, where numbers are DOUBLE, bigints INT64,
   * dates TIMESTAMP, bytes BYTE_ARRAY, and objects and arrays JSON
   */
  columns?: Readonly<Record<string, ParquetType>>
  /** @default 'SNAPPY' */
  codec?: 'UNCOMPRESSED' | 'SNAPPY' | 'GZIP' | 'ZSTD'
  /** Rows of a row group: what is held in memory, and what a reader of the file holds. @default 65_536 */
  rowGroupRows?: number
}

export type ParquetType = Extract<
  BasicType,
  'BOOLEAN' | 'INT32' | 'INT64' | 'FLOAT' | 'DOUBLE' | 'BYTE_ARRAY' | 'STRING' | 'JSON' | 'TIMESTAMP' | 'UUID'
>

/** The columns as rows have them that were looked at. One without any value is text. */
export function parquetColumns({ columns }: RowsSeen): Record<string, ParquetType> {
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

/** Gives a part file as its bytes, row group by row group. */
export async function* parquetBytes(
  chunks: AsyncIterable<Iterable<unknown>>,
  { columns, codec = 'SNAPPY', rowGroupRows = ROW_GROUP_ROWS }: ParquetSaveOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  const { ByteWriter, ParquetWriter, schemaFromColumnData } = await import('hyparquet-writer')
  const bytes = new ByteWriter()
  const taken = (): Uint8Array => {
    const chunk = new Uint8Array(bytes.getBytes())
    bytes.index = 0
    return chunk
  }
  const open = (types: Readonly<Record<string, ParquetType>>) => {
    const schema = schemaFromColumnData({ columnData: columnsOf([], types) }).map(withoutConversion)
    const compressors = {
      GZIP: (plain: Uint8Array) => gzipSync(plain),
      ZSTD: (plain: Uint8Array) => zstdCompressSync(plain),
    }
    return { types, schema, writer: new ParquetWriter({ writer: bytes, schema, codec, compressors }) }
  }
  // Plans of older programs did not look at rows beforehand.
  let file = columns === undefined ? undefined : open(columns)
  const write = (rows: readonly unknown[]): void => {
    file ??= open(parquetColumns(lookAt(rows)))
    void file.writer.write({ columnData: columnsOf(rows, file.types), rowGroupSize: rows.length })
  }
  let rows: unknown[] = []
  for await (const chunk of chunks) {
    for (const row of chunk) {
      rows.push(columns === undefined ? shallowCopy(row) : settled(row))
      if (rows.length < rowGroupRows) continue
      write(rows)
      yield taken()
      rows = []
    }
  }
  if (rows.length > 0) write(rows)
  const { schema, writer } = file ?? open({})
  // Many readers know columns of JSON by their older name only.
  for (const element of schema) if (element.logical_type?.type === 'JSON') element.converted_type = 'JSON'
  void writer.finish()
  yield taken()
}

/** The writer would make JSON of values by itself, and round bigints: it gets the bytes. */
function withoutConversion(element: SchemaElement): SchemaElement {
  if (element.converted_type !== 'JSON') return element
  const { converted_type: _json, ...plain } = element
  return { ...plain, logical_type: { type: 'JSON' } }
}

function columnsOf(
  rows: readonly unknown[],
  types: Readonly<Record<string, ParquetType>>,
): (ColumnSource & { data: unknown[] })[] {
  const columns = Object.entries(types).map(([name, type]) => ({
    name,
    type,
    nullable: true,
    data: [] as unknown[],
  }))
  for (const row of rows) {
    if (!isRecord(row)) {
      throw new TypeError(
        `${OPERATOR}(): rows must be objects, their columns by name; of pairs map(([key, value]) => ({ key, value })) makes them`,
      )
    }
    const unknown = Object.keys(row).find(name => !Object.hasOwn(types, name))
    if (unknown !== undefined) {
      throw new TypeError(
        `${OPERATOR}(): a row has a column "${unknown}" that the first rows have not: name the columns and their types, ` +
          `saveAsParquet(path, { columns: { ${unknown}: 'STRING', … } })`,
      )
    }
    if (columns.length === 0) throw new TypeError(`${OPERATOR}(): a row has no columns`)
    for (const { name, type, data } of columns) data.push(stored(name, type, row[name]))
  }
  return columns
}

/** The only key of an object that stands for a value whose JSON is already written. */
const JSON_TEXT = '\0json'

/** A value that survives the row codec, and is stored as the given one would be. */
export function parquetValue(value: unknown, column: string): unknown {
  if (value === null || (typeof value === 'object' && JSON_TEXT in value)) return value
  // A generator may reuse these for its next row.
  if (value instanceof Date) return new Date(value)
  if (value instanceof Uint8Array) return new Uint8Array(value)
  const isNested = typeof value === 'object' || typeof value === 'function' || typeof value === 'symbol'
  return isNested ? { [JSON_TEXT]: jsonText(value, OPERATOR, [column]) } : value
}

/** A copy that stays as it is until its row group is written, whatever a generator does to the row. */
function settled(row: unknown): unknown {
  const copy = shallowCopy(row)
  if (copy === row || !isRecord(copy)) return copy
  for (const name in copy) if (typeof copy[name] === 'object') copy[name] = parquetValue(copy[name], name)
  return copy
}

function stored(name: string, type: ParquetType, value: unknown): unknown {
  if (value === null || value === undefined) return null
  if (type === 'JSON') {
    const written = typeof value === 'object' && JSON_TEXT in value ? value[JSON_TEXT] : undefined
    return Buffer.from(typeof written === 'string' ? written : jsonText(value, OPERATOR, [name]))
  }
  const fitting = FITTING[type](value)
  if (fitting !== undefined) return fitting
  throw new TypeError(
    `${OPERATOR}(): column "${name}" is ${type} but a row has ${described(value)} in it: ` +
      `name a type that holds all values, saveAsParquet(path, { columns: { ${name}: '${holding(type, value)}', … } })`,
  )
}

function described(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return `the text ${JSON.stringify(value.slice(0, 40))}`
    case 'object':
      return value instanceof Date && Number.isNaN(value.getTime()) ? 'an invalid date' : 'an object'
    case 'number':
    case 'bigint':
    case 'boolean':
      return `the ${typeof value} ${value}`
    default:
      return `a ${typeof value}`
  }
}

/** What is stored of a value; undefined for one that the type does not hold. */
const FITTING: Record<Exclude<ParquetType, 'JSON'>, (value: unknown) => unknown> = {
  BOOLEAN: value => (typeof value === 'boolean' ? value : undefined),
  INT32: value => {
    const number = typeof value === 'bigint' ? Number(value) : value
    return typeof number === 'number' && (number | 0) === number ? number : undefined
  },
  INT64: value => {
    const whole = Number.isSafeInteger(value) ? BigInt(value as number) : value
    return typeof whole === 'bigint' && BigInt.asIntN(64, whole) === whole ? whole : undefined
  },
  FLOAT: numberOf,
  DOUBLE: numberOf,
  STRING: value => (typeof value === 'string' ? value : undefined),
  BYTE_ARRAY: value => (value instanceof Uint8Array ? value : undefined),
  TIMESTAMP: value => (value instanceof Date && !Number.isNaN(value.getTime()) ? value : undefined),
  UUID: value => {
    const isUuid =
      typeof value === 'string' ? UUID.test(value) : value instanceof Uint8Array && value.length === 16
    return isUuid ? value : undefined
  },
}

const UUID = /^[\da-f]{8}-?(?:[\da-f]{4}-?){3}[\da-f]{12}$/i

function numberOf(value: unknown): number | undefined {
  if (typeof value === 'number') return value
  return typeof value === 'bigint' && Number.isSafeInteger(Number(value)) ? Number(value) : undefined
}

/** For the remedy: JSON keeps values of any kind apart. */
function holding(type: ParquetType, value: unknown): ParquetType {
  const isOfNumbers = type === 'INT32' || type === 'INT64' || type === 'FLOAT' || type === 'DOUBLE'
  if (isOfNumbers && typeof value === 'number') return 'DOUBLE'
  return isOfNumbers && typeof value === 'bigint' && BigInt.asIntN(64, value) === value ? 'INT64' : 'JSON'
}

const OPERATOR = 'saveAsParquet'
