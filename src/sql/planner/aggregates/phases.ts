import type { Select } from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import type { PlannerContext } from '../planner-context.ts'
import { copyNumber, distinctSets, groupingOf } from './grouping-sets.ts'
import type { Grouping } from './grouping.ts'
import { PhaseBuilder, type Merging } from './phase-builder.ts'

/**
 * What the first phase, which runs in each task, gives to the second, which merges. `sets` and `distinct groups` split a
 * second phase over many partial results again.
 */
export type PartialMode = 'groups' | 'rows' | 'sets' | 'distinct groups'

export interface AggregationPhases {
  /** Its columns are the keys `__g0…` and `__s0…`, the arguments `__d0…` and the partial results `__a0…`. */
  first: Select
  /** Over these columns. It has no FROM yet. */
  second: Select
  /** The names of all keys, of the keys in every grouping set, and of the arguments. */
  keys: string[]
  commonKeys: string[]
  arguments: string[]
}

type Phases = Pick<AggregationPhases, 'first' | 'second'>
type Splitter = (builder: PhaseBuilder, planning: PlannerContext) => Phases | Promise<Phases>

const SPLITTERS: Record<PartialMode, Splitter> = {
  groups: byGroups,
  rows: byRows,
  sets: bySets,
  'distinct groups': byDistinctGroups,
}

/**
 * Splits an aggregate query into a partial and a final phase. A leftover reference to input rows makes the final phase
 * fail to bind. @throws NotDistributable
 */
export async function phasesOf(
  query: Select,
  grouping: Grouping,
  mode: PartialMode,
  planning: PlannerContext,
): Promise<AggregationPhases> {
  const builder = await PhaseBuilder.of(query, grouping, planning)
  const phases = await SPLITTERS[mode](builder, planning)
  const keys = builder.allKeys
  const commonKeys = mode === 'sets' ? keys : grouping.commonKeys.map(key => builder.keys.add(key))
  return { ...phases, keys, commonKeys, arguments: builder.values.names }
}

/**
 * Passes partial states. The arguments of DISTINCT aggregates become extra grouping keys.
 *
 *   SELECT k, max(x), count(DISTINCT u) FROM t GROUP BY k
 *
 *   first:  SELECT k AS g0, u AS d0, max(x) AS a0 FROM t GROUP BY 1, 2
 *   second: SELECT g0, max(a0), count(DISTINCT d0) FROM first GROUP BY g0
 */
function byGroups(builder: PhaseBuilder): Phases {
  const second = builder.second({ aggregate: call => builder.fromStatesOrValues(call) })
  return { first: builder.firstOfGroups(), second }
}

/**
 * Passes the unaggregated arguments, for aggregates that have no partial state.
 *
 *   SELECT k, median(x * y) FROM t GROUP BY k
 *
 *   first:  SELECT k AS g0, x * y AS d0 FROM t
 *   second: SELECT g0, median(d0) FROM first GROUP BY g0
 */
function byRows(builder: PhaseBuilder): Phases {
  const second = builder.second({ aggregate: call => builder.values.addOperands(call) })
  return { first: builder.firstOfRows(), second }
}

/**
 * Like `byGroups`, for each grouping set. The grouping id becomes a key, so the second phase has a plain GROUP BY.
 *
 *   SELECT k, max(x) FROM t GROUP BY ROLLUP (k)
 *
 *   first:  SELECT g0, grouping(g0) AS s0, max(v0) AS a0 FROM (SELECT k AS g0, x AS v0 FROM t) GROUP BY ROLLUP (g0)
 *   second: SELECT g0, max(a0) FROM first GROUP BY g0, s0
 */
async function bySets(builder: PhaseBuilder, { binder }: PlannerContext): Promise<Phases> {
  const { names } = builder.keys
  const { sets } = builder.grouping
  // `grouping()` needs a key to tell the sets apart.
  if (names.length === 0) throw new NotDistributable('its grouping sets have no keys')
  builder.setKeys.add(groupingOf(names))
  const copy = copyNumber(names, sets)
  if (copy !== undefined) builder.setKeys.add(await binder.expression(copy))
  const merging: Merging = {
    aggregate: call => builder.fromStatesOrValues(call),
    other: each =>
      each.type === 'GROUPING_FUNCTION' ? builder.fromSetKey(each, merging) : builder.fromFolds(each),
  }
  const second = builder.second(merging)
  return { first: builder.firstOfSets(distinctSets(sets).map(set => set.map(at => names[at]!))), second }
}

/**
 * Passes partial states of DISTINCT aggregates too. Each value of a group must be in one task already.
 *
 *   SELECT k, sum(DISTINCT u) FROM t GROUP BY k
 *
 *   first:  SELECT k AS g0, sum(DISTINCT u) AS a0 FROM t GROUP BY 1
 *   second: SELECT g0, sum(a0) FROM first GROUP BY g0
 */
function byDistinctGroups(builder: PhaseBuilder): Phases {
  const second = builder.second({
    aggregate: call => builder.fromStates(call),
    other: each => builder.fromFolds(each),
  })
  return { first: builder.firstOfGroups(), second }
}
