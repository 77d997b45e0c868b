import { withUniqueNames } from '../duckdb/sql-text.ts'
import { hasLongRows } from './steps/relation.ts'
import { allOf, reading, type Step } from './steps/step.ts'
import { resultsOf, windowsOf } from '../parser/functions.ts'
import { tablesIn, type Select } from '../parser/tree.ts'
import { ifDistributable, NotDistributable } from '../parser/not-distributable.ts'
import { planAggregation } from './aggregates/aggregation.ts'
import { planFilteredGroups } from './aggregates/filtered-groups.ts'
import { planModifiers, resultModifiersOf, type ResultModifiers } from './result-modifiers.ts'
import { ScanPlanner, titleOf } from './scan-planner.ts'
import { QueryAnalysis } from './query-analysis.ts'
import { Grouping } from './aggregates/grouping.ts'
import { formulaOf } from './aggregates/merge-formulas.ts'
import { soleKeyOf } from './keys/hash-keys.ts'
import { splitFrequentKeys } from './skew/frequent-keys.ts'
import { Placer, type Placement } from './placement.ts'
import type { PlannerContext } from './planner-context.ts'
import { originOf } from './scope.ts'
import { rangedWindows } from './windows/ranged-windows.ts'
import { commonKeysOf, isComputed, scannedBy } from './windows/window-keys.ts'

/** A LIMIT up to this is first tried on the table's first split, before all tasks are launched. */
const LIMIT_PROBE_ROWS_MAX = 100_000n

/**
 * Plans one SELECT whose uncorrelated subqueries are materialized. Each task runs it unchanged over a part of the rows,
 * provided that each group or window partition is in one task. Other groups take two phases.
 *
 *   SELECT k, sum(x) FROM t WHERE x > 0 GROUP BY k
 *
 *   if t is partitioned by k, each task: SELECT k, sum(x) FROM t WHERE x > 0 GROUP BY k
 *   otherwise, each task:                SELECT k, sum(x) AS a0 FROM t WHERE x > 0 GROUP BY k
 *   and the merge:                       SELECT k, sum(a0) FROM partial GROUP BY k
 *
 * DISTINCT, ORDER BY and LIMIT, the result modifiers, are planned on top of that. Mutates the tree.
 * @throws NotDistributable
 */
export async function planSelect(query: Select, planning: PlannerContext): Promise<Step> {
  const { binder, functions } = planning
  const analysis = new QueryAnalysis(query, planning)
  // Each task would draw a sample of its own.
  if (query.sample !== null) throw new NotDistributable('it draws a sample')
  // `SELECT (SELECT sum(t.x)) FROM t` has one row, and would get one from each task.
  if (analysis.hasOuterAggregate) throw new NotDistributable('a subquery may aggregate the rows around it')
  const modifiers = await resultModifiersOf(query, binder)
  const body: Select = { ...query, select_list: [...query.select_list, ...modifiers.hidden], modifiers: [] }
  const columns =
    modifiers.hidden.length === 0 ? modifiers.columns : withUniqueNames(await binder.describe(body))
  const scanPlanner = new ScanPlanner(analysis, planning)
  await scanPlanner.pruneFiles()
  const placer = new Placer(analysis, scanPlanner, planning)
  const singlePhase = async (placement: Placement, isScan = false): Promise<Step> =>
    planModifiers({ ...placement, sql: await binder.print(body), columns }, modifiers, planning, isScan)
  const twoPhases = async (placement: Placement, isSampled = false): Promise<Step> => {
    // Placement may have removed pushed predicates from subqueries in the keys.
    const grouping = await Grouping.of(query, analysis.rows, planning)
    const groups = await planAggregation({ query: body, columns, grouping, placement, isSampled }, planning)
    return await planModifiers(groups, modifiers, planning)
  }
  const windows = windowsOf(query)
  if (functions.isGrouped(query)) {
    const grouping = await Grouping.of(query, analysis.rows, planning)
    // A window needs all groups, so they are merged wherever their rows are.
    const together =
      windows.length > 0 ? [] : grouping.commonKeys.flatMap(key => originOf(key, analysis.rows) ?? [])
    // Users expect list() and first() to follow file order, although SQL does not guarantee it.
    const keepsOrder = functions.aggregatesIn(resultsOf(query)).some(each => formulaOf(each) === undefined)
    const inAggregates = tablesIn(functions.aggregatesIn(resultsOf(query)))
    const readBeforeGroups = new Set(
      [...inAggregates, ...tablesIn(grouping.keys)].map(each => each.table_name),
    )
    const afterGroups = tablesIn(resultsOf(query)).filter(each => !readBeforeGroups.has(each.table_name))
    const placement = await placer.place({ together, keepsOrder, afterGroups })
    // An aggregate that needs all rows of its group would only bring a split key together again.
    if (placement.isTogether && keepsOrder) return await singlePhase(placement)
    const split = splitFrequentKeys(placement, analysis.rows.linear, planning)
    if (!placement.isTogether) {
      const aggregation = { query: body, columns, grouping, placement }
      const filtered = await planFilteredGroups(aggregation, { scope: analysis.rows, keepsOrder }, planning)
      if (filtered?.by === 'keys') return await singlePhase(filtered.placement)
      if (filtered?.by === 'values') return await planModifiers(filtered.step, modifiers, planning)
      return await twoPhases(split ?? placement, filtered !== undefined)
    }
    const merged = split && (await ifDistributable(() => twoPhases(split)))
    return merged ?? (await singlePhase(placement))
  }
  if (windows.length > 0) {
    const ranged = await rangedWindows({ body, columns, modifiers, analysis, scanPlanner, placer }, planning)
    return ranged ?? (await singlePhase(await placeWindows(query, analysis, placer, planning)))
  }
  const isScan =
    query.from_table.type === 'BASE_TABLE' && analysis.occurrences.length === 1 && query.where_clause === null
  const keepsOrder =
    analysis.rows.leaves.length === 1 && modifiers.orders.length === 0 && !modifiers.isDistinct
  const probed = keepsOrder ? await fromFirstSplit(analysis, modifiers, planning) : undefined
  if (probed !== undefined) return probed
  const placement = await placer.place({ together: [], keepsOrder })
  const split = splitFrequentKeys(placement, analysis.rows.linear, planning)
  return await singlePhase(split ?? placement, isScan)
}

