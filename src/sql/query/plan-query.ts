import { invariant } from '../../base/errors.ts'
import { isCoarseTime } from '../meanings/times/averaged-dates.ts'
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
import { currentInputs, plainInputs } from '../planner/needed-columns.ts'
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
type Basics = Pick<PlannerContext, 'binder'> & Sizing

/** A query on its way through the phases. */
interface Draft {
  readonly written: Query
  /** The same query, in which results stand for the inner queries once those have run. */
  tree: Query
  /** All rows of the tables of `tree`, as they were when it was made. */
  inputs: Input[]
  readonly planning: QueryPlanning
  /** The number of optimizer rules applied so far. */
  readonly depth: number
}

/** Returns the last step of the plan, or undefined to pass the query on. @throws NotDistributable */
type Phase = (draft: Draft) => Promise<Step | undefined> | undefined

/** Bounds the optimizer's recursion, in case a rule matches its own output. */
const REWRITES_MAX = 48

/** These try to distribute a query, in this order. `planClauses` takes what they leave. */
const PHASES: readonly Phase[] = [
  draft => rewritten('written', draft),
  checkRepeatable,
  runInnerQueries,
  planAroundVolatileUdfs,
  spreadCostlyUdfs,
  planSmallRest,
  checkNoCtes,
  draft => rewritten('inlined', draft),
  draft => rewritten('select', draft),
]

/**
 * Optimizes and plans a query adaptively: runs all steps but the last, and returns that one. It distributes only what
 * provably keeps the result. The rest runs in a single task, over tables that are filtered at their holders.
 * @param depth The number of optimizer rules applied so far.
 */
export async function planQuery(
  query: Query,
  planning: QueryPlanning,
  inputs = plainInputs(query, planning.catalog),
  depth = 0,
): Promise<Step> {
  const draft: Draft = { written: query, tree: query, inputs, planning, depth }
  const single = await planUndivided(draft)
  if (single !== undefined) return single
  divideRowGroups(inputs, planning)
  return await withFallback(
    async () => {
      for (const phase of PHASES) {
        const step = await phase(draft)
        if (step !== undefined) return step
      }
      return await planClauses(draft)
    },
    reason => planFallback(draft, inputs, reason),
  )
}

/** The single task of a query that more tasks would not speed up. */
async function planUndivided(draft: Draft): Promise<Step | undefined> {
  const { tree, inputs, planning } = draft
  if ((await needsMoreTasks(draft)) || summarizesDates(tree, inputs)) return undefined
  const small = await planSmall(tree, inputs, planning)
  if (small !== undefined || partsOfTables(inputs, planning) > 1) return small
  return await singleTask(tree, inputs, 'one task is enough', planning)
}

/** Plans other queries from the first phase on. */
function plannerOf({ planning, depth }: Pick<Draft, 'planning' | 'depth'>): PlanBranch {
  return (query, branch) => planQuery(query, { ...planning, ...branch }, undefined, depth)
}

async function rewritten(
  stage: OptimizerRule['stage'],
  { tree, planning, depth }: Draft,
): Promise<Step | undefined> {
  if (depth >= REWRITES_MAX) return undefined
  return await planOptimized(stage, tree, planning, plannerOf({ planning, depth: depth + 1 }))
}

/** Runs the uncorrelated subqueries and CTEs, unless a rule plans them together with the query around them. */
async function runInnerQueries(draft: Draft): Promise<Step | undefined> {
  const { written, planning } = draft
  const { binder, catalog } = planning
  if (queriesIn(written).length === 1) return undefined
  const tree = copied(written)
  const inner = new InnerQueries(planning, plannerOf(draft))
  if (binder.volatileUdfIn(written) !== undefined) await inner.storeVolatile(tree)
  else {
    const found = await inner.find(tree)
    if (found.length > 0) {
      await checkSameTypes(tree, written, planning)
      const nested = { ...draft, tree, inputs: plainInputs(tree, catalog) }
      // The results of its CTEs may have left so little that further steps would not pay.
      const rest = binder.callsUdf(tree) ? undefined : await planSmallRest(nested)
      const step = rest ?? (await rewritten('nested', nested))
      if (step !== undefined) return step
    }
    await inner.materialize(tree, found)
  }
  await checkSameTypes(tree, written, planning)
  draft.tree = tree
  draft.inputs = plainInputs(tree, catalog)
  return undefined
}

