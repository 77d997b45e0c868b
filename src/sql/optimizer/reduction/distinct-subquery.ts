/**
 * Removes duplicates from a large uncorrelated subquery of IN, NOT IN, ANY or ALL, before its result is stored.
 *
 * Before:
 *   SELECT … FROM users WHERE id NOT IN (SELECT user_id FROM events)
 * After:
 *   SELECT … FROM users WHERE id NOT IN (SELECT DISTINCT user_id FROM events)
 *
 * One NULL remains if there was any, so three-valued logic is unaffected. The result may then be small enough to
 * broadcast, which spares the outer table its shuffle.
 */
import { expressionsIn, tablesIn, type Query } from '../../parser/tree.ts'
import { isLargeInput, partsOfTables } from '../../planner/planner-context.ts'
import { QueryAnalysis } from '../../planner/query-analysis.ts'
import { originOf } from '../../planner/scope.ts'
import type { OptimizerRule, RuleContext } from '../optimizer-rule.ts'
import { hasRepeatedKeys } from './row-estimates.ts'

/** The DISTINCT takes a shuffle of its own, which fewer duplicates would not repay. */
const ROWS_PER_KEY_MIN = 4

export const distinctSubquery: OptimizerRule = {
  name: 'distinct-subquery',
  stage: 'written',
  async apply(query, context) {
    let hasChanged = false
    for (const each of expressionsIn(query)) {
      if (each.class !== 'SUBQUERY' || each.subquery_type !== 'ANY') continue
      const { node } = each.subquery
      if (!(await hasManyDuplicates(node, context))) continue
      node.modifiers = [{ type: 'DISTINCT_MODIFIER', distinct_on_targets: [] }]
      hasChanged = true
    }
    return hasChanged ? query : undefined
  },
}

async function hasManyDuplicates(query: Query, context: RuleContext): Promise<boolean> {
  // The estimate comes from the statistics of one table.
  if (query.type !== 'SELECT_NODE' || query.from_table.type !== 'BASE_TABLE') return false
  if (tablesIn(query).length > 1) return false
  // They say nothing about groups or windows. This also excludes a LIMIT, and the DISTINCT of the rule's own output.
  if (!context.functions.isLinear(query)) return false
  const { rows } = new QueryAnalysis(query, context)
  const [table] = rows.linear
  if (table === undefined || !isLargeInput(table, partsOfTables([table], context), context)) return false
  const columns = query.select_list.flatMap(item => originOf(item, rows)?.column ?? [])
  const hasComputedItem = columns.length < query.select_list.length
  if (hasComputedItem) return false
  if (!(await hasRepeatedKeys(table, columns, context, { rowsPerKeyMin: ROWS_PER_KEY_MIN }))) return false
  // A correlated subquery does not bind alone, and has no result to store.
  return await context.binder.binds(query)
}
