import { z } from 'zod'
import { badContent } from '../../../base/content/bad-content.ts'
import { INSTANT, TIMESTAMPTZ, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { deltaName, parseDeltaScalar, type DeltaScalar } from '../../../rows/types/delta-types.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'

/** Parses the schema in a Delta log. Guarantees well-formed nesting, and non-empty names without NUL. */

/** A type as the log has it, with the constraints and metadata that a commit must preserve. `dataTypeOf` interprets it. */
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

/** The metadata key that marks a `timestamp_ntz` column that holds instants, as their time in UTC. */
export const INSTANT_MARK = 'shoal.instant'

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

/** Whether a column is a TIMESTAMP of instants. */
export function holdsInstants(field: Field): boolean {
  return field.metadata[INSTANT_MARK] === true && dataTypeOf(field.type).kind === 'timestamp'
}

/** A field as a column, with the meaning that its metadata records. */
export function columnOfField(field: Field): TypedColumn {
  return { name: field.name, type: holdsInstants(field) ? INSTANT : dataTypeOf(field.type) }
}

/** A column of instants as a TIMESTAMPTZ, which a statement outside UTC reads and writes. */
export function zonedField(field: Field): Field {
  return holdsInstants(field) ? { ...field, type: deltaName(TIMESTAMPTZ)! } : field
}

/** Undefined for a list, map or struct. */
export function scalarOf(type: DeltaType): DeltaScalar | undefined {
  return typeof type === 'string' ? parseDeltaScalar(type) : undefined
}

export function holdsText(type: DeltaType): boolean {
  return scalarOf(type)?.kind === 'text'
}

export function dataTypeOf(type: DeltaType): DataType {
  if (typeof type === 'string') return parseDeltaScalar(type) ?? { kind: 'opaque', name: type }
  switch (type.type) {
    case 'array':
      return { kind: 'list', item: dataTypeOf(type.elementType) }
    case 'map':
      return { kind: 'map', key: dataTypeOf(type.keyType), value: dataTypeOf(type.valueType) }
    case 'struct':
      return {
        kind: 'struct',
        fields: type.fields.map(field => ({ name: field.name, type: dataTypeOf(field.type) })),
      }
  }
}

/** The name of a type in SQL. @param type Must come from a snapshot, which has validated it. */
export function duckTypeOf(type: DeltaType): string {
  return sqlName(dataTypeOf(type))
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

/** A change of a field's type. Older files keep the former type. A side is undefined if Shoal does not know its type. */
export interface TypeChange {
  from: DeltaScalar | undefined
  to: DeltaScalar | undefined
  /** For messages: `short to long`. */
  text: string
}

export function typeChangesOf({ metadata }: Field): TypeChange[] {
  const { data } = typeChanges.safeParse(metadata['delta.typeChanges'])
  if (data === undefined) return [{ from: undefined, to: undefined, text: 'malformed' }]
  return data.map(({ fromType, toType }) => ({
    from: scalarOf(fromType),
    to: scalarOf(toType),
    text: `${fromType} to ${toType}`,
  }))
}

/** Delta column names are case-insensitive. An exact match wins. */
export function fieldNamed(fields: readonly Field[], name: string): Field | undefined {
  return (
    fields.find(field => field.name === name) ??
    fields.find(field => field.name.toLowerCase() === name.toLowerCase())
  )
}
