import type { Cut } from '../../../rdd/plan/fragment.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { hasVariableSize } from '../../duckdb/exchange-types.ts'
import { weightOfAll } from '../steps/relation.ts'
import { checkExchangeable } from '../steps/step-runner.ts'
import { allOf, isPartitioned, type Step } from '../steps/step.ts'
import { windowsOf } from '../../parser/functions.ts'
import { table } from '../../parser/nodes.ts'
import { tablesIn, type Query, type Select } from '../../parser/tree.ts'
import { ifDistributable, NotDistributable, withFallback } from '../../parser/not-distributable.ts'
import { Grouping } from './grouping.ts'
import { hasUniqueKeys, scanToSample } from './key-sample.ts'
import { phasesOf, type PartialMode, type AggregationPhases } from './phases.ts'
import type { Placement } from '../placement.ts'
import { bucketsFor, byKey, hashCut, fitsOneMerge, type PlannerContext } from '../planner-context.ts'

/** An aggregate query without its result modifiers, and the placement of its tables. */
export interface Aggregation {
  query: Select
  columns: TypedColumn[]
  grouping: Grouping
  placement: Placement
  /** A WITH that computes the query's only table from all inputs of the placement. */
  prelude?: string
}

interface BoundPhases extends AggregationPhases {
  mode: PartialMode
  /** The result of the first phase, as the second one reads it. */
  view: { name: string; columns: TypedColumn[] }
}

/** Two-phase aggregation: runs the partial phase. @returns the final step @throws NotDistributable */
export async function planAggregation(aggregation: Aggregation, planning: PlannerContext): Promise<Step> {
  const phases = await withFallback(
    () => bindPhases(aggregation, 'groups', planning),
    () => bindPhases(aggregation, 'rows', planning),
  )
  const skipped = await ifDistributable(() => withoutPartialGroups(aggregation, phases, planning))
  return await planMerge(aggregation, skipped ?? phases, planning)
}

/** Phases that shuffle plain rows, if nearly each is a group of its own. @throws NotDistributable */
async function withoutPartialGroups(
  aggregation: Aggregation,
  { mode, first, second, view }: BoundPhases,
  planning: PlannerContext,
): Promise<BoundPhases | undefined> {
  const { grouping, placement, prelude } = aggregation
  const isHashedByKeys = grouping.sets.length === 1 && windowsOf(second).length === 0
  if (mode === 'rows' || !isHashedByKeys || prelude !== undefined) return undefined
  const scan = scanToSample(placement, grouping.keys)
  if (scan === undefined || planning.binder.callsUdf(first)) return undefined
  const plain = await bindPhases(aggregation, 'rows', planning)
  // Even for one row, the state of `count(text)` is smaller than its argument.
  const isWider =
    plain.view.columns.filter(hasVariableSize).length > view.columns.filter(hasVariableSize).length
  return !isWider && (await hasUniqueKeys(scan, plain, planning)) ? plain : undefined
}

/** Checks that the final phase binds over the partial results alone, and returns the query's types. */
async function bindPhases(
  { query, columns, grouping, placement }: Aggregation,
  mode: PartialMode,
  planning: PlannerContext,
): Promise<BoundPhases> {
  const { binder, catalog } = planning
  const phases = await phasesOf(query, grouping, mode, planning)
  if (inputsOf(phases.second, placement).some(isPartitioned))
    throw new NotDistributable('a subquery beside its aggregates needs a table that is cut')
  const passed = await binder.describe(phases.first)
  checkExchangeable(passed)
  const view = { name: await catalog.declare(passed), columns: passed }
  phases.second.from_table = table(view.name)
  if (!haveSameTypes(await binder.describe(phases.second), columns))
    throw new NotDistributable('its aggregates would change their types')
  return { ...phases, mode, view }
}

/**
 * Splits the final phase in two if its keys alone would not spread the work: a grouping set may have no key, and a few
 * groups may have many distinct values. Undefined if no split applies.
 */
async function splitAgain(
  { columns, placement }: Aggregation,
  { second: query, view, mode, arguments: values }: BoundPhases,
  planning: PlannerContext,
): Promise<(Aggregation & { phases: BoundPhases }) | undefined> {
  const hasSets = query.group_sets.length > 1
  if (mode === 'rows' || windowsOf(query).length > 0 || (!hasSets && values.length === 0)) return undefined
  const leaf = {
    alias: '',
    columns: new Map(view.columns.map(({ name }) => [name, undefined])),
    isOpen: false,
  }
  return await ifDistributable(async () => {
    const grouping = await Grouping.of(query, { leaves: [leaf], merged: new Map() }, planning)
    const again = { query, columns, grouping, placement }
    return { ...again, phases: await bindPhases(again, hasSets ? 'sets' : 'distinct groups', planning) }
  })
}

async function planMerge(
  aggregation: Aggregation,
  phases: BoundPhases,
  planning: PlannerContext,
): Promise<Step> {
  const { binder, runner } = planning
  const { columns, placement, prelude } = aggregation
  const { first, second, view, mode } = phases
  const again = await splitAgain(aggregation, phases, planning)
  // A window needs all groups.
  const keys = again
    ? [...phases.keys, ...phases.arguments]
    : windowsOf(second).length > 0
      ? []
      : phases.commonKeys
  const buckets = bucketsFor(placement.parts, weightOfAll(placement.inputs), planning)
  const cut: Cut =
    keys.length === 0
      ? { by: 'nothing' }
      : { ...hashCut(keys, buckets, planning, mode !== 'rows'), isAggregation: true }
  const what = `${mode === 'rows' ? 'values to aggregate' : 'partial groups'} of ${placement.what}`
  const sql = await binder.print(first)
  const parts = await runner.exchange(
    {
      ...placement,
      what,
      sql: prelude === undefined ? sql : `${prelude} ${sql}`,
      columns: view.columns,
      inputs: prelude === undefined ? inputsOf(first, placement) : placement.inputs,
    },
    cut,
  )
  const others = inputsOf(second, placement)
  const inOnePlace: Step = {
    how: 'merge',
    what: 'groups',
    parts: 1,
    sql: await binder.print(second),
    columns,
    inputs: [allOf(view, parts), ...others],
  }
  if (cut.by !== 'hash' || parts.rows === 0 || fitsOneMerge(parts, planning)) return inOnePlace
  const keyed = byKey([{ view, relation: parts }], placement.parts, planning)
  const byBucket: Step = { ...inOnePlace, ...keyed, inputs: [...keyed.inputs, ...others] }
  if (again === undefined) return byBucket
  const of = again.phases.mode === 'sets' ? 'grouping sets' : 'distinct values'
  return await planMerge(
    { ...again, placement: { ...byBucket, what: of, isTogether: false } },
    again.phases,
    planning,
  )
}

function inputsOf(query: Query, { inputs }: Placement): Placement['inputs'] {
  const names = new Set(tablesIn(query).map(each => each.table_name))
  return inputs.filter(({ name }) => names.has(name))
}

export function haveSameTypes(some: readonly TypedColumn[], others: readonly TypedColumn[]): boolean {
  return (
    some.length === others.length && some.every(({ type }, index) => isSameType(type, others[index]!.type))
  )
}
