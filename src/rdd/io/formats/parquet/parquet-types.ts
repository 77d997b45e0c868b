import type { SchemaElement, SchemaTree } from 'hyparquet'
import type { SchemaElement as WrittenElement } from 'hyparquet-writer'
import {
  BIGINT,
  BLOB,
  BOOLEAN,
  DATE,
  decimalType,
  DOUBLE,
  FLOAT,
  INSTANT,
  INTEGER,
  JSON_TEXT,
  SMALLINT,
  TIMESTAMP,
  TIMESTAMPTZ,
  TINYINT,
  UUID,
  VARCHAR,
  type DataType,
  type DecimalType,
  type ScalarType,
  type TypedColumn,
} from '../../../../rows/types/data-type.ts'
import { listItem } from './list-item.ts'
import type { DeclaredScalar } from '../../../../rows/types/declared-types.ts'

/** Types as a Parquet schema has them: a physical type, and an annotation in its old (converted) or new (logical) form. */

/** With a column's name, the key of Parquet metadata that marks a TIMESTAMP in microseconds as one of instants. */
export const INSTANT_KEY = 'shoal.instant.'

type LeafElement = Omit<WrittenElement, 'name'>

/** By annotation, or else by physical type. */
const BY_NAME: Readonly<Record<string, DeclaredScalar>> = {
  BOOLEAN,
  INT_8: TINYINT,
  INT_16: SMALLINT,
  INT_32: INTEGER,
  INT32: INTEGER,
  INT_64: BIGINT,
  INT64: BIGINT,
  FLOAT,
  DOUBLE,
  BYTE_ARRAY: BLOB,
  UTF8: VARCHAR,
  STRING: VARCHAR,
  JSON: JSON_TEXT,
  UUID,
  DATE,
  TIMESTAMP_MILLIS: INSTANT,
  TIMESTAMP_MICROS: TIMESTAMP,
}

/** Numbers that the writer lacks. Lists of them are saved with wider items. */
const NARROW_ITEMS: Readonly<Record<string, ScalarType>> = {
  FLOAT16: FLOAT,
  UINT_8: { ...TINYINT, isSigned: false },
  UINT_16: { ...SMALLINT, isSigned: false },
  UINT_32: { ...INTEGER, isSigned: false },
}

/** The columns of a schema, except those whose type a save cannot keep. */
export function parquetColumns(columns: readonly SchemaTree[]): TypedColumn[] {
  return columns.flatMap(column => {
    const type = vectorType(column)
    return type === undefined ? typedFields([column]) : [{ name: column.element.name, type }]
  })
}

/** A list of scalars or of such lists. A repeated scalar is a list even without the annotation. */
function vectorType(tree: SchemaTree): DataType | undefined {
  const { element, children } = tree
  if (element.repetition_type === 'REPEATED')
    return children.length > 0 ? undefined : listOf(itemType(element))
  return annotatedVectorType(tree)
}

function annotatedVectorType(tree: SchemaTree): DataType | undefined {
  const item = listItem(tree)
  return item && listOf(item.children.length === 0 ? itemType(item.element) : annotatedVectorType(item))
}

function listOf(item: DataType | undefined): DataType | undefined {
  return item && { kind: 'list', item }
}

function itemType(element: SchemaElement): ScalarType | undefined {
  return NARROW_ITEMS[element.converted_type ?? element.logical_type?.type ?? ''] ?? leafType(element)
}

function typedFields(fields: readonly SchemaTree[]): TypedColumn[] {
  return fields.flatMap(field => {
    const type = field.element.repetition_type === 'REPEATED' ? undefined : typeOf(field)
    return type === undefined ? [] : [{ name: field.element.name, type }]
  })
}

