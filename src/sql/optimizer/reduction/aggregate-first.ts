/**
 * Eager aggregation: groups a large table by its join keys before it is shuffled or broadcast.
 *
 * Before:
 *   SELECT u.id, count(e.page), count(*) FROM users u LEFT JOIN events e ON e.user_id = u.id GROUP BY u.id
 * After:
 *   SELECT u.id, coalesce(sum(a), 0), sum(coalesce(n, 1))
 *   FROM users u LEFT JOIN (SELECT user_id, count(page) AS a, count(*) AS n FROM events GROUP BY user_id) e
 *     ON e.user_id = u.id
 *   GROUP BY u.id
 *
 * The table is grouped by all columns that the rest of the query uses, so the rows of a group have the same matches.
 * No key need be unique, because the outer aggregates merge a group once for each match. Where an outer join supplies
 * NULLs instead of a group, they count as one row of NULLs.
 *
 * Each task groups only its own rows, and writes them to the buckets of the join. The outer aggregates merge the groups
 * of different tasks anyway, so the query has no more steps than before.
 */
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { resultsOf } from '../../parser/functions.ts'
import { argumentsOf, column, groupedBy, select, table, trueLiteral } from '../../parser/nodes.ts'
import { ifDistributable, NotDistributable } from '../../parser/not-distributable.ts'
import { copied, ownExpressions, type Expression, type FunctionCall, type Select } from '../../parser/tree.ts'
import { haveSameTypes } from '../../planner/aggregates/aggregation.ts'
import { resultOf } from '../../planner/subqueries/inner-queries.ts'
import { NeededColumns } from '../../planner/needed-columns.ts'
import { planSelect } from '../../planner/plan-select.ts'
import { bucketsFor, hashCut } from '../../planner/planner-context.ts'
import { titleOf } from '../../planner/scan-planner.ts'
import { isOrigin, overOneTable, type TableOccurrence } from '../../planner/scope.ts'
import { weightOfAll } from '../../planner/steps/relation.ts'
import { keyText, type Step } from '../../planner/steps/step.ts'
import { SHUFFLE_COST } from '../../planner/steps/tuning.ts'
import { joinsOf, visibleLeavesOf } from '../from-columns.ts'
import { estimatePartitioning, type PartitioningEstimate } from '../joins/partitioning-estimate.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { runEarly } from '../run-early.ts'
import { conjunction, named } from '../trees.ts'
import { isMovedWhole } from './moved-whole.ts'
import { groupCostOf, isMergeable, PartialAggregates } from './partial-aggregates.ts'
import { hasRepeatedKeys, rowsOf } from './row-estimates.ts'
import { isMethodCall } from '../../parser/rewrites/method-calls.ts'

interface EagerAggregation {
  grouped: TableOccurrence
  keys: readonly TypedColumn[]
  /** The aggregates of the query that its groups compute in part, each restated over the table's columns. */
  moved: ReadonlyMap<Expression, FunctionCall>
}

/** These give the same result however often a row is repeated. */
const IGNORE_DUPLICATES = new Set(['min', 'max', 'bool_and', 'bool_or', 'any_value'])

export const aggregateFirst: OptimizerRule = {
  name: 'aggregate-first',
  stage: 'select',
  async apply(query, context) {
    const { functions } = context
    const joins = joinsOf(query.from_table)
    if (joins.length === 0 || !functions.isGrouped(query)) return undefined
    // POSITIONAL and ASOF joins pick single rows of a group, and a NATURAL join does not name its keys.
    if (joins.some(({ ref_type: kind }) => kind !== 'REGULAR')) return undefined
    const lambdas = ownExpressions(resultsOf(query)).filter(each => each.class === 'LAMBDA')
    // The planner cannot split an aggregate in a lambda into two phases.
    if (functions.aggregatesIn(lambdas).length > 0) return undefined
    const aggregates = functions.aggregatesIn(resultsOf(query))
    if (!aggregates.every(worksOnGroups)) return undefined
    const leaves = visibleLeavesOf(query.from_table)
    for (const grouped of context.analysis.occurrences.filter(each => leaves.includes(each.table))) {
      const aggregation = await eagerAggregationOf(query, aggregates, grouped, context)
      if (aggregation === undefined) continue
      const estimate = await estimatePartitioning(context.analysis, context)
      if (estimate === undefined || !isMovedWhole(grouped, estimate, context)) continue
      const made = await ifDistributable(() => withGroups(query, aggregation, estimate, context))
      if (made !== undefined) return made
    }
    return undefined
  },
}

/** Whether the aggregate can be computed from groups of rows, by a formula or because it ignores duplicates. */
function worksOnGroups(call: FunctionCall): boolean {
  if (!isMergeable(call) && !IGNORE_DUPLICATES.has(call.function_name)) return false
  // `min(x, 3)` is a list, in which duplicates count.
  if (argumentsOf(call).length > 1) return false
  // The formulas know no ORDER BY, no EXPORT_STATE, and no argument that stands before the name, as in `x.sum()`.
  return call.order_bys.orders.length === 0 && !call.export_state && !isMethodCall(call)
}

