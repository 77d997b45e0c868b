import { PARTITION_COLUMNS_MAX } from '../../../base/paths/output-layout.ts'
import { counted } from '../../../base/units.ts'
import { isInstant, VARCHAR, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import {
  columnOfField,
  dataTypeOf,
  duckTypeOf,
  fieldNamed,
  holdsInstants,
  INSTANT_MARK,
  zonedField,
  type DeltaType,
  type Field,
} from '../log/schema.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { atUtc, holdsDates, withNestedZones } from '../../duckdb/values/instants.ts'
import { DECLARED_TYPE, mergedField, schemaFor, typesIn } from './table-schema.ts'
import { checkedCast, type CastOptions } from './checked-cast.ts'
import { partitionText } from './partition-values.ts'
import { alterStatement, type NewType } from './type-paths.ts'
import { lacksValues, UNTYPED_MARK } from './wider-types.ts'
import type { MarkedFile } from '../../../rdd/plan/fragment.ts'

/** Maps the columns of a query to those of a table's data files. */

export interface TableSchema {
  fields: Field[]
  /** Some of the fields, in the order of their folders. */
  partitionFields: Field[]
}

/** The layout of the data files that a write's tasks produce. */
export interface TableFiles {
  format: 'delta'
  /** The data columns, followed by the partition columns as text. */
  columns: TypedColumn[]
  partitionBy: string[]
  /** The columns that get values, with the type of these before any cast. */
  given: { field: Field; type: DataType }[]
  /** The table's column for each column of the query, if it is stored. */
  targets: (Field | undefined)[]
  /** The changes that the errors of `select` may advise, by the end of their message. */
  widenings: Map<string, NewType>
  /** The wall-clock columns that get instants as local times, whereas a save of the same rows would store their time in UTC. */
  localized: Set<string>
  /** `select` changes no value, and refuses only those that no table holds. */
  keepsValues: boolean
  /** Wraps a query so that it returns `columns`. */
  select(sql: string): string
}

/** The data files for which a write's tasks produce deletion vectors. */
export interface VectorFiles {
  format: 'vectors'
  files: MarkedFile[]
}

export interface GivenColumn extends TypedColumn {
  /** An option of the save has given its type. */
  isDeclared?: boolean
  /** It is left out if the table lacks it. */
  isImplicit?: boolean
}

export interface GivenRows {
  /** Empty for a dataset without rows. */
  columns: readonly GivenColumn[]
  /** They are computed in another time zone than UTC. */
  isZoned: boolean
}

/** By name, by position, or to the listed columns in turn. The table's other columns get NULL. */
export type ColumnMatch = 'name' | 'position' | readonly string[] | Updates

/** The rows have the table's columns, the number of the clause that updates them, and a value for each of `updates`. */
export interface Updates {
  updates: readonly { column: string; clause: number }[]
}

export function schemaOf({ fields, metadata }: Snapshot): TableSchema {
  return { fields, partitionFields: metadata.partitionColumns.map(name => fieldNamed(fields, name)!) }
}

/** The schema of a table that these columns define. @throws SQL_INVALID */
export function newSchema(
  columns: readonly GivenColumn[],
  partitionBy: readonly string[],
  notNull: readonly string[],
): TableSchema {
  const fields = schemaFor(columns)
  for (const [at, field] of fields.entries())
    if (isInstant(columns[at]!.type)) field.metadata[INSTANT_MARK] = true
  for (const name of notNull) named(fields, name, 'the query').nullable = false
  return partitionedSchema(fields, partitionBy)
}

/** Replaces each column. */
export function withFields(schema: TableSchema, replace: (field: Field, at: number) => Field): TableSchema {
  const fields = schema.fields.map(replace)
  return { fields, partitionFields: schema.partitionFields.map(key => fields[schema.fields.indexOf(key)]!) }
}

/** Marks the new columns whose type a later write may still choose. @param columns Those that define the schema. */
export function withUntypedMarks(schema: TableSchema, columns: readonly GivenColumn[]): TableSchema {
  return withFields(schema, (field, at) =>
    lacksValues(columns[at]!.type) ? { ...field, metadata: { [UNTYPED_MARK]: true } } : field,
  )
}

/** @throws SQL_INVALID */
export function partitionedSchema(fields: Field[], partitionBy: readonly string[]): TableSchema {
  const partitionFields = partitionBy.map(name =>
    named(fields, name, 'cannot partition the table: the query'),
  )
  if (new Set(partitionFields).size < partitionFields.length)
    throw sqlInvalid(`the partition columns ${partitionBy.join(', ')} name a column twice`)
  if (partitionFields.some(({ name }) => name === '__proto__'))
    throw sqlInvalid('a partition column cannot be named __proto__')
  if (partitionFields.length > PARTITION_COLUMNS_MAX)
    throw sqlInvalid(`a table has at most ${PARTITION_COLUMNS_MAX} partition columns`)
  return { fields, partitionFields }
}

/**
 * Appends the columns that a table lacks, and the fields that its structs lack. They are nullable, because its rows
 * have no values for them. Compare the result deeply: it may differ from `schema` and have as many columns.
 * @throws SQL_INVALID, SQL_REFUSED
 */
export function mergedSchema(schema: TableSchema, columns: readonly GivenColumn[]): TableSchema {
  const given = new Map(columns.map(({ name, type }) => [name.toLowerCase(), type]))
  const merged = schema.fields.map(field => {
    const type = given.get(field.name.toLowerCase())
    return type === undefined || typeof field.type === 'string'
      ? field
      : mergedField(field, withNestedZones(type))
  })
  const added = columns.filter(({ name }) => fieldNamed(schema.fields, name) === undefined)
  return { ...schema, fields: [...merged, ...withUntypedMarks(newSchema(added, [], []), added).fields] }
}

/**
 * @param casts Replaces the remedies in the errors of `select`.
 * @throws SQL_INVALID where the columns do not match
 */
export function tableFiles(
  table: string,
  { fields, partitionFields }: TableSchema,
  { columns, isZoned }: GivenRows,
  match: ColumnMatch,
  casts: Pick<CastOptions, 'advise'> = {},
): TableFiles {
  const isUpdate = typeof match === 'object' && 'updates' in match
  const targets = isUpdate ? fields : targetsOf(table, fields, columns, match)
  const updates = isUpdate ? match.updates : []
  const updatesOf = Map.groupBy(updates.entries(), ([, { column }]) => fieldNamed(fields, column))
  const stored = fields.filter(field => !partitionFields.includes(field))
  if (stored.length === 0)
    throw sqlInvalid(`all columns of ${table} are partition columns, so none is left for its files`)
  const localized = new Set<string>()
  const { widenings, options } = castMessages(table, match)
  const fitted = fields.map(field => {
    const at = targets.indexOf(field)
    if (at < 0 && !field.nullable)
      throw sqlInvalid(`column "${field.name}" of ${table} is NOT NULL, and the query gives no values for it`)
    if (at < 0) return `NULL::${duckTypeOf(field.type)} AS ${identifier(field.name)}`
    // A declared type would no longer describe the column.
    const casting = DECLARED_TYPE in field.metadata ? {} : { ...options, ...casts }
    const value = (index: number): string => {
      if (becomesLocalTime(columns[index]!.type, field)) localized.add(field.name)
      return storedValue(`__c${index}`, columns[index]!, field, isZoned, casting)
    }
    const cases = (updatesOf.get(field) ?? []).map(
      ([index, { clause }]) => `WHEN ${clause} THEN ${value(fields.length + 1 + index)}`,
    )
    const chosen =
      cases.length === 0 ? value(at) : `CASE __c${fields.length} ${cases.join(' ')} ELSE ${value(at)} END`
    return `${chosen} AS ${identifier(field.name)}`
  })
  const items = [
    ...stored.map(({ name }) => identifier(name)),
    ...partitionFields.map(field => partitionText(`__fitted.${identifier(field.name)}`, field)),
  ]
  const given = columns.map((_, at) => `__c${at}`).join(', ')
  return {
    format: 'delta',
    columns: [
      ...stored.map(({ name, type }) => ({ name, type: dataTypeOf(type) })),
      ...partitionFields.map(({ name }) => ({ name, type: VARCHAR })),
    ],
    partitionBy: partitionFields.map(({ name }) => name),
    given: targets.flatMap((field, at) => (field ? { field, type: columns[at]!.type } : [])),
    targets: isUpdate
      ? [...fields, undefined, ...updates.map(({ column }) => fieldNamed(fields, column))]
      : targets,
    widenings,
    localized,
    keepsValues:
      !isUpdate &&
      stored.length === columns.length &&
      fields.every((field, at) => targets[at] === field && takesUnchanged(field, columns[at]!, isZoned)),
    select: sql =>
      `SELECT ${items.join(', ')} FROM (SELECT ${fitted.join(', ')} FROM (${sql}) AS __q(${given})) AS __fitted`,
  }
}

function takesUnchanged(field: Field, { type }: GivenColumn, isZoned: boolean): boolean {
  const isChecked =
    typesIn(field.type).some(refusesNulls) || !field.nullable || DECLARED_TYPE in field.metadata
  return !isChecked && !(isZoned && holdsInstants(field)) && isSameType(type, dataTypeOf(field.type))
}

function refusesNulls(type: DeltaType): boolean {
  if (typeof type === 'string') return false
  if (type.type === 'struct') return type.fields.some(({ nullable }) => !nullable)
  return !(type.type === 'array' ? type.containsNull : type.valueContainsNull)
}

/** The remedies of a write's casts. Each is recorded when a cast asks for it. */
function castMessages(
  table: string,
  match: ColumnMatch,
): Pick<TableFiles, 'widenings'> & { options: CastOptions } {
  const widenings = new Map<string, NewType>()
  const options: CastOptions = {
    advise: (path, type) =>
      `: convert the value, or change the type, as in ${alterStatement(table, { path, type })}`,
    adviseWider(wider) {
      const advice = `: widen the column with ${match === 'name' ? 'the option mergeSchema, or ' : ''}${alterStatement(table, wider)}`
      widenings.set(advice, wider)
      return advice
    },
  }
  return { widenings, options }
}

/** Whether the `Date` values of a query outside UTC go to a column of wall-clock times. */
function becomesLocalTime(given: DataType, field: Field): boolean {
  const { type } = columnOfField(field)
  return (
    given.kind === 'timestamptz' &&
    holdsDates(given) &&
    type.kind === 'timestamp' &&
    type.meaning === 'wall-clock'
  )
}

/** SQL that converts a value to a column's type, and fails if that would change it. */
export function storedValue(
  value: string,
  { type }: GivenColumn,
  field: Field,
  isZoned: boolean,
  options: CastOptions = {},
): string {
  if (isZoned && holdsInstants(field) && type.kind !== 'date')
    return atUtc(checkedCast(value, type, zonedField(field), {}))
  return checkedCast(value, type, field, options)
}

/** The field of each column, unless it is left out. By position, that happens only to columns for which there is no place. */
function targetsOf(
  table: string,
  fields: Field[],
  columns: readonly GivenColumn[],
  match: Exclude<ColumnMatch, Updates>,
): (Field | undefined)[] {
  const hasPlaces = match !== 'name' && columns.length <= (match === 'position' ? fields : match).length
  const stored = columns.filter(
    ({ name, isImplicit }) => hasPlaces || !isImplicit || fieldNamed(fields, name),
  )
  const targets = matchedFields(table, fields, stored, match)
  return columns.map(column => targets[stored.indexOf(column)])
}

function matchedFields(
  table: string,
  fields: Field[],
  columns: readonly TypedColumn[],
  match: Exclude<ColumnMatch, Updates>,
): Field[] {
  const names = match === 'name' ? columns.map(({ name }) => name) : match
  const targets = names === 'position' ? fields : names.map(name => named(fields, name, table))
  const shown = targets.map(({ name }) => name).join(', ')
  if (targets.length !== columns.length)
    throw sqlInvalid(
      `the query gives ${counted(columns.length, 'column')} for the ${targets.length} of ${table} (${shown})`,
    )
  const twice = targets.find((field, at) => targets.indexOf(field) < at)
  if (twice !== undefined) throw sqlInvalid(`column "${twice.name}" of ${table} is given twice`)
  return targets
}

function named(fields: readonly Field[], name: string, owner: string): Field {
  const field = fieldNamed(fields, name)
  if (field !== undefined) return field
  throw sqlInvalid(`${owner} has no column "${name}"; it has ${fields.map(each => each.name).join(', ')}`)
}
