/**
 * Fuses sampling with partial aggregation, so that the sample is never written.
 *
 * Before:
 *   SELECT count(*) FROM (FROM t WHERE random() < 0.1)
 * After:
 *   each task: WITH sampled AS (its rows of t that are drawn) SELECT count(*) AS a0 FROM sampled
 *   merge:     SELECT sum(a0) FROM partial
 */
import { hasBareNull } from '../../planner/null-columns.ts'
import { outerQueryOf, planOuterQuery } from '../../planner/subqueries/outer-query.ts'
import type { PlannerContext } from '../../planner/planner-context.ts'
import type { Step } from '../../planner/steps/step.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { queriesIn, type Query, type Select } from '../../parser/tree.ts'
import { callsRandom } from './seeded-values.ts'

/** The sole derived table of an aggregate query, if it contains all random calls. */
export function randomInputOf(query: Query, { functions }: PlannerContext): { node: Query } | undefined {
  if (query.type !== 'SELECT_NODE' || !functions.isGrouped(query)) return undefined
  const { from_table: from, ...rest } = query
  const others = Object.values(rest)
  if (from.type !== 'SUBQUERY') return undefined
  // The aggregation gets neither seeded values nor the tables of a subquery.
  if (callsRandom(others) || queriesIn(others).length > 0) return undefined
  // It would be bound with INTEGER as the type of an untyped NULL.
  return hasBareNull(from.subquery.node) ? undefined : from.subquery
}

/** @param source Gives the rows of its FROM. @throws NotDistributable */
export async function groupedInPlace(query: Select, source: Step, planning: PlannerContext): Promise<Step> {
  const { from_table: from } = query
  if (from.type !== 'SUBQUERY') throw new NotDistributable('it reads no derived table')
  return await planOuterQuery(await outerQueryOf(query, from, planning), [source], planning)
}
