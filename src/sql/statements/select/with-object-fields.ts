import { containsType, isJsNumber, withJsNumbers } from '../../../rows/types/data-type.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { queriesIn, type From, type Query } from '../../parser/tree.ts'
import type { ActionContext } from '../../planner/steps/step-runner.ts'
import type { TableColumn, TableSource } from '../../sources/table-source.ts'

/**
 * Marks the columns that a query takes from objects with `*`, and its DOUBLE columns if it reads JavaScript numbers.
 * @param tables By their names in the tree, whose CTEs have unique names.
 */
export async function withObjectFields(
  columns: readonly TableColumn[],
  tree: Query,
  tables: ReadonlyMap<string, TableSource>,
  action: ActionContext,
): Promise<TableColumn[]> {
  const expanded = expandedTables(tree)
  const fields = new Set<string>()
  let readsNumbers = false
  for (const [table, source] of tables)
    for (const { name, type, isField } of await source.columns(action)) {
      if (isField && expanded.has(table)) fields.add(folded(name))
      readsNumbers ||= containsType(type, isJsNumber)
    }
  return columns.map(column => ({
    ...column,
    ...(fields.has(folded(column.name)) && { isField: true }),
    ...(readsNumbers && { type: withJsNumbers(column.type) }),
  }))
}

/** The tables and CTEs whose columns reach the result through `*` alone, so that the query does not state their order. */
function expandedTables(tree: Query): Set<string> {
  const ctes = new Map(
    queriesIn(tree).flatMap(({ cte_map }) => cte_map.map.map(({ key, value }) => [key, value])),
  )
  const found = new Set<string>()
  const visitQuery = (query: Query): void => {
    if (query.type === 'SET_OPERATION_NODE') visitQuery(query.left)
    else if (query.type === 'SELECT_NODE' && query.select_list.some(item => item.class === 'STAR'))
      visitFrom(query.from_table)
  }
  const visitFrom = (from: From): void => {
    if ('column_name_alias' in from && from.column_name_alias.length > 0) return
    if (from.type === 'JOIN') for (const side of [from.left, from.right]) visitFrom(side)
    else if (from.type === 'SUBQUERY') visitQuery(from.subquery.node)
    else if (from.type === 'BASE_TABLE' && !found.has(from.table_name)) {
      found.add(from.table_name)
      const cte = ctes.get(from.table_name)
      if (cte?.aliases.length === 0) visitQuery(cte.query.node)
    }
  }
  visitQuery(tree)
  return found
}
