import {
  containsKind,
  containsType,
  isJsNumber,
  isScalar,
  withJsNumbers,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { isSameType } from '../../rows/types/duckdb-types.ts'
import { lacksValues } from '../delta/write/wider-types.ts'
import { asDates } from '../duckdb/values/instants.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { Column } from '../lineage/scope.ts'
import type { Binder } from '../parser/binding/binder.ts'
import type { Query } from '../parser/tree.ts'
import type { TableColumn } from '../sources/table-source.ts'
import { ambiguityIn } from './ambiguous-texts.ts'
import { passesDates } from './times/day-conversion.ts'
import { withInstants } from './result-instants.ts'
import type { TableSchemas } from './typed-lineage.ts'
import { feedOf } from './unpaired-changes.ts'

/** DuckDB's types have no `meaning`, so the columns of a result take theirs from their sources. */

interface BoundTree {
  tree: Query
  tables: TableSchemas
  binder: Binder
  spec: { isZoned: boolean; parameters: ReadonlyMap<string, unknown> }
}

/** @param lineages One for each of the described columns. */
export async function withMeanings(
  described: readonly TypedColumn[],
  lineages: readonly Column[],
  { tree, tables, binder, spec }: BoundTree,
): Promise<TableColumn[]> {
  const { isZoned, parameters } = spec
  const mayHaveInstants = !isZoned && described.some(({ type }) => containsKind(type, 'timestamp'))
  const marked = mayHaveInstants
    ? await withInstants(described, lineages, { sql: await binder.print(tree), tables, binder })
    : described
  const fields = objectFields(lineages, tables)
  // This holds for the whole query, because stored keys such as `7` must not become `7.0` in a later release.
  const readsNumbers = tables
    .values()
    .some(columns => columns.some(({ type }) => containsType(type, isJsNumber)))
  return marked.map((column, at) => {
    const lineage = lineages[at]!
    const { value } = lineage
    let type = withUntypedParts(column.type, lineage)
    if (isZoned && type.kind === 'timestamptz' && passesDates(value, parameters)) type = asDates(column).type
    if (readsNumbers) type = withJsNumbers(type)
    if ((type.kind === 'text' || type.kind === 'json') && hasNoValues(lineage))
      type = { ...type, meaning: 'no-values' }
    const ambiguous = ambiguityIn(value)
    if (type.kind === 'text' && ambiguous !== undefined) type = { ...type, ambiguous }
    const feedWithoutKeys = containsKind(type, 'text') ? feedOf(value, tables) : undefined
    return {
      name: column.name,
      type,
      ...(fields.has(folded(column.name)) && { isField: true }),
      ...(passesImplicit(lineage, tables) && { isImplicit: true }),
      ...(feedWithoutKeys && { feedWithoutKeys }),
    }
  })
}

/** Whether it is an implicit column of a table, unchanged and under its own name. */
function passesImplicit({ name, value, expandedTable }: Column, tables: TableSchemas): boolean {
  return (
    expandedTable !== undefined &&
    value.every(
      ({ source, how }) =>
        how === 'passed' &&
        source.kind === 'column' &&
        folded(source.name) === name &&
        tables.get(source.table)![source.index]!.isImplicit,
    )
  )
}

/** A list, map or struct that is passed on keeps the marks of its parts without values. */
function withUntypedParts(type: DataType, { value: [only, other] }: Column): DataType {
  if (isScalar(type) || only?.how !== 'passed' || only.type === undefined || other !== undefined) return type
  return containsType(only.type, lacksValues) && isSameType(only.type, type) ? only.type : type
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
