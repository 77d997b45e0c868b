import { folded } from '../../duckdb/sql-text.ts'
import { isConstant } from '../../planner/aggregates/grouping.ts'
import type { PlannerContext } from '../../planner/planner-context.ts'
import { isRandomCall, resultsOf, windowsOf } from '../../parser/functions.ts'
import { bareName, constant, positionOf, signature } from '../../parser/nodes.ts'
import {
  expressionsIn,
  ownExpressions,
  replaceNode,
  type Expression,
  type Select,
} from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { fromFirst } from '../staging.ts'
import { named, qualified } from '../trees.ts'
import { callsRandom } from './seeded-values.ts'
import { outputPosition } from '../../planner/result-modifiers.ts'

/**
 * Moves per-row random calls below aggregation, windows and `unnest`, into a derived table.
 *
 * Before:
 *   SELECT k, avg(n * random()) FROM t WHERE random() < 0.1 GROUP BY k
 * After:
 *   SELECT k, avg(n * r) FROM (SELECT k, n, random() AS r FROM t WHERE random() < 0.1) GROUP BY k
 *
 * @returns the same query if its random calls apply only to output rows @throws NotDistributable
 */
export async function pushRandomDown(query: Select, planning: PlannerContext): Promise<Select> {
  const changesRows =
    planning.functions.isGrouped(query) ||
    windowsOf(query).length > 0 ||
    ownExpressions(query.select_list).some(each => planning.functions.isUnnesting(each))
  if (!changesRows || !callsRandom([query.where_clause, overRows(query, planning)])) return query
  const outer = await fromFirst(query, planning)
  const from = outer.from_table
  const rows = from.type === 'SUBQUERY' ? from.subquery.node : undefined
  if (rows?.type !== 'SELECT_NODE') throw new NotDistributable('its rows are not a SELECT')
  if (callsRandom(outer.where_clause))
    throw new NotDistributable(
      'a random condition uses an alias of the select list, and cannot move below it',
    )
  const early = overRows(outer, planning)
  const hasRandomKey = callsRandom(groupingKeysOf(outer, planning))
  if (ownExpressions(early).some(each => each.class === 'LAMBDA' && callsRandom(each)))
    throw new NotDistributable('a lambda draws for each element, and a row gets only one value')
  for (const call of new Set(ownExpressions(early).filter(isRandomCall))) {
    const name = planning.catalog.freshName('__r')
    rows.select_list.push(named(call, name))
    replaceNode(call, named(qualified(from.alias, name), call.alias))
  }
  if (callsRandom(early))
    throw new NotDistributable('a subquery in a key, an aggregate or a window draws for rows of its own')
  // DuckDB binds an expression that matches a grouping key to that key.
  if (hasRandomKey && callsRandom(resultsOf(outer))) throw new NotDistributable('it may repeat a random key')
  return outer
}

/** The expressions evaluated for each input row that passes WHERE. */
function overRows(query: Select, planning: PlannerContext): Expression[] {
  const { functions } = planning
  return functions.isGrouped(query)
    ? [...groupingKeysOf(query, planning), ...functions.aggregatesIn(resultsOf(query))]
    : windowsOf(query)
}

/** The grouping keys, and the select items that they refer to. */
function groupingKeysOf(query: Select, { functions }: PlannerContext): Expression[] {
  const { select_list: items, group_expressions: keys } = query
  if (query.aggregate_handling !== 'STANDARD_HANDLING')
    return items.filter(item => !isConstant(item) && functions.aggregatesIn(item).length === 0)
  const isNamed = ({ alias }: Expression, at: number): boolean =>
    keys.some(
      key => positionOf(key) === at || (alias !== '' && folded(bareName(key) ?? '') === folded(alias)),
    )
  return [...keys, ...items.filter(isNamed)]
}

/** Replaces repetitions of a select item by its ordinal: they refer to its value and must not be evaluated again. */
export async function withPositions(query: Select, { binder }: PlannerContext): Promise<Select> {
  const columns = await binder.describe(query)
  const items = query.select_list.map(item => signature({ ...item, alias: '' }))
  for (const key of query.group_expressions)
    if (callsRandom(key) && items.includes(signature(key)))
      replaceNode(key, constant(items.indexOf(signature(key)) + 1))
  for (const term of termsOf(query)) {
    const at = positionOf(term) ?? outputPosition(term, columns) ?? items.indexOf(signature(term))
    if (at >= 0) replaceNode(term, constant(at + 1))
  }
  if (expressionsIn(query.modifiers).some(each => each.class === 'POSITIONAL_REFERENCE'))
    throw new NotDistributable('it is ordered by a column such as #1, whose position would change')
  // Explicit aliases preserve the column names when the items are rewritten.
  return {
    ...query,
    select_list: query.select_list.map((item, at) => ({
      ...item,
      alias: item.alias || (callsRandom(item) ? columns[at]!.name : ''),
    })),
  }
}

/** The expressions of ORDER BY and DISTINCT ON. */
export function termsOf({ modifiers }: Select): Expression[] {
  return modifiers.flatMap(each => {
    if (each.type === 'ORDER_MODIFIER') return each.orders.map(({ expression }) => expression)
    return each.type === 'DISTINCT_MODIFIER' ? each.distinct_on_targets : []
  })
}
