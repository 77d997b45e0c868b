/**
 * Pulls correlated subqueries above an aggregation, so that they can be co-partitioned with its result.
 *
 * Before:
 *   SELECT e.page, sum(amount) FROM events e GROUP BY 1 HAVING sum(amount) > (SELECT avg(price) FROM prices p WHERE p.page = e.page)
 * After:
 *   SELECT page, total FROM (SELECT page, sum(amount) AS total FROM events GROUP BY 1) e
 *   WHERE total > (SELECT avg(price) FROM prices p WHERE p.page = e.page)
 *
 * The subqueries are unchanged: their outer references can only be grouping keys, which keep their names. A missed
 * reference fails to bind, which cancels the rule.
 */
import { folded } from '../../duckdb/sql-text.ts'
import { resultsOf } from '../../parser/functions.ts'
import { column, conjuncts, leavesOf, nameParts, select } from '../../parser/nodes.ts'
import { expressionsIn, subqueriesIn, tablesIn, type Expression, type Select } from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { conjunction, fenced, named, qualified } from '../trees.ts'
import { overGroups, resolveSelect, type ResolvedSelect } from '../resolve-select.ts'

export const subqueryOverGroups: OptimizerRule = {
  name: 'subquery-over-groups',
  stage: 'select',
  async apply(given, context) {
    const { catalog, functions } = context
    if (!functions.isGrouped(given) || !hasLargeSubquery(given, context)) return undefined
    const resolved = await resolveSelect(given, context)
    const { query } = resolved
    // A subquery that is a key would stay with the groups, and the rule would match them again.
    if (subqueriesIn(query.group_expressions).length > 0) return undefined
    const alias = qualifierOf(query) ?? catalog.freshName('j')
    const passed = namedKeys(resolved, given, alias)
    const { inside = [], outside = [] } = Object.groupBy(conjuncts(query.having), each =>
      subqueriesIn(each).length > 0 ? 'outside' : 'inside',
    )
    const { select_list: items, qualify, modifiers } = query
    const clauses = { items, where: conjunction(outside), qualify, modifiers }
    const outer = overGroups(clauses, resolved, { alias, passed }, context)
    const groups = {
      ...query,
      select_list: [...passed.values()],
      having: conjunction(inside),
      qualify: null,
      modifiers: [],
    }
    // With no key and no aggregate left, the derived table would have no column, or a row for each input row.
    if (passed.size === 0 || !functions.isGrouped(groups)) return undefined
    return {
      ...select(outer.items, fenced(groups, alias)),
      where_clause: outer.where,
      qualify: outer.qualify,
      modifiers: outer.modifiers,
    }
  },
}

/** Ignores subqueries in aggregate arguments, which are evaluated per input row. */
function hasLargeSubquery(query: Select, context: SelectRuleContext): boolean {
  const overRows = subqueriesIn(context.functions.aggregatesIn(resultsOf(query)))
  const later = subqueriesIn(resultsOf(query)).filter(each => !overRows.includes(each))
  const tables = tablesIn(later.map(({ subquery }) => subquery))
  return (
    tables.length > 0 &&
    context.analysis.occurrences.some(each => tables.includes(each.table) && context.isLarge(each))
  )
}

/** The table of FROM that the subqueries name. The groups take its alias. @throws NotDistributable */
function qualifierOf(query: Select): string | undefined {
  const bodies = subqueriesIn(resultsOf(query)).map(({ subquery }) => subquery)
  const mentioned = expressionsIn(bodies)
    .map(nameParts)
    .flatMap(([first, second]) => (second === undefined ? [] : [folded(first!)]))
  const [only, other] = leavesOf(query.from_table).filter(({ alias }) => mentioned.includes(folded(alias)))
  if (other !== undefined)
    throw new NotDistributable(
      'its subqueries name several outer tables, and the groups can take only one alias',
    )
  return only?.alias
}

/** Grouping columns under their own names, keyed by `meaningOf`. @throws NotDistributable if a name is ambiguous */
function namedKeys(
  { query, meaningOf }: ResolvedSelect,
  given: Select,
  alias: string,
): Map<string, Expression> {
  const columns = query.group_expressions.filter(key => key.class === 'COLUMN_REF')
  const columnNameOf = (key: Expression): string => nameParts(key).at(-1)!
  const passed = new Map<string, Expression>()
  for (const key of columns) {
    const name = columnNameOf(key)
    const meaning = meaningOf(key)
    if (folded(name) === folded(alias))
      throw new NotDistributable(`${name} would name both a key and the table of the groups`)
    const namesakes = [
      ...columns.filter(each => folded(columnNameOf(each)) === folded(name)),
      ...given.select_list.filter(each => folded(each.alias) === folded(name)),
    ]
    const isCalledSo = [column(name), qualified(alias, name)].some(each => meaningOf(each) === meaning)
    // Any other key gets a fresh name, so that a subquery cannot take it for another column.
    if (isCalledSo && namesakes.every(each => meaningOf(each) === meaning))
      passed.set(meaning, named(key, name))
  }
  return passed
}
