import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { weightOfAll } from '../steps/relation.ts'
import { allOf, type Input, type Step } from '../steps/step.ts'
import { isUnnest, windowsOf } from '../../parser/functions.ts'
import { column, isPlainStar, signature } from '../../parser/nodes.ts'
import { ownExpressions, tablesIn, type Expression, type Select } from '../../parser/tree.ts'
import { ifDistributable, NotDistributable } from '../../parser/not-distributable.ts'
import { haveSameTypes } from '../aggregates/aggregation.ts'
import { planModifiers, withModifiersPerTask, type ResultModifiers } from '../result-modifiers.ts'
import type { ScanPlanner } from '../scan-planner.ts'
import type { QueryAnalysis } from '../query-analysis.ts'
import type { Placement, Placer } from '../placement.ts'
import { partitionInPlace, type PlannerContext } from '../planner-context.ts'
import {
  ABOVE_KEYS,
  partitionByRange,
  isHeavy,
  sampleOf,
  skewedSampleOf,
  tieBreaker,
  withFrequentKeysSplit,
  type KeyRange,
  type Sample,
} from '../sampled-ranges.ts'
import { overOneTable } from '../scope.ts'
import { movingFrames, OWN_ROWS, type MovingFrames } from './moving-frames.ts'
import { runningTotals, type RunningTotals } from './running-totals.ts'
import { maySplitPeers, sharedSpecOf } from './window-frames.ts'
import { isWorthSampling, rangeKeysOf, type RangeKeys } from './window-keys.ts'

/**
 * Windows whose partitions are too large for one task. Rows are range-partitioned by PARTITION BY and ORDER BY
 * together, and an extra step gives each task what it needs from the other ranges. Keyless windows use the table's own
 * partitions.
 *
 *   SELECT sum(x) OVER (ORDER BY ts) FROM t
 *
 *   shuffle:    t by sampled ranges of ts
 *   extra step: sum(x) of each range, or for `lag` and short frames its first and last rows
 *   each task:  sum(x) OVER (ORDER BY ts) within its range, plus the sums of the earlier ranges
 *
 * The table that is partitioned is the driving one. Any others are broadcast.
 */

/** A SELECT with windows and without aggregates. */
export interface Windowed {
  /** Without DISTINCT, ORDER BY and LIMIT, but with further columns for the keys that these need. */
  body: Select
  columns: TypedColumn[]
  modifiers: ResultModifiers
  analysis: QueryAnalysis
  scanPlanner: ScanPlanner
  placer: Placer
}

interface RangePlan {
  keys: RangeKeys
  queries: RunningTotals | MovingFrames
  /** Undefined for windows without keys. */
  sample: Sample | undefined
}

/** The last step of the query. Undefined where the partitions are small, or where a window needs all of its partition. */
export async function rangedWindows(windowed: Windowed, planning: PlannerContext): Promise<Step | undefined> {
  const plan = await ifDistributable(() => rangePlanOf(windowed, planning))
  if (plan === undefined) return undefined
  const { keys, queries } = plan
  const { placement, ranges } = await placed(plan, windowed, planning)
  const step =
    'totals' in queries
      ? await withTotals(queries, keys, placement, ranges, planning)
      : await withEdges(queries, keys, placement, planning)
  const body = { ...step, columns: windowed.columns }
  return followsRanges(keys, windowed)
    ? withModifiersPerTask(body, windowed.modifiers)
    : await planModifiers(body, windowed.modifiers, planning)
}

/** @throws NotDistributable */
async function rangePlanOf(
  { body, columns, analysis, scanPlanner }: Windowed,
  planning: PlannerContext,
): Promise<RangePlan | undefined> {
  const spec = sharedSpecOf(windowsOf(body))
  if (spec === undefined) return undefined
  // Few rows are not worth a sample and the extra step.
  if (!isHeavy(weightOfAll(analysis.rows.linear), planning)) return undefined
  const keys = await rangeKeysOf(spec, body, analysis, planning)
  const { driving, inTable } = keys
  const isPartitioned = keys.partitions.length > 0
  const mayOverloadTask = isPartitioned
    ? isWorthSampling(driving, planning)
    : isHeavy(weightOfAll([driving]), planning)
  if (!mayOverloadTask) return undefined
  const source = await scanPlanner.scan(driving)
  const queries =
    keys.kind === 'running'
      ? await runningTotals(body, keys, planning)
      : await movingFrames(body, keys, source.columns, analysis, planning)
  if (!haveSameTypes(await planning.binder.describe(queries.result), columns))
    throw new NotDistributable('its windows would change their types')
  if (keys.terms.length === 0) return { keys, queries, sample: undefined }
  const key = [inTable.partition, inTable.order, ...(keys.maySplitTies ? [tieBreaker(source.columns)] : [])]
  const sample = isPartitioned
    ? await skewedSampleOf(source, key.join(' || '), inTable.partition, planning)
    : await sampleOf(source, key.join(' || '), planning)
  // Without skew, hash partitioning suffices and needs no extra step.
  if (sample === undefined) return undefined
  // Tied rows stay in one range, which a frequent key would overload.
  const split =
    !keys.maySplitTies && windowsOf(body).every(maySplitPeers)
      ? withFrequentKeysSplit(sample, planning)
      : undefined
  if (split === undefined) return { keys, queries, sample }
  return {
    keys: { ...keys, maySplitTies: true },
    queries: await runningTotals(body, keys, planning, true),
    sample: split,
  }
}

