import { sqlRefused } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { bareName } from '../nodes.ts'
import { fromsIn, ownExpressions, queriesIn, type Query } from '../tree.ts'

/** DuckDB needs over 30 GB to bind this many parts of expressions. */
const EXPANDED_PARTS_MAX = 100_000_000

/**
 * DuckDB replaces each mention of an earlier item's alias by a copy of that item. So
 * each item of `SELECT a + a AS b, b + b AS c, …` is twice as large as the one before.
 * @param columns Those of the query's tables.
 * @throws SQL_REFUSED if the copies are too large to bind
 */
export function checkLateralAliases(query: Query, columns: readonly { name: string }[]): void {
  const lists = queriesIn(query).flatMap(each => (each.type === 'SELECT_NODE' ? [each.select_list] : []))
  // A column hides an alias. Only a name that the query defines once is certain to mean the item.
  const definitions = Map.groupBy(
    [
      ...columns.map(({ name }) => name),
      ...lists.flat().map(({ alias }) => alias),
      ...givenColumnNames(query),
    ],
    folded,
  )
  for (const items of lists) {
    const sizes = new Map<string, number>()
    for (const item of items) {
      const parts = ownExpressions(item).map(part => sizes.get(folded(bareName(part) ?? '')) ?? 1)
      const size = parts.reduce((sum, each) => sum + each, 0)
      if (size > EXPANDED_PARTS_MAX)
        throw sqlRefused(
          `the column ${JSON.stringify(item.alias)} is too large, because each alias of its SELECT is replaced by its expression: ` +
            `compute the earlier columns in subqueries or CTEs, a few in each`,
        )
      const name = folded(item.alias)
      if (name !== '' && definitions.get(name)?.length === 1) sizes.set(name, size)
    }
  }
}

/** The names in `AS t(a, b)` and `WITH t(a, b)`. */
function givenColumnNames(query: Query): string[] {
  return [
    ...fromsIn(query).flatMap(from => ('column_name_alias' in from ? (from.column_name_alias ?? []) : [])),
    ...queriesIn(query).flatMap(({ cte_map }) => cte_map.map.flatMap(({ value }) => value.aliases)),
  ]
}
