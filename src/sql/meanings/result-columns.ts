import {
  containsType,
  INSTANT,
  isInstant,
  isJsNumber,
  isScalar,
  TIMESTAMP,
  withJsNumbers,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { isSameType } from '../../rows/types/duckdb-types.ts'
import { lacksValues } from '../delta/write/wider-types.ts'
import { asDates } from '../duckdb/instants.ts'
import { folded } from '../duckdb/sql-text.ts'
import {
  candidatesOf,
  ELEMENTS,
  MAP_KEYS,
  MAP_VALUES,
  partOf,
  stepToField,
  type ValueLineage,
} from '../lineage/flows.ts'
import type { Column } from '../lineage/scope.ts'
import type { ChangeFeed, TableColumn } from '../sources/table-source.ts'
import { passesDates } from './day-conversion.ts'
import { nameOf, outerTables } from '../parser/table-names.ts'
import type { Query } from '../parser/tree.ts'
import { lineageOf, type QueryInputs, type TableSchemas } from './typed-lineage.ts'

/** DuckDB's types have no `meaning`, so the columns of a result take theirs from their sources. */

/** @param lineages One for each of the described columns. */
export function withMeanings(
  described: readonly TypedColumn[],
  lineages: readonly Column[],
  tables: TableSchemas,
  { isZoned, parameters }: { isZoned: boolean; parameters: ReadonlyMap<string, unknown> },
): TableColumn[] {
  const fields = objectFields(lineages, tables)
  // This holds for the whole query, because stored keys such as `7` must not become `7.0` in a later release.
  const readsNumbers = tables
    .values()
    .some(columns => columns.some(({ type }) => containsType(type, isJsNumber)))
  return described.map((column, at) => {
    const lineage = lineages[at]!
    const { value } = lineage
    let { type } = column
    if (!isZoned) type = withInstants(type, value)
    else if (type.kind === 'timestamptz' && passesDates(value, parameters)) type = asDates(column).type
    if (readsNumbers) type = withJsNumbers(type)
    if ((type.kind === 'text' || type.kind === 'json') && hasNoValues(lineage))
      type = { ...type, meaning: 'no-values' }
    const feedWithoutKeys = type.kind === 'text' ? feedOf(value, tables) : undefined
    return {
      name: column.name,
      type,
      ...(fields.has(folded(column.name)) && { isField: true }),
      ...(feedWithoutKeys && { feedWithoutKeys }),
    }
  })
}

/**
 * Marks the instants of a query that runs as written.
 * @param tree As it was parsed. A PIVOT may have none, but its groups keep the names of their columns.
 * @param named The tables, by their names in the text.
 */
export function withInstantsAsWritten(
  columns: TypedColumn[],
  tree: Query | undefined,
  named: TableSchemas,
  inputs: QueryInputs,
): TypedColumn[] {
  if (tree === undefined) {
    const instants = [...named.values()].flat().filter(({ type }) => isInstant(type))
    return columns.map(column =>
      instants.some(({ name }) => name === column.name) ? asDates(column) : column,
    )
  }
  const byFoldedName = new Map(Array.from(named, ([name, own]) => [folded(name), own]))
  const tables = new Map(
    outerTables(tree)
      .map(nameOf)
      .map(name => [name, byFoldedName.get(folded(name)) ?? []]),
  )
  const lineages = lineageOf(tree, tables, inputs).result(columns)
  return columns.map(({ name, type }, at) => ({ name, type: withInstants(type, lineages[at]!.value) }))
}

/** Marks each TIMESTAMP in the type of a query in UTC that would be a TIMESTAMPTZ in another zone. */
function withInstants(type: DataType, value: ValueLineage): DataType {
  if (isScalar(type)) return isSameType(type, TIMESTAMP) && holdsInstants(value) ? INSTANT : type
  const inner = (part: DataType, step: string): DataType => withInstants(part, partOf(value, step))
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
  const { known = [], unknown = [] } = Object.groupBy(candidatesOf(value), ({ how }) =>
    how === 'unknown' ? 'unknown' : 'known',
  )
  const has = (flows: ValueLineage, test: (type: DataType) => boolean): boolean =>
    flows.some(({ type }) => type !== undefined && containsType(type, test))
  // A TIMESTAMP of unknown origin is an instant if all that it may come from are.
  const isWallClock = (type: DataType): boolean => type.kind === 'timestamp' && !isInstant(type)
  return has(known, isInstant) || (has(unknown, isInstant) && !has(unknown, isWallClock))
}

/** A column that the query names stays a VARCHAR, as the manual promises. */
function hasNoValues({ value, expandedTable }: Column): boolean {
  return (
    expandedTable !== undefined &&
    value.every(({ how, type }) => how === 'passed' && type !== undefined && lacksValues(type))
  )
}

/** The folded fields of the objects that reach the result through `*` alone, so that the query does not state their order. */
function objectFields(lineages: readonly Column[], tables: TableSchemas): Set<string> {
  const expanded = new Set(lineages.flatMap(({ expandedTable }) => expandedTable ?? []))
  const columns = [...expanded].flatMap(table => tables.get(table) ?? [])
  return new Set(columns.filter(({ isField }) => isField).map(({ name }) => folded(name)))
}

/** The changes whose `_change_type` a value may hold. */
function feedOf(value: ValueLineage, tables: TableSchemas): ChangeFeed | undefined {
  return value
    .map(({ source }) =>
      source.kind === 'column' ? tables.get(source.table)![source.index]!.feedWithoutKeys : undefined,
    )
    .find(feed => feed !== undefined)
}
