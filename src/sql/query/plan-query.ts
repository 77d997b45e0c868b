import { isCoarseTime } from '../meanings/averaged-dates.ts'
import { withUniqueNames } from '../duckdb/sql-text.ts'
import { planOptimized } from '../optimizer/plan-optimized.ts'
import type { OptimizerRule } from '../optimizer/optimizer-rule.ts'
import { mayStopEarly } from '../optimizer/udfs/early-stop.ts'
import { countOf } from '../planner/steps/locality.ts'
import { haveSameTypes } from '../planner/aggregates/aggregation.ts'
import { ScanPlanner } from '../planner/scan-planner.ts'
import { QueryAnalysis } from '../planner/query-analysis.ts'
import type { PlanBranch } from '../planner/subqueries/branches.ts'
import { InnerQueries } from '../planner/subqueries/inner-queries.ts'
import { plainInputs } from '../planner/needed-columns.ts'
import { Placer } from '../planner/placement.ts'
import {
  bytesOfAll,
  exceedsTask,
  partsFor,
  partsOfTables,
  type PlannerContext,
  type Sizing,
} from '../planner/planner-context.ts'
import { planSelect } from '../planner/plan-select.ts'
import { planSetOperation } from '../planner/subqueries/set-operation.ts'
import { dividedSplits } from '../planner/steps/divided-groups.ts'
import { weightOfAll } from '../planner/steps/relation.ts'
import { wholeStep, type Input, type Step } from '../planner/steps/step.ts'
import { copied, expressionsIn, fromsIn, queriesIn, type Query } from '../parser/tree.ts'
import { NotDistributable, withFallback } from '../parser/not-distributable.ts'
import { calledName } from '../parser/nodes.ts'
import { reportFallback } from './fallbacks.ts'
import type { UdfCosts } from './udf-costs.ts'

type QueryPlanning = PlannerContext & { costs: UdfCosts }
type Basics = Pick<PlannerContext, 'binder' | 'catalog'> & Sizing

/** Bounds the optimizer's recursion, in case a rule matches its own output. */
const REWRITES_MAX = 48

/**
 * Optimizes and plans a query adaptively: runs all steps but the last, and returns that one. It distributes only what
 * provably keeps the result. The rest runs in a single task, over tables that are filtered at their holders.
 * @param depth The number of optimizer rules applied so far.
 */
export async function planQuery(query: Query, planning: QueryPlanning, depth = 0): Promise<Step> {
  const { binder, catalog } = planning
  const isCostly = await needsMoreTasks(query, planning)
  const small = isCostly ? undefined : await planSmall(query, planning)
  if (small !== undefined) return small
  const inputs = plainInputs(query, catalog)
  if (
    !isCostly &&
    !summarizesDates(query, inputs) &&
    partsFor(bytesOfAll(inputs), weightOfAll(inputs), planning) === 1
  )
    return await singleTask(query, inputs, 'one task is enough', planning)
  divideRowGroups(inputs, planning)
  const plan: PlanBranch = (inner, branch) => planQuery(inner, { ...planning, ...branch }, depth)
  const rewritten = async (stage: OptimizerRule['stage'], tree: Query): Promise<Step | undefined> =>
    depth < REWRITES_MAX
      ? await planOptimized(stage, tree, planning, (made, branch) =>
          planQuery(made, { ...planning, ...branch }, depth + 1),
        )
      : undefined
  let inlined = query
  return await withFallback(
    async () => {
      const written = await rewritten('written', query)
      if (written !== undefined) return written
      checkRepeatable(query, planning)
      const outer = copied(query)
      const inner = new InnerQueries(planning, plan)
      const hasVolatileUdf = binder.volatileUdfIn(query) !== undefined
      if (hasVolatileUdf) await inner.storeVolatile(outer)
      else {
        const found = await inner.find(outer)
        if (found.length > 0) {
          await checkSameTypes(outer, query, planning)
          // The results of its CTEs may have left so little that further steps would not pay.
          const rest = binder.callsUdf(outer) ? undefined : await planSmallRest(outer, planning)
          const step = rest ?? (await rewritten('nested', outer))
          if (step !== undefined) return step
        }
        await inner.materialize(outer, found)
      }
      await checkSameTypes(outer, query, planning)
      inlined = outer
      const unstored = binder.volatileUdfIn(outer)
      if (unstored !== undefined) throw new NotDistributable(`it calls ${calledName(unstored)}()`)
      if (hasVolatileUdf) return await plan(outer, planning)
      const maySpread = outer.cte_map.map.length === 0 && (await needsMoreTasks(outer, planning))
      const spread = maySpread ? await rewritten('costly', outer) : undefined
      if (spread !== undefined) return spread
      const rest = await planSmallRest(outer, planning)
      if (rest !== undefined) return rest
      if (outer.cte_map.map.length > 0 || outer.type === 'RECURSIVE_CTE_NODE')
        throw new NotDistributable('its WITH is recursive, or cannot run by itself')
      const step = (await rewritten('inlined', outer)) ?? (await rewritten('select', outer))
      if (step !== undefined) return step
      return outer.type === 'SELECT_NODE'
        ? await planSelect(copied(outer), planning)
        : await planSetOperation(outer, planning, plan)
    },
    async reason => {
      const step = await withFallback(
        () => singleTaskWithPrescans(copied(inlined), reason, planning),
        () => singleTask(query, inputs, reason, planning),
      )
      reportFallback(reason, step.sql)
      return step
    },
  )
}