/** How a table would be grouped. Undefined if that would change the result, or remove too few rows. */
async function eagerAggregationOf(
  query: Select,
  aggregates: readonly FunctionCall[],
  grouped: TableOccurrence,
  context: SelectRuleContext,
): Promise<EagerAggregation | undefined> {
  // `events e(a, b)` names columns by their positions, which differ in the groups.
  if (grouped.table.column_name_alias.length > 0) return undefined
  const isLargeJoinInput = context.isLarge(grouped) && context.analysis.graph.isKeyed(grouped)
  if (!isLargeJoinInput) return undefined
  const moved = movedAggregates(aggregates, grouped, context)
  if (moved === undefined) return undefined
  const filters = grouped.conditions.map(({ conjunct }) => conjunct)
  // Below the join, a udf would be called for rows that the join drops.
  if (context.binder.callsUdf([...moved.keys(), filters])) return undefined
  const needed = new NeededColumns(query, [...moved.keys(), ...filters])
  // Only a query that uses the whole row needs a column that it does not name. That row must not gain columns.
  if (needed.includes(grouped.table, '')) return undefined
  const keys = needed.of(grouped.table, grouped.relation)
  const groupCost = groupCostOf([...moved.values()], keys.length)
  return (await hasRepeatedKeys(grouped, keys, context, { groupCost })) ? { grouped, keys, moved } : undefined
}

/** Undefined if an aggregate that stays above the join depends on how many rows a group has. */
function movedAggregates(
  aggregates: readonly FunctionCall[],
  grouped: TableOccurrence,
  { analysis }: SelectRuleContext,
): Map<Expression, FunctionCall> | undefined {
  const moved = new Map<Expression, FunctionCall>()
  for (const call of aggregates) {
    const isConstant = ownExpressions(call).every(
      ({ class: kind }) => kind === 'FUNCTION' || kind === 'CONSTANT',
    )
    const found = isConstant ? { occurrence: grouped, overTable: call } : overOneTable(call, analysis.rows)
    const overTable = found?.occurrence === grouped ? found.overTable : undefined
    if (overTable?.class === 'FUNCTION' && !call.distinct && isMergeable(call)) moved.set(call, overTable)
    else if (!call.distinct && !IGNORE_DUPLICATES.has(call.function_name)) return undefined
  }
  return moved
}

/**
 * Runs the groups.
 * @returns a copy of the query that reads them, to be planned afresh, or its last step if the join must use their buckets
 * @throws NotDistributable
 */
async function withGroups(
  query: Select,
  { grouped, keys, moved }: EagerAggregation,
  estimate: PartitioningEstimate,
  context: SelectRuleContext,
): Promise<Select | Step> {
  const { binder, catalog, tuning } = context
  const partials = new PartialAggregates(grouped, context)
  const replacements = new Map<object, object>(grouped.conditions.map(each => [each.conjunct, trueLiteral()]))
  for (const [call, overTable] of moved)
    replacements.set(call, named(await partials.merged(overTable), call.alias))
  const keyColumns = keys.map(({ name }) => column(name))
  const groups: Select = {
    ...select([...keyColumns, ...partials.items], table(grouped.name)),
    where_clause: conjunction(grouped.conditions.map(({ overTable }) => overTable)),
    ...groupedBy(keyColumns),
  }
  const columns = await binder.describe(groups)
  const name = await catalog.declare(columns)
  replacements.set(grouped.table, { ...grouped.table, table_name: name })
  const made = copied(query, node => replacements.get(node))
  if (!haveSameTypes(await binder.describe(made), context.columns))
    throw new NotDistributable('its aggregates would change their types')

  const scan = await estimate.scanPlanner.scan(grouped)
  const step = {
    ...scan,
    what: `partial groups of ${titleOf(grouped)}`,
    sql: await binder.print(groups),
    columns,
  }
  const buckets = bucketsFor(estimate.parts, weightOfAll(estimate.partitioned), context)
  const joinKeys = joinKeysOf(grouped, estimate, context)
  const cut = { ...hashCut(joinKeys.map(keyText), buckets, context, true), isAggregation: true } as const
  const isHashed = joinKeys.length > 0
  const relation = await runEarly(() =>
    isHashed ? context.runner.exchange(step, cut) : resultOf(step, context),
  )
  catalog.relations.set(name, relation)
  if (!isHashed) return made
  // Another large table has a different key, so other rules may have to split the join.
  if (estimate.broadcast.length > 0) return made
  const isFew = relation.rows <= tuning.mergeRows
  if (isFew) return made
  const partners = estimate.partitioned.filter(each => each !== grouped)
  const partnerRows = partners.reduce((sum, each) => sum + (rowsOf(each.relation) ?? Infinity), 0)
  // With 8 tasks, a broadcast of 200,000 groups repeats 1.4 million rows. A shuffle of a million rows costs 3 million.
  const isBroadcastCheaper = relation.rows * (buckets - 1) <= SHUFFLE_COST * partnerRows
  if (isBroadcastCheaper) return made
  // The shuffle still beats a broadcast. Groups compress so well that their bytes would suggest one, or a single task.
  const broadcastBytes = Math.min(tuning.broadcastBytes, relation.bytes - 1)
  return await planSelect(made, { ...context, tuning: { ...tuning, parts: buckets, broadcastBytes } })
}

/** The columns by which the join is expected to shuffle the table. If it chooses others, it shuffles the groups again. */
function joinKeysOf(
  grouped: TableOccurrence,
  { partitioned, large }: PartitioningEstimate,
  { analysis }: SelectRuleContext,
): TypedColumn[] {
  if (!partitioned.includes(grouped)) return []
  const others = partitioned.filter(each => each !== grouped)
  const partner = others.find(each => large.includes(each)) ?? others[0]
  const ends = analysis.links.flatMap(({ from, to }) =>
    from.occurrence === partner ? [to] : to.occurrence === partner ? [from] : [],
  )
  return [...new Set(ends.flatMap(end => (end.occurrence === grouped && isOrigin(end) ? [end.column] : [])))]
}
