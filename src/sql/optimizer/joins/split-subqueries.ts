/**
 * Subquery staging: evaluates large subqueries with different correlation keys as successive semi or mark joins.
 *
 * Before:
 *   SELECT id FROM events e
 *   WHERE EXISTS (FROM users u WHERE u.id = e.user_id) OR EXISTS (FROM pages p WHERE p.id = e.page_id)
 * After:
 *   SELECT id
 *   FROM (SELECT id, page_id, EXISTS (FROM users u WHERE u.id = e.user_id) AS found FROM events e OFFSET 0) j
 *   WHERE found OR EXISTS (FROM pages p WHERE p.id = j.page_id)
 *
 * FROM runs first, with the conjuncts and subqueries that are co-partitioned with it. The result is repartitioned for
 * the others. Nested SELECTs are split too. The pitfall is a spurious error from evaluating a scalar subquery early.
 */
import { conjuncts, select } from '../../parser/nodes.ts'
import {
  copied,
  isExpression,
  isQuery,
  walk,
  type Expression,
  type ExpressionOf,
  type Select,
} from '../../parser/tree.ts'
import { ifDistributable } from '../../parser/not-distributable.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { dropStarOfExists, selectsIn, stageSubtree } from '../staging.ts'
import { estimatePartitioning, readBy, type PartitioningEstimate } from './partitioning-estimate.ts'

export const splitSubqueries: OptimizerRule = {
  name: 'split-subqueries',
  stage: 'select',
  async apply(query, context) {
    const estimate = await estimatePartitioning(context.analysis, context)
    // A split helps only a large table that would be broadcast although it has a key.
    if (!estimate?.broadcast.some(each => context.analysis.graph.isKeyed(each))) return undefined
    for (const at of selectsIn(query).keys()) {
      const copy = copied(query)
      const isSplit = await ifDistributable(() =>
        at === 0 ? splitOutermost(copy, estimate, context) : splitNested(copy, at, estimate, context),
      )
      if (isSplit) return copy
    }
    return undefined
  },
}

/** Mutates the tree. @returns whether a large subquery has moved @throws NotDistributable */
async function splitOutermost(
  query: Select,
  { broadcast, large }: PartitioningEstimate,
  context: SelectRuleContext,
): Promise<boolean> {
  const { binder, analysis, functions } = context
  const isPartitioned = (tree: unknown): boolean => readBy(tree, broadcast).length === 0
  const late = readBy([query.where_clause, query.select_list], broadcast)
  // Only a table of a subquery is left for the second step, and it needs a key to be partitioned there.
  if (!late.some(each => analysis.graph.isKeyed(each))) return false
  const outside = conjuncts(query.where_clause).filter(each => !isPartitioned(each))
  // A scalar subquery of the select list may fail for rows that WHERE drops.
  const results = functions.isGrouped(query) ? functions.aggregatesIn(query.select_list) : query.select_list
  const computed: Expression[] = []
  for (const each of outermostSubqueriesIn([outside, outside.length === 0 ? results : []])) {
    // It needs the key of the second step.
    if (!isPartitioned(each)) continue
    // Small tables are broadcast to either step.
    if (readBy(each, large).length === 0) continue
    // It does not bind if it uses an alias of the select list.
    if (await binder.binds(select([each], query.from_table))) computed.push(each)
  }
  const inner = await stageSubtree(query, query.from_table, context, { moves: isPartitioned, computed })
  // Otherwise the rule would match its own output.
  return readBy([inner.where_clause, inner.select_list], large).length > 0
}

/** Splits a nested SELECT: the uncorrelated conjuncts of its WHERE run first. @returns as `splitOutermost` @throws NotDistributable */
async function splitNested(
  query: Select,
  at: number,
  { large }: PartitioningEstimate,
  context: SelectRuleContext,
): Promise<boolean> {
  const holder = selectsIn(query)[at]!
  if (readBy(holder.where_clause, large).length === 0) return false
  dropStarOfExists(holder, query, context)
  const moves = (conjunct: Expression): boolean =>
    !outermostSubqueriesIn(conjunct).some(each => mayFail(each, context))
  const inner = await stageSubtree(holder, holder.from_table, context, { moves })
  // This throws if its FROM is correlated, and so cannot run alone.
  await context.binder.describe(inner)
  return readBy(inner.where_clause, large).some(each => context.analysis.graph.isKeyed(each))
}

/** A scalar subquery fails for a row with several matches, even if the outer query never needs that row. */
function mayFail(
  { subquery, subquery_type: kind }: ExpressionOf<'SUBQUERY'>,
  { catalog, functions }: SelectRuleContext,
): boolean {
  const { node } = subquery
  if (kind !== 'SCALAR' || node.type !== 'SELECT_NODE') return kind === 'SCALAR'
  const { from_table: from, where_clause: where } = node
  const hasRun = from.type === 'BASE_TABLE' && catalog.results.has(from.table_name) && where === null
  const hasOneRow = node.group_sets.length === 0 && functions.isGrouped(node)
  return !hasRun && !hasOneRow
}

/** Leaves out a subquery in the operand of another, as in `(SELECT …) IN (SELECT …)`. */
function outermostSubqueriesIn(tree: unknown): ExpressionOf<'SUBQUERY'>[] {
  const found: ExpressionOf<'SUBQUERY'>[] = []
  walk(tree, node => {
    const isSubquery = isExpression(node) && node.class === 'SUBQUERY'
    if (isSubquery) found.push(node)
    return !isSubquery && !isQuery(node)
  })
  return found
}