/** If all calls of volatile udfs were in inner queries, whose results are now stored, the rest starts afresh. */
async function planAroundVolatileUdfs({
  written,
  tree,
  inputs,
  planning,
  depth,
}: Draft): Promise<Step | undefined> {
  const { binder } = planning
  if (binder.volatileUdfIn(written) === undefined) return undefined
  const unstored = binder.volatileUdfIn(tree)
  if (unstored !== undefined) throw new NotDistributable(`it calls ${calledName(unstored)}()`)
  return await planQuery(tree, planning, inputs, depth)
}

async function spreadCostlyUdfs(draft: Draft): Promise<Step | undefined> {
  const maySpread = draft.tree.cte_map.map.length === 0 && (await needsMoreTasks(draft))
  return maySpread ? await rewritten('costly', draft) : undefined
}

async function planSmallRest({ tree, inputs, planning }: Draft): Promise<Step | undefined> {
  const step = await planSmall(tree, currentInputs(inputs, planning.catalog), planning)
  return step && { ...step, how: 'merge', what: 'the query around its inner results' }
}

function checkNoCtes({ tree }: Draft): undefined {
  if (tree.cte_map.map.length > 0 || tree.type === 'RECURSIVE_CTE_NODE')
    throw new NotDistributable('its WITH is recursive, or cannot run by itself')
}

async function planClauses(draft: Draft): Promise<Step> {
  const { tree, planning } = draft
  if (tree.type === 'SELECT_NODE') return await planSelect(copied(tree), planning)
  invariant(tree.type !== 'RECURSIVE_CTE_NODE', 'a recursive WITH is not distributed')
  return await planSetOperation(tree, planning, plannerOf(draft))
}

/** One task, which reads the results of the inner queries that have run. @param inputs Those of the query as written. */
async function planFallback(
  { written, tree, planning }: Draft,
  inputs: Input[],
  reason: string,
): Promise<Step> {
  const step = await withFallback(
    () => singleTaskWithPrescans(copied(tree), reason, planning),
    () => singleTask(written, inputs, reason, planning),
  )
  reportFallback(reason, step.sql)
  return step
}

/** @throws NotDistributable */
async function checkSameTypes(outer: Query, written: Query, { binder }: Basics): Promise<void> {
  if (!haveSameTypes(await binder.describe(outer), await binder.describe(written)))
    throw new NotDistributable('its inner queries would change their types')
}

/** Whether the query has costly udf calls, and an input whose size or splits would leave workers idle. May run a trial. */
async function needsMoreTasks({ tree: query, inputs: found, planning }: Draft): Promise<boolean> {
  const { binder, catalog, costs, tuning, workers } = planning
  if (!costs.mayBeCostly(query) || binder.volatileUdfIn(query) || mayStopEarly(query, planning)) return false
  const inputs = currentInputs(found, catalog)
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
  return leavesIdle && suitsOneTask && (await costs.isCostly(query, inputs, planning))
}

/** The single-task plan of a query with little input. Undefined for other queries. */
export async function planSmall(query: Query, inputs: Input[], basics: Basics): Promise<Step | undefined> {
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

/** Gives a table of few, large row groups enough splits for all of its tasks. */
function divideRowGroups(inputs: readonly Input[], planning: PlannerContext): void {
  for (const input of inputs) {
    const splits = dividedSplits(input, partsOfTables([input], planning))
    if (splits !== undefined && 'splits' in input)
      planning.catalog.relations.set(input.name, { ...input.relation, splits })
  }
}

/** All tasks and attempts must compute the same value for each part of the query. The results of udfs may yet be stored. */
function checkRepeatable({ tree: query, planning: { functions, binder } }: Draft): undefined {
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
