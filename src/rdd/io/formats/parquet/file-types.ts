import type { SchemaElement, SchemaTree } from 'hyparquet'
import type { FileInput } from '../file-input.ts'
import { INSTANT_KEY, structType, type ColumnTypes } from '../schema/column-types.ts'

/** Enough for most footers. */
const FIRST_READ = { initialFetchSize: 1 << 16, geoparquet: false }

/** By annotation, or else by physical type. */
const SCALARS: Readonly<Record<string, string>> = {
  BOOLEAN: 'BOOLEAN',
  INT_8: 'TINYINT',
  INT_16: 'SMALLINT',
  INT_32: 'INTEGER',
  INT32: 'INTEGER',
  INT_64: 'BIGINT',
  INT64: 'BIGINT',
  FLOAT: 'FLOAT',
  DOUBLE: 'DOUBLE',
  BYTE_ARRAY: 'BLOB',
  UTF8: 'VARCHAR',
  STRING: 'VARCHAR',
  JSON: 'JSON',
  UUID: 'UUID',
  DATE: 'DATE',
  TIMESTAMP_MILLIS: 'TIMESTAMP',
  TIMESTAMP_MICROS: 'TIMESTAMP_NTZ',
}

/** The types of a file's columns, except those that the writer lacks. */
export async function fileTypes(input: FileInput): Promise<ColumnTypes> {
  const { parquetSchema } = await import('hyparquet')
  const { checkedMetadata } = await import('./parquet-checks.ts')
  const file = {
    byteLength: input.sizeBytes,
    slice: async (start: number, end = input.sizeBytes) => (await input.gather(start, end)).buffer,
  }
  const metadata = await checkedMetadata(file, FIRST_READ)
  const keys = new Set(metadata.key_value_metadata?.map(({ key }) => key))
  const types = typesOf(parquetSchema(metadata).children)
  return Object.fromEntries(
    types.map(([name, type]) => [
      name,
      type === 'TIMESTAMP_NTZ' && keys.has(INSTANT_KEY + name) ? 'TIMESTAMP' : type,
    ]),
  )
}

function typesOf(fields: readonly SchemaTree[]): [string, string][] {
  return fields.flatMap((field): [string, string][] => {
    const type = field.element.repetition_type === 'REPEATED' ? undefined : typeOf(field)
    return type === undefined ? [] : [[field.element.name, type]]
  })
}

function typeOf({ element, children }: SchemaTree): string | undefined {
  const annotation = element.converted_type ?? element.logical_type?.type
  if (children.length === 0) return leafType(element)
  const members = annotation === undefined ? children : children[0]!.children
  const fields = typesOf(members)
  if (fields.length < members.length) return undefined
  const types = fields.map(([, type]) => type)
  if (annotation === 'LIST' && types.length === 1) return `${types[0]}[]`
  // Keys are read as text, from which bytes cannot be restored.
  if (annotation === 'MAP' && types.length === 2 && types[0] !== 'BLOB') return `MAP(${types.join(', ')})`
  return annotation === undefined ? structType(fields) : undefined
}

function leafType(element: SchemaElement): string | undefined {
  const { type, converted_type: converted, logical_type: logical, precision, scale = 0 } = element
  if (logical?.type === 'DECIMAL') return `DECIMAL(${logical.precision},${logical.scale})`
  if (converted === 'DECIMAL') return `DECIMAL(${precision},${scale})`
  if (logical?.type !== 'TIMESTAMP') return SCALARS[converted ?? logical?.type ?? type ?? '']
  if (logical.unit === 'NANOS') return undefined
  return logical.isAdjustedToUTC ? 'TIMESTAMPTZ' : 'TIMESTAMP_NTZ'
}
