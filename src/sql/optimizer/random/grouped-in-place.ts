import { hasBareNull } from '../../planner/null-columns.ts'
import { outerQueryOf, planOuterQuery } from '../../planner/subqueries/outer-query.ts'
import type { PlannerContext } from '../../planner/planner-context.ts'
import type { Step } from '../../planner/steps/step.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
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
  const { from_table: from } = query
  if (from.type !== 'SUBQUERY') throw new NotDistributable('it reads no derived table')
  return await planOuterQuery(await outerQueryOf(query, from, planning), [source], planning)
}
