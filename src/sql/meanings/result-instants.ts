import {
  containsKind,
  containsType,
  INSTANT,
  isInstant,
  isScalar,
  TIMESTAMP,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { isSameType } from '../../rows/types/duckdb-types.ts'
import { withZones } from '../duckdb/values/instants.ts'
import { ignoreDuckError } from '../duckdb/sql-errors.ts'
import { folded, identifier, noRows } from '../duckdb/sql-text.ts'
import {
  candidatesOf,
  ELEMENTS,
  MAP_KEYS,
  MAP_VALUES,
  partOf,
  partTypes,
  stepToField,
  type ValueLineage,
} from '../lineage/flows.ts'
import type { Column } from '../lineage/scope.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { nameOf, outerTables } from '../parser/table-names.ts'
import { lineageOf, type QueryInputs, type TableSchemas } from './typed-lineage.ts'

/** Marks each TIMESTAMP in the result of a query in UTC that would be a TIMESTAMPTZ in another zone. */

interface BoundText {
  sql: string
  tables: TableSchemas
  binder: Binder
}

/** @param lineages One for each column. Undefined if the query has no tree. */
export async function withInstants(
  columns: readonly TypedColumn[],
  lineages: readonly Column[] | undefined,
  query: BoundText,
): Promise<TypedColumn[]> {
  const isInDoubt = ({ type }: TypedColumn, at: number): boolean =>
    containsKind(type, 'timestamp') && (lineages === undefined || isAmbiguous(lineages[at]!.value))
  const zoned = columns.some(isInDoubt) ? await describeWithZones(query) : undefined
  return columns.map((column, at) => ({
    ...column,
    type: marked(
      column.type,
      lineages?.[at]?.value ?? [],
      isInDoubt(column, at) ? zoned?.[at]?.type : undefined,
    ),
  }))
}

/** Like `withInstants`, for a query that runs as written, whose tables go by their names in the text. */
export async function withInstantsAsWritten(
  columns: readonly TypedColumn[],
  query: BoundText,
  inputs: QueryInputs,
): Promise<TypedColumn[]> {
  const tree = await query.binder.parse(query.sql)
  if (tree === undefined) return await withInstants(columns, undefined, query)
  const byFoldedName = new Map(Array.from(query.tables, ([name, own]) => [folded(name), own]))
  const names = outerTables(tree).map(nameOf)
  const tables = new Map(names.map(name => [name, byFoldedName.get(folded(name)) ?? []]))
  return await withInstants(columns, lineageOf(tree, tables, inputs).result(columns), query)
}

/** @param zoned The type that DuckDB gives the value outside UTC, if it was asked. */
export function marked(type: DataType, value: ValueLineage, zoned: DataType | undefined): DataType {
  if (isScalar(type))
    return isSameType(type, TIMESTAMP) && (holdsInstants(value) || zoned?.kind === 'timestamptz')
      ? INSTANT
      : type
  const zonedParts = zoned && partTypes(zoned)
  const inner = (part: DataType, step: string): DataType =>
    marked(part, partOf(value, step), zonedParts?.get(step))
  switch (type.kind) {
    case 'list':
      return { ...type, item: inner(type.item, ELEMENTS) }
    case 'map':
      return { ...type, key: inner(type.key, MAP_KEYS), value: inner(type.value, MAP_VALUES) }
    case 'struct':
      return {
        ...type,
        fields: type.fields.map((field, at) => ({
          ...field,
          type: inner(field.type, stepToField(field.name, at)),
        })),
      }
    // No format stores a UNION.
    case 'union':
      return type
  }
}

function holdsInstants(value: ValueLineage): boolean {
  const flows = isAmbiguous(value) ? value.filter(({ how }) => how !== 'unknown') : value
  return hasType(candidatesOf(flows), isInstant)
}

/** Whether it is unknown which of an instant and another time a value comes from, as with `greatest(*COLUMNS('_at$'))`. */
function isAmbiguous(value: ValueLineage): boolean {
  const unknown = value.filter(({ how }) => how === 'unknown')
  return (
    hasType(unknown, isInstant) && hasType(unknown, type => type.kind === 'timestamp' && !isInstant(type))
  )
}

function hasType(flows: ValueLineage, test: (type: DataType) => boolean): boolean {
  return flows.some(({ type }) => type !== undefined && containsType(type, test))
}

/** Undefined if the query does not bind so: some functions take only a TIMESTAMP. */
async function describeWithZones({ sql, tables, binder }: BoundText): Promise<TypedColumn[] | undefined> {
  const ctes = Array.from(
    tables,
    ([name, columns]) => `${identifier(name)} AS (${noRows(withZones(columns))})`,
  )
  if (ctes.length === 0) return undefined
  return await binder.describeText(`WITH ${ctes.join(', ')} FROM (${sql})`).catch(ignoreDuckError)
}