function typeOf(tree: SchemaTree): DataType | undefined {
  const { element, children } = tree
  if (children.length === 0) return leafType(element)
  const annotation = element.converted_type ?? element.logical_type?.type
  const members = annotation === undefined ? children : children[0]!.children
  const fields = typedFields(members)
  if (fields.length < members.length) return undefined
  if (annotation === undefined) return { kind: 'struct', fields }
  const [first, second, third] = fields.map(({ type }) => type)
  if (annotation === 'LIST' && first && listItem(tree) === members[0]) return { kind: 'list', item: first }
  // Keys are read as text, from which bytes cannot be restored.
  if (annotation === 'MAP' && first && second && !third && first.kind !== 'blob')
    return { kind: 'map', key: first, value: second }
  return undefined
}

function leafType(element: SchemaElement): ScalarType | undefined {
  const { type, converted_type: converted, logical_type: logical, precision = 0, scale = 0 } = element
  if (logical?.type === 'DECIMAL') return decimalType(logical.precision, logical.scale)
  if (converted === 'DECIMAL') return decimalType(precision, scale)
  if (logical?.type !== 'TIMESTAMP') return BY_NAME[converted ?? logical?.type ?? type ?? '']
  if (logical.unit === 'NANOS') return undefined
  return logical.isAdjustedToUTC ? TIMESTAMPTZ : TIMESTAMP
}

/** What the annotation of a leaf makes of its bytes or digits. Unlike `parquetColumns`, this covers unsigned integers. */
export function annotationOf(element: SchemaElement): 'none' | 'text' | 'integer' | 'other' {
  const name = element.logical_type?.type ?? element.converted_type
  if (name === undefined) return 'none'
  if (name === 'UTF8' || name === 'STRING') return 'text'
  return /^(?:U?INT_\d+|INTEGER)$/.test(name) ? 'integer' : 'other'
}

/** How the writer declares a scalar type. @param hasMilliseconds That is the unit of a TIMESTAMP of instants. */
export function parquetElement(type: DeclaredScalar, hasMilliseconds = true): LeafElement {
  switch (type.kind) {
    case 'boolean':
      return { type: 'BOOLEAN' }
    case 'integer':
      if (type.bits === 32 || type.bits === 64) return { type: `INT${type.bits}` }
      return { type: 'INT32', converted_type: `INT_${type.bits}` }
    case 'float':
      return { type: type.bits === 32 ? 'FLOAT' : 'DOUBLE' }
    case 'decimal':
      return decimalElement(type)
    case 'text':
      return { type: 'BYTE_ARRAY', converted_type: 'UTF8' }
    case 'json':
      // Many readers know only the converted type.
      return { type: 'BYTE_ARRAY', converted_type: 'JSON', logical_type: { type: 'JSON' } }
    case 'blob':
      return { type: 'BYTE_ARRAY' }
    case 'uuid':
      return { type: 'FIXED_LEN_BYTE_ARRAY', type_length: 16, logical_type: { type: 'UUID' } }
    case 'date':
      return { type: 'INT32', converted_type: 'DATE', logical_type: { type: 'DATE' } }
    case 'timestamp':
      if (type.meaning === 'instant')
        return { type: 'INT64', converted_type: hasMilliseconds ? 'TIMESTAMP_MILLIS' : 'TIMESTAMP_MICROS' }
      return { type: 'INT64', logical_type: { type: 'TIMESTAMP', unit: 'MICROS', isAdjustedToUTC: false } }
    case 'timestamptz':
      return {
        type: 'INT64',
        converted_type: 'TIMESTAMP_MICROS',
        logical_type: { type: 'TIMESTAMP', unit: 'MICROS', isAdjustedToUTC: true },
      }
  }
}

/** The physical types are those that Spark and DuckDB choose. */
function decimalElement({ precision, scale }: DecimalType): LeafElement {
  const type = precision <= 9 ? 'INT32' : precision <= 18 ? 'INT64' : 'FIXED_LEN_BYTE_ARRAY'
  return {
    type,
    ...(type === 'FIXED_LEN_BYTE_ARRAY' && { type_length: 16 }),
    converted_type: 'DECIMAL',
    precision,
    scale,
    logical_type: { type: 'DECIMAL', precision, scale },
  }
}
