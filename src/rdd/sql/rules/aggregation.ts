import type { Column } from '../../plan/fragment.ts'
import { weightOfAll } from '../steps/relation.ts'
import { checkCarried } from '../steps/step-runner.ts'
import { allOf, isCut, type Step } from '../steps/step.ts'
import { windowsOf } from '../syntax/functions.ts'
import { table } from '../syntax/nodes.ts'
import { tablesIn, type Query, type Select } from '../syntax/tree.ts'
import { Unproven, unlessUnproven } from '../syntax/unproven.ts'
import { Facts } from './facts.ts'
import { Grouping } from './grouping.ts'
import { phasesOf, type Passing, type Phases } from './phases.ts'
import type { Placement } from './placement.ts'
import { bucketsFor, byKey, hashCut, isFew, type Planning } from './planning.ts'

/** A SELECT with aggregates and without an ending, and where its tables are. */
export interface Aggregation {
  query: Select
  columns: Column[]
  grouping: Grouping
  placement: Placement
}

interface Proven extends Phases {
  passing: Passing
  /** The result of the first phase, as the second one reads it. */
  view: { name: string; columns: Column[] }
}

/** Runs the first phase. @returns the step that merges it @throws Unproven */
export async function aggregated(aggregation: Aggregation, planning: Planning): Promise<Step> {
  const phases = await unlessUnproven(
    () => proven(aggregation, 'groups', planning),
    () => proven(aggregation, 'rows', planning),
  )
  return await merging(aggregation, phases, planning)
}

/** The second phase has to bind over the first alone, and to give the types of the query. */
async function proven(
  { query, columns, grouping, placement }: Aggregation,
  passing: Passing,
  planning: Planning,
): Promise<Proven> {
  const { binder, catalog } = planning
  const phases = await phasesOf(query, grouping, passing, planning)
  if (inputsOf(phases.second, placement).some(isCut))
    throw new Unproven('a subquery beside its aggregates needs a table that is cut')
  const passed = await binder.describe(phases.first)
  checkCarried(passed)
  const view = { name: await catalog.declare(passed), columns: passed }
  phases.second.from_table = table(view.name)
  if (!haveSameTypes(await binder.describe(phases.second), columns))
    throw new Unproven('its aggregates would change their types')
  return { ...phases, passing, view }
}

async function merging(
  { columns, placement }: Aggregation,
  phases: Proven,
  planning: Planning,
): Promise<Step> {
  const { binder, runner, catalog } = planning
  const { first, second, view, passing } = phases
  // Without groups, the one argument of DISTINCT aggregates spreads the work. A window needs all groups.
  const isByArgument =
    passing === 'groups' && second.group_expressions.length === 0 && phases.arguments.length === 1
  const keys = windowsOf(second).length > 0 ? [] : isByArgument ? phases.arguments : phases.keys
  const cut =
    keys.length === 0
      ? ({ by: 'nothing' } as const)
      : hashCut(
          keys,
          bucketsFor(placement.parts, weightOfAll(placement.inputs), planning),
          planning,
          passing !== 'rows',
        )
  const what = `${passing === 'rows' ? 'values to aggregate' : 'partial groups'} of ${placement.what}`
  const parts = await runner.exchange(
    {
      ...placement,
      what,
      sql: await binder.print(first),
      columns: view.columns,
      inputs: inputsOf(first, placement),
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
  if (cut.by !== 'hash' || isFew(parts, planning)) return inOnePlace
  const keyed = byKey([{ view, relation: parts }], placement.parts, planning)
  const byBucket: Step = { ...inOnePlace, ...keyed, inputs: [...keyed.inputs, ...others] }
  if (!isByArgument) return byBucket
  catalog.relations.set(view.name, parts)
  return await unlessUnproven(
    async () => {
      const grouping = await Grouping.of(second, new Facts(second, planning).rows, planning)
      const again = {
        query: second,
        columns,
        grouping,
        placement: { ...byBucket, what: 'distinct values', isTogether: false },
      }
      return await merging(again, await proven(again, 'distinct groups', planning), planning)
    },
    () => inOnePlace,
  )
}

function inputsOf(query: Query, { inputs }: Placement): Placement['inputs'] {
  const names = new Set(tablesIn(query).map(each => each.table_name))
  return inputs.filter(({ name }) => names.has(name))
}

export function haveSameTypes(some: readonly Column[], others: readonly Column[]): boolean {
  return some.length === others.length && some.every(({ type }, index) => type === others[index]!.type)
}