/**
 * Partitions a table by the windows' common PARTITION BY keys, so that each window partition is in one task.
 *
 *   SELECT rank() OVER (PARTITION BY k, g ORDER BY ts), sum(x) OVER (PARTITION BY k) FROM t
 *
 *   each task: the same SELECT over a stored range of k, or else over a bucket of t shuffled by k
 *
 * @throws NotDistributable
 */
async function placeWindows(
  query: Select,
  analysis: QueryAnalysis,
  placer: Placer,
  { binder }: PlannerContext,
): Promise<Placement> {
  const windows = windowsOf(query)
  const common = commonKeysOf(windows, analysis)
  if (common === undefined)
    throw new NotDistributable('its windows have no common PARTITION BY over one table')
  const { driving, keys } = common
  const origins = keys.flatMap(({ key }) => originOf(key, analysis.rows) ?? [])
  // Users expect row_number() and lag() without an order to follow that of the files. Only ranges ensure it.
  const keepsOrder = windows.some(({ orders, type }) => orders.length === 0 && type !== 'WINDOW_AGGREGATE')
  const keyGroups = origins.map(origin => analysis.followersOf(origin))
  const ranged = await placer.byRange(keyGroups, { together: origins, keepsOrder })
  if (ranged !== undefined) return ranged
  // The shuffle precedes joins and subqueries, so a computed key must not fail for the rows that they drop.
  const hashesDroppedRows = scannedBy(query, analysis) === undefined
  const hashKeys = keys.map(async ({ overTable }) => {
    if (hashesDroppedRows && isComputed({ overTable }))
      return await soleKeyOf({ occurrence: driving, overTable }, binder)
    const text = await binder.printExpression(overTable)
    return { text, title: text }
  })
  return await placer.byHash(driving, await Promise.all(hashKeys))
}

/**
 * Answers a LIMIT in one task, from the first split of the table: a row group, or a block of text. Undefined when that
 * has too few rows.
 *
 *   SELECT id FROM t WHERE x > 5 LIMIT 10
 *
 *   one task: SELECT id FROM (the first split of t) WHERE x > 5 LIMIT 10
 */
async function fromFirstSplit(
  { query, occurrences, rows }: QueryAnalysis,
  { limit, columns }: ResultModifiers,
  { binder, runner }: PlannerContext,
): Promise<Step | undefined> {
  const [only] = rows.linear
  if (limit === undefined || limit > LIMIT_PROBE_ROWS_MAX) return undefined
  // The result of an earlier step has no splits.
  if (only?.relation.kind !== 'stored') return undefined
  // The task gets no other table, such as that of a subquery.
  if (occurrences.length > 1) return undefined
  const { splits } = only.relation
  const rowsBeforeLast = splits.slice(0, -1).reduce((sum, split) => sum + (split.rows ?? Infinity), 0)
  // Data skipping has often left only the splits that the LIMIT needs. With long rows, these may exceed one task.
  const readsAll = splits.length <= 1 || (rowsBeforeLast < limit && !hasLongRows(only))
  const step: Step = {
    how: 'in place',
    what: `the first rows of ${titleOf(only)}`,
    purpose: 'probe',
    parts: 1,
    sql: await binder.print(query),
    columns,
    inputs: [allOf(only, { ...only.relation, splits: readsAll ? splits : splits.slice(0, 1) })],
  }
  if (readsAll) return step
  const found = await runner.exchange(step, { by: 'nothing' })
  return found.rows < limit ? undefined : { ...reading(found, 'LIMIT'), purpose: 'limit' }
}
