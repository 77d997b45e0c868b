import type { Cut } from '../../../rdd/plan/fragment.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { hasVariableSize } from '../../duckdb/exchange-types.ts'
import { weightOfAll } from '../steps/relation.ts'
import { checkExchangeable } from '../steps/step-runner.ts'
import { allOf, isPartitioned, type Input, type Step } from '../steps/step.ts'
import { windowsOf } from '../../parser/functions.ts'
import { table } from '../../parser/nodes.ts'
import { tablesIn, type Query, type Select } from '../../parser/tree.ts'
import { ifDistributable, NotDistributable, withFallback } from '../../parser/not-distributable.ts'
import { Grouping } from './grouping.ts'
import { hasUniqueKeys, scanToSample } from './key-sample.ts'
import { phasesOf, type PartialMode, type AggregationPhases } from './phases.ts'
import type { Placement } from '../placement.ts'
import { bucketsFor, byKey, hashCut, fitsOneMerge, type PlannerContext } from '../planner-context.ts'

/**
 * Two-phase aggregation. The first phase aggregates the rows of each task, and the second merges these partial groups:
 * in one task if they are few, and otherwise in one for each bucket of their keys.
 *
 *   SELECT k, sum(x) FROM t GROUP BY k HAVING count(*) > 1
 *
 *   first:  SELECT k AS g0, sum(x) AS a0, count(*) AS a1 FROM t GROUP BY 1
 *   second: SELECT g0, sum(a0) FROM first GROUP BY g0 HAVING sum(a1) > 1
 */

/** An aggregate query without its result modifiers. */
export interface GroupedQuery {
  query: Select
  columns: TypedColumn[]
  grouping: Grouping
}

/** Tasks that have some of the rows to aggregate. */
export interface AggregatedRows {
  placement: Placement
  /** A WITH that computes the query's only table from all inputs of the placement. */
  withClause?: string | undefined
}

export interface Aggregation extends GroupedQuery {
  placement: Placement
  /** A sample has shown that partial aggregation pays. */
  isSampled?: boolean
}

export interface BoundPhases extends AggregationPhases {
  mode: PartialMode
  /** The result of the first phase, as the second one reads it. */
  view: { name: string; columns: TypedColumn[] }
}

/** Two-phase aggregation: runs the partial phase. @returns the final step @throws NotDistributable */
export async function planAggregation(aggregation: Aggregation, planning: PlannerContext): Promise<Step> {
  const { columns, placement } = aggregation
  const phases = await twoPhasesOf(aggregation, placement.inputs, planning)
  const skipped = await ifDistributable(() => withoutPartialGroups(aggregation, phases, planning))
  return await planMerge(columns, [{ placement }], skipped ?? phases, planning)
}

/** Runs no step. @param inputs Those that its subqueries may read. @throws NotDistributable */
export async function twoPhasesOf(
  grouped: GroupedQuery,
  inputs: readonly Input[],
  planning: PlannerContext,
): Promise<BoundPhases> {
  return await withFallback(
    () => bindPhases(grouped, inputs, 'groups', planning),
    () => bindPhases(grouped, inputs, 'rows', planning),
  )
}

/**
 * Phases that shuffle plain rows, if nearly each is a group of its own.
 *
 *   SELECT id, sum(x) FROM t GROUP BY id
 *
 *   first:  SELECT id AS g0, x AS d0 FROM t
 *   second: SELECT g0, sum(d0) FROM first GROUP BY g0
 *
 * @throws NotDistributable
 */
async function withoutPartialGroups(
  aggregation: Aggregation,
  { mode, first, second, view }: BoundPhases,
  planning: PlannerContext,
): Promise<BoundPhases | undefined> {
  const { grouping, placement, isSampled } = aggregation
  if (mode === 'rows') return undefined
  // An earlier sample has found that partial groups pay.
  if (isSampled) return undefined
  // Otherwise the plain rows might all go to one task.
  const isHashedByKeys = grouping.sets.length === 1 && windowsOf(second).length === 0
  if (!isHashedByKeys) return undefined
  const scan = scanToSample(placement, grouping.keys)
  if (scan === undefined) return undefined
  // The sample would repeat the calls.
  if (planning.binder.callsUdf(first)) return undefined
  const plain = await bindPhases(aggregation, placement.inputs, 'rows', planning)
  // Even for one row, the state of `count(text)` is smaller than its argument.
  const isWider =
    plain.view.columns.filter(hasVariableSize).length > view.columns.filter(hasVariableSize).length
  return !isWider && (await hasUniqueKeys(scan, plain, planning)) ? plain : undefined
}

