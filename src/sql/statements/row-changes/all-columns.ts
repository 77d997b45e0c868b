import { folded, identifier, nameList } from '../../duckdb/sql-text.ts'
import type { TableColumn } from '../../sources/table-source.ts'
import {
  firstMisplaced,
  goesByName,
  positionWarning,
  surplusOf,
  withoutImplicit,
} from '../column-matching.ts'
import type { Cursor } from '../cursor.ts'
import { paired, type Assignment } from './assignments.ts'

/** The columns on both sides of a MERGE. */
export interface MergeColumns {
  table: string
  target: readonly string[]
  source: readonly TableColumn[]
  /** The folded names in its expressions. A column that they use, such as the kind of a change, need not be stored. */
  used: ReadonlySet<string>
  mergesSchema: boolean
  /** Receives the warnings. */
  warnings: Set<string>
}

/** A name that someone has chosen, unlike those that DuckDB gives to expressions and VALUES. */
const CHOSEN_NAME = /^(?!col\d+$|NULL$)[\p{L}_][\p{L}\p{N}_ ]*$/u

/**
 * The assignments of `*`. It matches by name, as in Spark, if the source has all columns or consists of objects.
 * Otherwise it matches by position, as in DuckDB, unless the names contradict the positions.
 * @param by The word after BY, if any. @throws SQL_INVALID
 */
export function allColumns(
  cursor: Cursor,
  alias: string,
  { table, target, source: offered, used, mergesSchema, warnings }: MergeColumns,
  by: string | undefined,
): Assignment[] {
  const source = mergesSchema ? offered : withoutImplicit(offered, target)
  const assign = (
    columns: readonly TableColumn[],
    to: readonly string[] = columns.map(({ name }) => name),
  ): Assignment[] =>
    paired(
      cursor,
      to,
      columns.map(({ name }) => `${alias}.${identifier(name)}`),
    )
  if (by === 'position') return assign(source, target)
  const surplus = new Set(surplusOf(source, target))
  const shared = source.filter(column => !surplus.has(column))
  if (mergesSchema && (by === 'name' || shared.length > 0)) return assign(source)

  const isObjects = goesByName(source, target)
  // Where each side has columns that the other lacks, one may be another name for the other.
  if (by === 'name' || shared.length === target.length || (isObjects && surplus.size === 0)) {
    const dropped = [...surplus].filter(({ name }) => !used.has(folded(name)))
    if (dropped.length > 0)
      warnings.add(
        `${table} has no column ${nameList(dropped)}, so MERGE has not stored it: add it with the option mergeSchema, ` +
          `or omit it from the source with SELECT * EXCLUDE (…)`,
      )
    return assign(shared)
  }
  if (isObjects || source.length !== target.length || firstMisplaced(source, target) >= 0) {
    const given = new Set(source.map(({ name }) => folded(name)))
    const missing = target.filter(name => !given.has(folded(name))).map(identifier)
    const added = surplus.size === 0 ? '' : `, and ${table} lacks ${nameList([...surplus])}`
    const remedy = `list the columns, ${added && 'pass the option mergeSchema, '}or write BY NAME or BY POSITION`
    throw cursor.script.invalid(cursor.position, `the source lacks ${missing.join(', ')}${added}: ${remedy}`)
  }
  const at = source.findIndex(column => surplus.has(column) && CHOSEN_NAME.test(column.name))
  if (shared.length > 0 && at >= 0)
    warnings.add(positionWarning(table, source[at]!.name, target[at]!, 'list the columns'))
  return assign(source, target)
}
