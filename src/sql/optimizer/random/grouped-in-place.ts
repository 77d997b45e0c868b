import { folded, renamed, withUniqueNames } from '../../duckdb/sql-text.ts'
import { planAggregation } from '../../planner/aggregates/aggregation.ts'
import { planModifiers, resultModifiersOf } from '../../planner/result-modifiers.ts'
import { Grouping } from '../../planner/aggregates/grouping.ts'
import { hasBareNull } from '../../planner/null-columns.ts'
import type { PlannerContext } from '../../planner/planner-context.ts'
import type { Step } from '../../planner/steps/step.ts'
import { select, star, table } from '../../parser/nodes.ts'
import { queriesIn, type Query, type Select } from '../../parser/tree.ts'
import { callsRandom } from './seeded-values.ts'

/** Fuses sampling with partial aggregation, so that the sample is never materialized. */

/** The sole derived table of an aggregate query, if it contains all random calls. */
export function randomInputOf(query: Query, { functions }: PlannerContext): { node: Query } | undefined {
  if (query.type !== 'SELECT_NODE' || !functions.isGrouped(query)) return undefined
  const { from_table: from, ...rest } = query
  const others = Object.values(rest)
  const isPlain = !callsRandom(others) && queriesIn(others).length === 0
  return isPlain && from.type === 'SUBQUERY' && !hasBareNull(from.subquery.node) ? from.subquery : undefined
}

/** @param source Gives the rows of its FROM. @throws NotDistributable */
export async function groupedInPlace(query: Select, source: Step, planning: PlannerContext): Promise<Step> {
  const { binder, catalog } = planning
  const { from_table: from } = query
  const modifiers = await resultModifiersOf(query, binder)
  const given = await binder.describe(select([star()], from))
  const name = await catalog.declare(given)
  const body: Select = {
    ...query,
    select_list: [...query.select_list, ...modifiers.hidden],
    from_table: { ...table(name), alias: from.alias },
    modifiers: [],
  }
  const names = new Map(given.map(each => [folded(each.name), undefined]))
  const scope = { leaves: [{ alias: folded(from.alias), columns: names, isOpen: false }], merged: new Map() }
  const step = await planAggregation(
    {
      query: body,
      columns: withUniqueNames(await binder.describe(body)),
      grouping: await Grouping.of(body, scope, planning),
      placement: { ...source, isTogether: false },
      prelude: `WITH ${name} AS (FROM ${renamed(source.sql, given)})`,
    },
    planning,
  )
  return await planModifiers(step, modifiers, planning)
}
