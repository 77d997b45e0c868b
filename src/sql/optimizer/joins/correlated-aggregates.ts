/**
 * Decorrelation of a scalar aggregate subquery: aggregates once per correlation key, then looks the key up.
 *
 * Before:
 *   SELECT … FROM events e WHERE amount > (SELECT 2 * avg(amount) FROM events o WHERE o.kind = e.kind AND o.ok)
 * After:
 *   SELECT … FROM events e WHERE amount > (SELECT 2 * any_value(a)
 *     FROM (SELECT o.kind AS k, avg(amount) AS a FROM events o WHERE o.ok GROUP BY 1) WHERE k = e.kind)
 *
 * The aggregation runs first, in two phases, so the join sees one row per key even if there are few keys. A key without
 * rows has no group, but its count must be 0, not NULL (the COUNT bug). Counts are therefore coalesced, and other
 * aggregates qualify only if they return NULL for empty input.
 */
import { hasCode } from '../../../base/errors.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import type { QueryAnalysis } from '../../planner/query-analysis.ts'
import { typeOf } from '../../planner/keys/key-types.ts'
import { termOf, type TableOccurrence } from '../../planner/scope.ts'
import { keyType } from '../../planner/steps/step.ts'
import { windowsOf } from '../../parser/functions.ts'
import { column, conjuncts, groupedBy, itemName, select } from '../../parser/nodes.ts'
import {
  queriesIn,
  replaceNode,
  rewritten,
  tablesIn,
  type Expression,
  type ExpressionOf,
  type Query,
  type Select,
} from '../../parser/tree.ts'
import { ifDistributable, NotDistributable } from '../../parser/not-distributable.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { conjunction, expressionOf, named } from '../trees.ts'
import { estimatePartitioning, readBy } from './partitioning-estimate.ts'

const COUNTS = new Set(['count', 'count_star'])
const NULL_ON_EMPTY = new Set([
  'sum',
  'avg',
  'mean',
  'min',
  'max',
  'median',
  'bool_and',
  'bool_or',
  'count_if',
  'arg_min',
  'arg_max',
  'min_by',
  'max_by',
  'stddev',
  'stddev_samp',
  'stddev_pop',
  'variance',
  'var_samp',
  'var_pop',
  'quantile_cont',
  'quantile_disc',
])

export const correlatedAggregates: OptimizerRule = {
  name: 'correlated-aggregates',
  stage: 'select',
  async apply(query, context) {
    const inner = queriesIn(Object.values(query)).filter(each => isScalarAggregate(each, context))
    const estimate = inner.length === 0 ? undefined : await estimatePartitioning(context.analysis, context)
    if (estimate === undefined) return undefined
    const isWorthIt = (table: TableOccurrence): boolean => {
      // Ranges of the key are joined where they are stored, without a shuffle.
      if (estimate.by === 'range' && estimate.partitioned.includes(table)) return false
      // The keys of a small table may leave few rows to aggregate. Once that filter has run, the size is known.
      return context.catalog.filtered.has(table.name) || !estimate.scanPlanner.hasReducer(table)
    }
    for (const each of inner) {
      if (!readBy(each.from_table, estimate.large).some(isWorthIt)) continue
      const made = await ifDistributable(() => decorrelated(each, context))
      if (made === undefined) continue
      replaceNode(each, made)
      return query
    }
    return undefined
  },
}

/** Whether the query returns exactly one row of aggregates, and has no clause that the rewrite would drop. */
function isScalarAggregate(query: Query, { functions }: SelectRuleContext): query is Select {
  if (query.type !== 'SELECT_NODE' || !functions.isGrouped(query)) return false
  const hasGroupBy = query.group_sets.length > 0 || query.aggregate_handling !== 'STANDARD_HANDLING'
  const mayDropRow = query.having !== null || query.modifiers.length > 0
  return !hasGroupBy && !mayDropRow && query.cte_map.map.length === 0 && windowsOf(query).length === 0
}

/** Runs the groups. @returns the subquery that looks them up @throws NotDistributable */
async function decorrelated(query: Select, context: SelectRuleContext): Promise<Select> {
  const { binder, catalog, analysis, functions } = context
  const keys: Expression[] = []
  const local: Expression[] = []
  const matches: Expression[] = []
  for (const conjunct of conjuncts(query.where_clause)) {
    if (conjunct.class !== 'COMPARISON') {
      local.push(conjunct)
      continue
    }
    const sides = await correlatedSidesOf(conjunct, query, analysis, context)
    if (sides === undefined) local.push(conjunct)
    else {
      const name = catalog.freshName('k')
      keys.push(named(sides.inner, name))
      matches.push({ ...conjunct, left: column(name), right: sides.outer })
    }
  }
  if (keys.length === 0) throw new NotDistributable('no equality correlates it')
  const values: Expression[] = []
  const readers = new Map<Expression, Expression>()
  for (const aggregate of functions.aggregatesIn(query.select_list)) {
    const name = aggregate.function_name
    if (!COUNTS.has(name) && !NULL_ON_EMPTY.has(name))
      throw new NotDistributable(`${name}() may have a value for no rows`)
    const value = column(catalog.freshName('a'))
    values.push(named(aggregate, itemName(value)))
    const template = COUNTS.has(name) ? 'coalesce(any_value(value), 0)' : 'any_value(value)'
    readers.set(aggregate, await expressionOf(binder, template, { value }))
  }
  const groups: Select = {
    ...select([...keys, ...values], query.from_table),
    where_clause: conjunction(local),
    ...groupedBy(keys.map(key => named(key, ''))),
  }
  // It fails to bind if anything else is correlated.
  await binder.describe(groups)
  const items = rewritten(query.select_list, each => readers.get(each))
  const result = await context.run(groups).catch((error: unknown) => {
    // The original query may aggregate only the groups that an outer row needs, and never hit this error.
    throw hasCode(error, 'SQL_FAILED')
      ? new NotDistributable('one of its groups fails', { cause: error })
      : error
  })
  return {
    ...select(items, { ...result, alias: catalog.freshName('g') }),
    where_clause: conjunction(matches),
  }
}

/** Splits a correlated equality into its inner and outer sides. Undefined for other comparisons. @throws NotDistributable */
async function correlatedSidesOf(
  { type, left, right }: ExpressionOf<'COMPARISON'>,
  query: Select,
  analysis: QueryAnalysis,
  { binder }: SelectRuleContext,
): Promise<{ inner: Expression; outer: Expression } | undefined> {
  if (type !== 'COMPARE_EQUAL' && type !== 'COMPARE_NOT_DISTINCT_FROM') return undefined
  const [leftTerm, rightTerm] = [left, right].map(side => termOf(side, analysis.scopeOf(query)))
  // A side that does not come from one table may be both inner and outer.
  if (leftTerm === undefined || rightTerm === undefined) return undefined
  const [isLeftInner, isRightInner] = [leftTerm, rightTerm].map(term =>
    tablesIn(query.from_table).includes(term.occurrence.table),
  )
  if (isLeftInner === isRightInner) return undefined
  // '1' and '01' are two groups, and both equal 1.
  if (!isSameType(keyType(await typeOf(leftTerm, binder)), keyType(await typeOf(rightTerm, binder))))
    throw new NotDistributable('its keys have two types')
  return isLeftInner ? { inner: left, outer: right } : { inner: right, outer: left }
}
