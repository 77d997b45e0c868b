/**
 * Removes duplicates from the large side of a semi or anti join, in each task that scans it.
 *
 * Before:
 *   SELECT … FROM users u WHERE NOT EXISTS (FROM events e WHERE e.user_id = u.id)
 * After:
 *   SELECT … FROM users u WHERE NOT EXISTS (FROM (SELECT DISTINCT user_id FROM events) e WHERE e.user_id = u.id)
 *
 * Duplicates from different tasks remain, since they change no result and merging them would take a shuffle of its own. SQL
 * cannot say that, so the rule marks the table in the catalog, and the scan planner adds the DISTINCT.
 */
import { leavesOf } from '../../parser/nodes.ts'
import { expressionsIn, fromsIn, type From, type Query } from '../../parser/tree.ts'
import { joinsOf } from '../from-columns.ts'
import { estimatePartitioning } from '../joins/partitioning-estimate.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { isMovedWhole } from './moved-whole.ts'
import { hasRepeatedKeys } from './row-estimates.ts'

export const distinctKeys: OptimizerRule = {
  name: 'distinct-keys',
  stage: 'select',
  async apply(query, context) {
    const { catalog } = context
    const tested = testedTables(query, context)
    if (tested.length === 0) return undefined
    const tables = context.analysis.occurrences
      .filter(each => tested.includes(each.table) && context.isLarge(each))
      // The rule must not match its own output.
      .filter(each => !catalog.deduplicated.has(each.name))
    const estimate = tables.length === 0 ? undefined : await estimatePartitioning(context.analysis, context)
    if (estimate === undefined) return undefined
    let hasChanged = false
    for (const table of tables) {
      if (!isMovedWhole(table, estimate, context)) continue
      const { columns } = estimate.scanPlanner.afterPrescan(table, estimate.parts)
      if (!(await hasRepeatedKeys(table, columns, context))) continue
      catalog.deduplicated.add(table.name)
      hasChanged = true
    }
    return hasChanged ? query : undefined
  },
}

/** The tables for which it matters only whether they have a row, and not how often. */
function testedTables(query: Query, { functions }: SelectRuleContext): From[] {
  // An aggregate, a window or a LIMIT would count the duplicates.
  const ofQuery = (inner: Query): From[] =>
    inner.type === 'SELECT_NODE' && functions.isLinear(inner) ? ofFrom(inner.from_table) : []
  // A POSITIONAL join pairs rows by their numbers, which duplicates affect.
  const ofFrom = (from: From): From[] =>
    joinsOf(from).some(({ ref_type: kind }) => kind === 'POSITIONAL')
      ? []
      : leavesOf(from).flatMap(leaf => (leaf.type === 'SUBQUERY' ? ofQuery(leaf.subquery.node) : [leaf]))
  return [
    ...expressionsIn(query).flatMap(each =>
      each.class === 'SUBQUERY' && each.subquery_type !== 'SCALAR' ? ofQuery(each.subquery.node) : [],
    ),
    ...fromsIn(query).flatMap(each =>
      each.type === 'JOIN' && ['SEMI', 'ANTI'].includes(each.join_type) ? ofFrom(each.right) : [],
    ),
  ]
}