/** Checks that the final phase binds over the partial results alone, and returns the query's types. */
export async function bindPhases(
  { query, columns, grouping }: GroupedQuery,
  inputs: readonly Input[],
  mode: PartialMode,
  planning: PlannerContext,
): Promise<BoundPhases> {
  const { binder, catalog } = planning
  const phases = await phasesOf(query, grouping, mode, planning)
  // The tasks of the second phase could not read the parts that belong to their groups.
  if (inputsOf(phases.second, inputs).some(isPartitioned))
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
 *
 *   SELECT count(DISTINCT u) FROM t
 *
 *   first, shuffled by d0: SELECT u AS d0 FROM t GROUP BY 1
 *   each task:             SELECT count(DISTINCT d0) AS a0 FROM bucket
 *   merge:                 SELECT sum(a0) FROM partial
 */
async function splitAgain(
  columns: TypedColumn[],
  inputs: readonly Input[],
  { second: query, view, mode, arguments: values }: BoundPhases,
  planning: PlannerContext,
): Promise<BoundPhases | undefined> {
  const hasSets = query.group_sets.length > 1
  // The keys of a plain GROUP BY spread the work by themselves.
  if (!hasSets && values.length === 0) return undefined
  // An aggregate of plain rows needs its whole group, and a window needs all groups.
  if (mode === 'rows' || windowsOf(query).length > 0) return undefined
  const leaf = {
    alias: '',
    columns: new Map(view.columns.map(({ name }) => [name, undefined])),
    isOpen: false,
  }
  return await ifDistributable(async () => {
    const grouping = await Grouping.of(query, { leaves: [leaf], merged: new Map() }, planning)
    return await bindPhases(
      { query, columns, grouping },
      inputs,
      hasSets ? 'sets' : 'distinct groups',
      planning,
    )
  })
}

/** Runs the partial phase over each of the sources. @returns the final step */
export async function planMerge(
  columns: TypedColumn[],
  sources: readonly AggregatedRows[],
  phases: BoundPhases,
  planning: PlannerContext,
): Promise<Step> {
  const { binder, runner } = planning
  const { first, second, view, mode } = phases
  const inputs = sources.flatMap(({ placement }) => placement.inputs)
  const tasks = Math.max(...sources.map(({ placement }) => placement.parts))
  const again = await splitAgain(columns, inputs, phases, planning)
  // A window needs all groups.
  const keys = again
    ? [...phases.keys, ...phases.arguments]
    : windowsOf(second).length > 0
      ? []
      : phases.commonKeys
  const buckets = bucketsFor(tasks, weightOfAll(inputs), planning)
  const cut: Cut =
    keys.length === 0
      ? { by: 'nothing' }
      : { ...hashCut(keys, buckets, planning, mode !== 'rows'), isAggregation: true }
  const sql = await binder.print(first)
  const partials = await Promise.all(
    sources.map(async ({ placement, withClause }, at) => {
      const step = {
        ...placement,
        what: `${mode === 'rows' ? 'values to aggregate' : 'partial groups'} of ${placement.what}`,
        sql: prefixed(withClause, sql),
        columns: view.columns,
        inputs: withClause === undefined ? inputsOf(first, placement.inputs) : placement.inputs,
      }
      const sideView = sources.length === 1 ? view : { ...view, name: `__side${at}` }
      return { view: sideView, relation: await runner.exchange(step, cut) }
    }),
  )
  const sides = partials.map(each => `FROM ${each.view.name}`)
  const withClause = sides.length === 1 ? undefined : `WITH ${view.name} AS (${sides.join(' UNION ALL ')})`
  const others = inputsOf(second, inputs)
  const inOnePlace: Step = {
    how: 'merge',
    what: 'groups',
    parts: 1,
    sql: prefixed(withClause, await binder.print(second)),
    columns,
    inputs: [...partials.map(each => allOf(each.view, each.relation)), ...others],
  }
  const all = partials
    .map(({ relation }) => relation)
    .reduce((sum, each) => ({ ...sum, rows: sum.rows + each.rows, bytes: sum.bytes + each.bytes }))
  const areFew = all.rows === 0 || fitsOneMerge(all, planning)
  if (cut.by !== 'hash' || areFew) return inOnePlace
  const keyed = byKey(partials, tasks, planning)
  const byBucket: Step = { ...inOnePlace, ...keyed, inputs: [...keyed.inputs, ...others] }
  if (again === undefined) return byBucket
  const what = again.mode === 'sets' ? 'grouping sets' : 'distinct values'
  return await planMerge(
    columns,
    [{ placement: { ...byBucket, what, isTogether: false }, withClause }],
    again,
    planning,
  )
}

function prefixed(withClause: string | undefined, sql: string): string {
  return withClause === undefined ? sql : `${withClause} ${sql}`
}

function inputsOf(query: Query, inputs: readonly Input[]): Input[] {
  const names = new Set(tablesIn(query).map(each => each.table_name))
  return inputs.filter(({ name }) => names.has(name))
}

export function haveSameTypes(some: readonly TypedColumn[], others: readonly TypedColumn[]): boolean {
  return (
    some.length === others.length && some.every(({ type }, index) => isSameType(type, others[index]!.type))
  )
}
