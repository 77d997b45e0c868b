/**
 * Runs a filter, projection, partial aggregate, DISTINCT or top-N in the step that makes the rows of its derived table,
 * so that those are never written. Each side of a UNION ALL has such a step.
 *
 * Before:
 *   SELECT count(*) FROM (SELECT d - lag(d) OVER (PARTITION BY k ORDER BY d) AS gap FROM t) WHERE gap > 30
 * After:
 *   each task: WITH gaps AS (SELECT d - lag(d) OVER (PARTITION BY k ORDER BY d) AS gap FROM t OFFSET 0)
 *              SELECT count(*) AS a0 FROM gaps WHERE gap > 30
 *   merge:     SELECT sum(a0) FROM partial
 */
import { formulaOf, picksRow } from '../../planner/aggregates/merge-formulas.ts'
import { checkRunsFirst, unfenced } from '../../planner/subqueries/inner-queries.ts'
import { hasBareNull } from '../../planner/null-columns.ts'
import { outerQueryOf, planOuterQuery } from '../../planner/subqueries/outer-query.ts'
import type { PlannerContext } from '../../planner/planner-context.ts'
import { planSides } from '../../planner/subqueries/set-operation.ts'
import { resultsOf, windowsOf } from '../../parser/functions.ts'
import { bareName, isPlainStar, positionOf, signature } from '../../parser/nodes.ts'
import {
  queriesIn,
  tablesIn,
  type DerivedTable,
  type Expression,
  type Modifier,
  type Query,
  type Select,
  type SetOperation,
} from '../../parser/tree.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'

export const fuseOuterQuery: OptimizerRule = {
  name: 'fuse-outer-query',
  stage: 'nested',
  async apply(query, context) {
    if (query.type !== 'SELECT_NODE') return undefined
    // The rules for costly udfs need the rows written, to divide them without changing their order.
    if (context.binder.callsUdf(query)) return undefined
    const nesting = nestingOf(query, context)
    if (nesting === undefined || !hasPartialForm(query, nesting, context)) return undefined
    const { subquery } = nesting.inner
    // A derived table that reads no table is not written anyway.
    if (tablesIn(subquery).length === 0) return undefined
    // The outer query would be bound with INTEGER as the type of an untyped NULL.
    if (hasBareNull(subquery.node)) return undefined
    await checkRunsFirst(subquery.node, context)
    const outer = await outerQueryOf(query, nesting.inner, context)
    const inner = unfenced(subquery.node)
    const sources = isPlainUnionAll(inner)
      ? await planSides(inner, outer.view.columns, context, context.plan)
      : [await context.plan(inner)]
    return await planOuterQuery(outer, sources, context)
  },
}

interface Nesting {
  /** The first derived table that does more than filter and project, and so would be written. */
  inner: DerivedTable
  /** The SELECTs around it, from the outside in. */
  selects: Select[]
}

/** Undefined unless each of the SELECTs reads nothing but the next. */
function nestingOf(query: Select, planning: PlannerContext): Nesting | undefined {
  const { from_table: from, ...rest } = query
  if (from.type !== 'SUBQUERY' || queriesIn(Object.values(rest)).length > 0) return undefined
  const { node } = from.subquery
  if (node.type !== 'SELECT_NODE' || !planning.functions.isLinear(node))
    return { inner: from, selects: [query] }
  const below = nestingOf(node, planning)
  return below && { ...below, selects: [query, ...below.selects] }
}

/** Whether each task can run the query on its own rows, with the same result and errors once their outputs are merged. */
function hasPartialForm(query: Select, { inner, selects }: Nesting, { functions }: PlannerContext): boolean {
  // A window needs the rows of other tasks.
  if (windowsOf(query).length > 0) return false
  const aggregates = functions.aggregatesIn(resultsOf(query))
  const hasTwoPhases = aggregates.every(each => formulaOf(each) !== undefined)
  if (!hasTwoPhases) return false
  const isDistinctOn = query.modifiers.some(
    each => each.type === 'DISTINCT_MODIFIER' && each.distinct_on_targets.length > 0,
  )
  // These pick one of several rows, by the order of the derived table.
  if (isDistinctOn || aggregates.some(picksRow)) return false
  const usesAllValues = functions.isGrouped(query) || hasModifier(query, 'DISTINCT_MODIFIER')
  const isSorted = hasModifier(query, 'ORDER_MODIFIER')
  // The order of a sorted table shows in that of groups and ties, if one task reads it.
  if ((usesAllValues || isSorted) && hasModifier(inner.subquery.node, 'ORDER_MODIFIER')) return false
  if (usesAllValues || !hasModifier(query, 'LIMIT_MODIFIER')) return true
  // Each task would evaluate expressions for its own first rows, which the LIMIT may never reach.
  if (!isSorted) return selects.every(each => each.where_clause === null && each.select_list.every(isColumn))
  // Over a stored result, DuckDB computes the other columns only for the top rows, and so raises no error for the rest.
  return selects.every(each => each.select_list.every(item => isColumn(item) || isSortKey(item, query)))
}

function isPlainUnionAll(query: Query): query is SetOperation {
  const isPlain = query.modifiers.length === 0 && query.cte_map.map.length === 0
  return isPlain && query.type === 'SET_OPERATION_NODE' && query.setop_type === 'UNION' && query.setop_all
}

function hasModifier({ modifiers }: Query, type: Modifier['type']): boolean {
  return modifiers.some(each => each.type === type)
}

function isColumn(item: Expression): boolean {
  return item.class === 'COLUMN_REF' || isPlainStar(item)
}

function isSortKey(item: Expression, { modifiers, select_list: items }: Select): boolean {
  const orders = modifiers.flatMap(each => (each.type === 'ORDER_MODIFIER' ? each.orders : []))
  return orders.some(
    ({ expression: key }) =>
      bareName(key) === item.alias ||
      items[positionOf(key) ?? -1] === item ||
      signature(key) === signature({ ...item, alias: '' }),
  )
}