/** @throws NotDistributable */
async function checkSameTypes(outer: Query, written: Query, { binder }: Basics): Promise<void> {
  if (!haveSameTypes(await binder.describe(outer), await binder.describe(written)))
    throw new NotDistributable('its inner queries would change their types')
}

/** Whether the query has costly udf calls, and an input whose size or splits would leave workers idle. May run a trial. */
async function needsMoreTasks(query: Query, planning: QueryPlanning): Promise<boolean> {
  const { binder, catalog, costs, tuning, workers } = planning
  if (!costs.mayBeCostly(query) || binder.volatileUdfIn(query) || mayStopEarly(query, planning)) return false
  const inputs = plainInputs(query, catalog)
  const bytes = bytesOfAll(inputs)
  const weight = weightOfAll(inputs)
  const splits = inputs.map(
    ({ relation }) => (relation.kind === 'stored' ? relation.splits : relation.filled).length,
  )
  const tasks =
    bytes < tuning.wholeBytes ? 1 : Math.min(partsFor(bytes, weight, planning), Math.max(1, ...splits))
  const leavesIdle = tasks < Math.min(countOf(workers), tuning.parts ?? Infinity)
  // One task reads all rows for the trial, and again to divide them.
  const suitsOneTask = bytes < tuning.broadcastBytes || !exceedsTask(weight, planning)
  return leavesIdle && suitsOneTask && (await costs.isCostly(query, planning))
}

/** The single-task plan of a query with little input. Undefined for other queries. */
export async function planSmall(query: Query, basics: Basics): Promise<Step | undefined> {
  const inputs = plainInputs(query, basics.catalog)
  const isSmall =
    inputs.length === 0 ||
    (bytesOfAll(inputs) < basics.tuning.wholeBytes && !exceedsTask(weightOfAll(inputs), basics))
  if (!isSmall || summarizesDates(query, inputs)) return undefined
  return await singleTask(query, inputs, 'it is small', basics)
}

/** DuckDB's own SUMMARIZE fails for a date such as 9999-12-31, so even a small table is summarized in parts. */
function summarizesDates(query: Query, inputs: readonly Input[]): boolean {
  return (
    fromsIn(query).some(from => from.type === 'SHOW_REF' && from.show_type === 'SUMMARY') &&
    inputs.some(({ columns }) => columns.some(({ type }) => isCoarseTime(type)))
  )
}

async function planSmallRest(outer: Query, basics: Basics): Promise<Step | undefined> {
  const step = await planSmall(outer, basics)
  return step && { ...step, how: 'merge', what: 'the query around its inner results' }
}

/** Gives a table of few, large row groups enough splits for all of its tasks. */
function divideRowGroups(inputs: readonly Input[], planning: PlannerContext): void {
  for (const input of inputs) {
    const splits = dividedSplits(input, partsOfTables([input], planning))
    if (splits !== undefined && 'splits' in input)
      planning.catalog.relations.set(input.name, { ...input.relation, splits })
  }
}

/** All tasks and attempts must compute the same value for each part of the query. The results of udfs may yet be stored. */
function checkRepeatable(query: Query, { functions, binder }: PlannerContext): void {
  for (const each of expressionsIn(query)) {
    if (functions.isVolatile(each) && !binder.isVolatileUdf(each))
      throw new NotDistributable(`it calls ${calledName(each)}()`)
    // An exchange would drop the collation.
    if (each.class === 'COLLATE') throw new NotDistributable('it has COLLATE')
  }
  const sources = [...fromsIn(query), ...queriesIn(query)]
  if (sources.some(each => 'sample' in each && each.sample !== null))
    throw new NotDistributable('it draws a sample')
}

async function singleTaskWithPrescans(query: Query, reason: string, planning: PlannerContext): Promise<Step> {
  const analysis = new QueryAnalysis(query, planning)
  const scanPlanner = new ScanPlanner(analysis, planning)
  await scanPlanner.pruneFiles()
  const placer = new Placer(analysis, scanPlanner, planning)
  return await singleTask(
    query,
    await Promise.all(analysis.occurrences.map(each => placer.broadcastInput(each, 1))),
    reason,
    planning,
  )
}

async function singleTask(query: Query, inputs: Input[], reason: string, { binder }: Basics): Promise<Step> {
  const columns = withUniqueNames(await binder.describe(query))
  return wholeStep(`because ${reason}`, await binder.print(query), columns, inputs)
}