async function placed(
  { keys: { driving }, sample }: RangePlan,
  { scanPlanner, placer }: Windowed,
  planning: PlannerContext,
): Promise<{ placement: Placement; ranges?: KeyRange[] }> {
  if (sample === undefined) {
    const { input, parts } = partitionInPlace(driving, driving.relation, planning, true)
    // A window sees all rows of its task.
    const inputs = [{ ...input, isLinear: false }]
    return {
      placement: await placer.withBroadcasts({ how: 'in place', parts, inputs, isTogether: false }),
    }
  }
  scanPlanner.dropPushedFilters(driving, sample.source)
  const { input, ranges } = await partitionByRange(driving.name, sample, planning)
  const placement = await placer.withBroadcasts({
    how: 'by range',
    key: 'the order of its windows',
    parts: ranges.length,
    inputs: [input],
    isTogether: false,
  })
  return { placement, ranges }
}

async function withTotals(
  { totals, view, result }: RunningTotals,
  { driving, inTable: { partition } }: RangeKeys,
  placement: Placement,
  ranges: readonly KeyRange[] | undefined,
  { binder, runner }: PlannerContext,
): Promise<Omit<Step, 'columns'>> {
  // Only partitions that cross a bound have rows in other ranges.
  const crossing = (input: Input): Input => {
    if (ranges === undefined || input.name !== driving.name) return input
    const where = ranges.map(
      ({ from, to }, part) =>
        `${input.where?.[part] ?? 'true'} AND (${partition} < ${from} OR ${partition} || ${ABOVE_KEYS} > ${to})`,
    )
    return { ...input, where }
  }
  const read = new Set(tablesIn(totals).map(each => each.table_name))
  const totalled = await runner.exchange(
    {
      ...placement,
      what: `totals of ${placement.what}`,
      sql: await binder.print(totals),
      columns: view.columns,
      inputs: placement.inputs.filter(({ name }) => read.has(name)).map(crossing),
    },
    { by: 'nothing' },
  )
  const others: Input = {
    ...allOf(view, totalled),
    ...(ranges && {
      where: ranges.map(({ from, to }) => `__key < ${to} AND __key || ${ABOVE_KEYS} > ${from}`),
    }),
  }
  return { ...placement, sql: await binder.print(result), inputs: [...placement.inputs, others] }
}

async function withEdges(
  { edges, view, result, prefix }: MovingFrames,
  { driving }: RangeKeys,
  placement: Placement,
  { binder, runner }: PlannerContext,
): Promise<Omit<Step, 'columns'>> {
  const inputs = placement.inputs.map(input =>
    input.name === driving.name ? { ...input, name: OWN_ROWS } : input,
  )
  const found = await runner.exchange(
    {
      ...placement,
      what: `the first and last rows of ${placement.what}`,
      sql: edges,
      columns: view.columns,
      inputs: inputs.filter(({ name }) => name === OWN_ROWS),
    },
    { by: 'nothing' },
  )
  return { ...placement, sql: prefix + (await binder.print(result)), inputs: [...inputs, allOf(view, found)] }
}

/** Whether the only result modifier is an ORDER BY that agrees with the order of the ranges. */
function followsRanges({ driving, terms, maySplitTies }: RangeKeys, windowed: Windowed): boolean {
  const { orders, isDistinct, distinctOn, limit, offset } = windowed.modifiers
  const needsOtherRanges = isDistinct || distinctOn.length > 0 || limit !== undefined || offset > 0n
  if (orders.length === 0 || needsOtherRanges) return false
  // Further terms would have to order tied rows that are in different tasks.
  if (orders.length > terms.length && maySplitTies) return false
  return orders.slice(0, terms.length).every(({ position, direction }, at) => {
    const item = itemAt(position, windowed)
    const found = item && overOneTable({ ...item, alias: '' }, windowed.analysis.rows)
    const term = terms[at]!
    return (
      found?.occurrence === driving &&
      signature(found.overTable) === signature(term.overTable) &&
      direction === term.direction
    )
  })
}

/** Undefined unless each item is one column, but for a leading `*` of one table. */
function itemAt(position: number, { body, columns, analysis }: Windowed): Expression | undefined {
  const [first, ...rest] = body.select_list
  const starred = isPlainStar(first!) && analysis.rows.leaves.length === 1
  const items = starred ? rest : body.select_list
  const mayExpand = (each: Expression): boolean => each.class === 'STAR' || isUnnest(each)
  if (ownExpressions(items).some(mayExpand)) return undefined
  const before = columns.length - items.length
  return position < before ? column(columns[position]!.name) : items[position - before]
}
