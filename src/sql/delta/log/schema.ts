import { z } from 'zod'
import { badContent } from '../../../base/content/bad-content.ts'
import { identifier } from '../../duckdb/sql-text.ts'

/** Parses a Delta schema and maps it to SQL types. Guarantees well-formed nesting, and non-empty names without NUL. */

export type DeltaType =
  | string
  | { type: 'struct'; fields: Field[] }
  | { type: 'array'; elementType: DeltaType; containsNull: boolean }
  | { type: 'map'; keyType: DeltaType; valueType: DeltaType; valueContainsNull: boolean }

export interface Field {
  name: string
  type: DeltaType
  nullable: boolean
  metadata: Record<string, unknown>
  /** With column mapping: its name in partition values and statistics. */
  physicalName?: string
}

const PRIMITIVES = new Map([
  ['boolean', 'BOOLEAN'],
  ['byte', 'TINYINT'],
  ['short', 'SMALLINT'],
  ['integer', 'INTEGER'],
  ['long', 'BIGINT'],
  ['float', 'FLOAT'],
  ['double', 'DOUBLE'],
  ['string', 'VARCHAR'],
  ['binary', 'BLOB'],
  ['date', 'DATE'],
  ['timestamp', 'TIMESTAMP WITH TIME ZONE'],
  ['timestamp_ntz', 'TIMESTAMP'],
  // DuckDB describes a column of NULL in the same way.
  ['void', 'INTEGER'],
])
const DECIMAL_DIGITS_MAX = 38
/** The metadata key that marks a `timestamp_ntz` column that holds instants, as their time in UTC. */
export const INSTANT = 'shoal.instant'

const deltaType: z.ZodType<DeltaType> = z.lazy(() =>
  z.union([
    z.string(),
    struct,
    // Spark's user-defined types, such as its vectors, are refused by name.
    z.object({ type: z.literal('udt') }).transform(({ type }) => type),
    z.object({ type: z.literal('array'), elementType: deltaType, containsNull: z.boolean().default(true) }),
    z.object({
      type: z.literal('map'),
      keyType: deltaType,
      valueType: deltaType,
      valueContainsNull: z.boolean().default(true),
    }),
  ]),
)
const struct = z.object({
  type: z.literal('struct'),
  fields: z.array(
    z.object({
      name: z.string().regex(/^[^\0]+$/),
      type: deltaType,
      nullable: z.boolean().default(true),
      metadata: z.record(z.string(), z.unknown()).default({}),
    }),
  ),
})
const typeChanges = z.array(z.object({ fromType: z.string(), toType: z.string() })).default([])

/** The columns in a `schemaString`. Their types are not checked yet. @throws BAD_CONTENT */
export function fieldsOf(table: string, schemaString: string): Field[] {
  try {
    return struct.parse(JSON.parse(schemaString)).fields
  } catch (error) {
    throw badContent(table, 'the schema in its Delta log is malformed', error)
  }
}

export function isInstant({ type, metadata }: Field): boolean {
  return type === 'timestamp_ntz' && metadata[INSTANT] === true
}

/** Undefined for other types. */
export function decimalOf(type: DeltaType): { precision: number; scale: number } | undefined {
  const match = typeof type === 'string' ? /^decimal\(\s*(\d+)\s*,\s*(\d+)\s*\)$/.exec(type) : null
  if (match === null) return undefined
  const [precision, scale] = [Number(match[1]), Number(match[2])]
  return precision >= Math.max(1, scale) && precision <= DECIMAL_DIGITS_MAX ? { precision, scale } : undefined
}

export function isPrimitive(type: string): boolean {
  return PRIMITIVES.has(type) || decimalOf(type) !== undefined
}

/** @param type Must come from a snapshot, which has validated it. */
export function duckTypeOf(type: DeltaType): string {
  if (typeof type === 'string') {
    const decimal = decimalOf(type)
    return decimal ? `DECIMAL(${decimal.precision},${decimal.scale})` : PRIMITIVES.get(type)!
  }
  if (type.type === 'array') return `${duckTypeOf(type.elementType)}[]`
  if (type.type === 'map') return `MAP(${duckTypeOf(type.keyType)}, ${duckTypeOf(type.valueType)})`
  return `STRUCT(${type.fields.map(field => `${identifier(field.name)} ${duckTypeOf(field.type)}`).join(', ')})`
}

/** All fields in a type, each with its path. The steps into lists and maps are `element`, `key` and `value`. */
export function fieldsByPath(type: DeltaType, path: string[] = []): [path: string[], field: Field][] {
  if (typeof type === 'string') return []
  if (type.type === 'array') return fieldsByPath(type.elementType, [...path, 'element'])
  if (type.type === 'map')
    return (['key', 'value'] as const).flatMap(part => fieldsByPath(type[`${part}Type`], [...path, part]))
  return type.fields.flatMap(field => {
    const own = [...path, field.name]
    return [[own, field], ...fieldsByPath(field.type, own)]
  })
}

/** The changes of a field's type, such as `short to long`. Older files keep the former type. */
export function typeChangesOf({ metadata }: Field): string[] {
  const { data } = typeChanges.safeParse(metadata['delta.typeChanges'])
  return data?.map(({ fromType, toType }) => `${fromType} to ${toType}`) ?? ['malformed']
}

/** Delta column names are case-insensitive. An exact match wins. */
export function fieldNamed(fields: readonly Field[], name: string): Field | undefined {
  return (
    fields.find(field => field.name === name) ??
    fields.find(field => field.name.toLowerCase() === name.toLowerCase())
  )
}
