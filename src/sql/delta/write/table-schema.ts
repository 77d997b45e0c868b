import { isDeepStrictEqual } from 'node:util'
import type { Destination } from '../../../rdd/plan/destination.ts'
import { containsKind, isScalar, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { deltaName } from '../../../rows/types/delta-types.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { sqlInvalid, sqlRefused } from '../../duckdb/sql-errors.ts'
import { fieldNamed, type DeltaType, type Field } from '../log/schema.ts'
import { withNestedZones } from '../../duckdb/values/instants.ts'

/** Derives and extends the schema of a Delta table from the columns that are written to it. */

/** The metadata key under which Spark keeps a declared type with lengths, such as `array<varchar(3)>`. */
export const DECLARED_TYPE = '__CHAR_VARCHAR_TYPE_STRING'

/**
 * The metadata key of a struct's field, or of a column of lists or maps, in which a type is only a default because
 * inference saw no value for it. It does not concern the fields of structs further down.
 */
export const UNTYPED_PART = 'shoal.untypedPart'

/** What the tasks of a loop of `newRows` check their results against. */
export interface CheckedTable extends Omit<Destination, 'errors'> {
  fields: Field[]
  partitionBy: readonly string[]
  /** The program has not given `columns`. */
  isInferred: boolean
  /** The columns that the write leaves out if the table lacks them. */
  implicit?: readonly string[]
}

/** The schema of a table for these columns. @throws SQL_INVALID for types and names that Delta Lake lacks */
export function schemaFor(columns: readonly TypedColumn[]): Field[] {
  return structFields(columns.map(({ name, type }) => ({ name, type: withNestedZones(type) })))
}

function structFields(members: readonly TypedColumn[], column?: string): Field[] {
  const names = new Map<string, string>()
  return members.map(({ name, type }) => {
    if (name === '')
      throw sqlInvalid(`column "${column}" has a struct without field names: write it as {'a': 1, 'b': 2}`)
    const other = names.get(name.toLowerCase())
    if (other !== undefined)
      throw sqlInvalid(`the names "${other}" and "${name}" differ only in case, which a table does not allow`)
    names.set(name.toLowerCase(), name)
    const isNested = column !== undefined || !isScalar(type)
    const metadata = isNested && endsWithoutValues(type) ? { [UNTYPED_PART]: true } : {}
    return { name, type: deltaTypeOf(type, column ?? name), nullable: true, metadata }
  })
}

function endsWithoutValues(type: DataType): boolean {
  if (type.kind === 'list') return endsWithoutValues(type.item)
  if (type.kind === 'map') return endsWithoutValues(type.key) || endsWithoutValues(type.value)
  return 'meaning' in type && type.meaning === 'no-values'
}

export function deltaTypeOf(type: DataType, column: string): DeltaType {
  switch (type.kind) {
    case 'list':
      return { type: 'array', elementType: deltaTypeOf(type.item, column), containsNull: true }
    case 'map':
      return {
        type: 'map',
        keyType: deltaTypeOf(type.key, column),
        valueType: deltaTypeOf(type.value, column),
        valueContainsNull: true,
      }
    case 'struct':
      return { type: 'struct', fields: structFields(type.fields, column) }
    default: {
      const scalar = type.kind === 'union' ? undefined : deltaName(type)
      if (scalar !== undefined) return scalar
      const advice =
        type.kind === 'interval'
          ? 'cast it to VARCHAR, or store its seconds with epoch()'
          : type.kind === 'time'
            ? `if it comes from a CSV or JSON file, declare it as VARCHAR in the reader, which keeps its spelling; otherwise cast it to VARCHAR`
            : 'cast it to VARCHAR'
      throw sqlInvalid(
        `column "${column}" has the type ${sqlName(type)}, which Delta Lake tables lack: ${advice}`,
      )
    }
  }
}

/** A column whose structs have gained the fields of `given` that they lack. @throws SQL_INVALID, SQL_REFUSED */
export function mergedField(field: Field, given: DataType, column = field.name): Field {
  const type = mergedType(field.type, given, column)
  if (isDeepStrictEqual(type, field.type)) return field
  if (DECLARED_TYPE in field.metadata)
    throw sqlRefused(`column "${column}" has strings with a declared length: add its new fields with Spark`)
  return { ...field, type }
}

/** The keys of a map stay as they are, so that lookups keep finding them. */
function mergedType(stored: DeltaType, given: DataType, column: string): DeltaType {
  if (typeof stored === 'string') return stored
  if (stored.type === 'array' && given.kind === 'list')
    return { ...stored, elementType: mergedType(stored.elementType, given.item, column) }
  if (stored.type === 'map' && given.kind === 'map')
    return { ...stored, valueType: mergedType(stored.valueType, given.value, column) }
  if (stored.type !== 'struct' || given.kind !== 'struct') return stored
  const merged = stored.fields.map(field => {
    const member = given.fields.find(({ name }) => name.toLowerCase() === field.name.toLowerCase())
    return member === undefined ? field : mergedField(field, member.type, column)
  })
  const added = given.fields.filter(({ name }) => name !== '' && fieldNamed(merged, name) === undefined)
  return { ...stored, fields: [...merged, ...structFields(added, column)] }
}

/** Rejects declared types that a table would store as text and could not enforce. @throws SQL_INVALID */
export function checkDeclared(type: DataType, column: string): void {
  for (const kind of ['enum', 'uuid', 'json'] as const)
    if (containsKind(type, kind))
      throw sqlInvalid(
        `column "${column}" has the type ${kind.toUpperCase()}, which Delta Lake tables lack: declare it as VARCHAR`,
      )
}

/** A type, and all types in it. */
export function typesIn(type: DeltaType): DeltaType[] {
  if (typeof type === 'string') return [type]
  if (type.type === 'array') return [type, ...typesIn(type.elementType)]
  if (type.type === 'map') return [type, ...typesIn(type.keyType), ...typesIn(type.valueType)]
  return [type, ...type.fields.flatMap(field => typesIn(field.type))]
}
