import { folded, identifier, literal } from '../../duckdb/sql-text.ts'
import { parseSqlType, type SqlType } from '../../duckdb/sql-types.ts'
import type { Add } from '../log/actions.ts'
import { duckTypeOf, type DeltaType, type Field } from '../log/schema.ts'
import { statisticsOf } from '../read/statistics.ts'
import { schemaFor } from './delta-types.ts'
import type { TableFiles, TableSchema } from './table-layout.ts'

const NUMBER_OR_BOOLEAN = /^(?:[A-Z]*INT|U?INTEGER|FLOAT|DOUBLE|DECIMAL\([\d,]+\)|BOOLEAN)$/

/** One warning for each column in which a write has stored numbers or booleans as text. */
export function textWarnings(
  path: string,
  schema: TableSchema,
  { given }: TableFiles,
  adds: readonly Add[],
): string[] {
  return given.flatMap(({ field, type }) => {
    const own = duckTypeOf(field.type)
    const better = duckTypeOf(retyped(field.type, parseSqlType(type), false))
    // A NULL literal is described as INTEGER.
    const hasValues = (add: Add): boolean =>
      add.partitionValues[field.name] !== null && !statisticsOf(field)(add).hasOnlyNulls
    if (better === own || !adds.some(hasValues)) return []
    return (
      `column "${field.name}" of ${path} is ${own}, so its new ${type} values are stored as text, in which '9' > '100': ` +
      `write strings, or change its type with ${retyping(path, schema, field, better)}. ` +
      `The option types declares a column that is null in the first save`
    )
  })
}

/** The stored type, with the given type wherever a number or boolean becomes text. */
function retyped(stored: DeltaType, given: SqlType | undefined, isInner = true): DeltaType {
  if (typeof stored === 'string') {
    // Inner INTEGERs may be those of `[]` or `{a: NULL}`, which no statistics tell from values.
    if (stored !== 'string' || given === undefined || (isInner && given.text === 'INTEGER')) return stored
    return NUMBER_OR_BOOLEAN.test(given.text)
      ? schemaFor([{ name: 'value', type: given.text }])[0]!.type
      : stored
  }
  if (stored.type === 'array' && given?.kind === 'list')
    return { ...stored, elementType: retyped(stored.elementType, given.item) }
  if (stored.type === 'map' && given?.kind === 'map')
    return { ...stored, valueType: retyped(stored.valueType, given.value) }
  if (stored.type !== 'struct' || given?.kind !== 'struct') return stored
  const types = new Map(given.fields.map(({ name, type }) => [folded(name), type]))
  const fields = stored.fields.map(each => ({
    ...each,
    type: retyped(each.type, types.get(folded(each.name))),
  }))
  return { ...stored, fields }
}

/** A statement that changes the type of one column, and keeps NOT NULL and the partitioning. */
function retyping(
  path: string,
  { fields, partitionFields }: TableSchema,
  field: Field,
  type: string,
): string {
  const [table, column] = [literal(path), identifier(field.name)]
  const names = fields.map(({ name, nullable }) => identifier(name) + (nullable ? '' : ' NOT NULL'))
  const list = fields.every(({ nullable }) => nullable) ? '' : ` (${names.join(', ')})`
  const keys = partitionFields.map(({ name }) => identifier(name)).join(', ')
  const query = `SELECT * REPLACE (${column}::${type} AS ${column}) FROM ${table}`
  return `CREATE OR REPLACE TABLE ${table}${list}${keys && ` PARTITIONED BY (${keys})`} AS ${query}`
}
