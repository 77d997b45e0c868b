import type { Parallelism } from './steps/traffic.ts'
import { bytesRead, type ScanPlanner } from './scan-planner.ts'
import type { QueryAnalysis } from './query-analysis.ts'
import { HashKeys, type CoPartitionGroup } from './keys/hash-keys.ts'
import { bytesOfKeys, type Layouts, type RangeLayout } from './layouts.ts'
import {
  isLargeInput,
  isWorthShuffle,
  largest,
  partsOfTables,
  type PlannerContext,
} from './planner-context.ts'
import type { TableOccurrence, ColumnOrigin } from './scope.ts'

/**
 * Chooses which tables of a SELECT are divided among tasks, and by which key. The others are broadcast.
 *
 *   FROM events e JOIN users u ON u.id = e.user_id JOIN countries c ON c.code = u.country
 *
 *   e is partitioned by user_id, u by id, and the small c is broadcast
 *
 * A SELECT is linear in a table if its results over any parts of that table add up to the whole result. Such a table
 * drives the partitioning, and those that are joined on its key may follow it.
 */

/** The tables of a SELECT to co-partition, chosen to cover the most bytes of its large tables. Nothing has run yet. */
export type Partitioning = {
  /** The tables that can be partitioned. */
  partitioned: TableOccurrence[]
  /** The large tables that would have to be broadcast. */
  broadcast: TableOccurrence[]
} & (
  | { by: 'nothing' }
  | { by: 'full join'; joinGroup: CoPartitionGroup }
  /** The group is empty if no table follows another. `main` is the largest table in which the SELECT is linear. */
  | { by: 'hash'; joinGroup: CoPartitionGroup; main: TableOccurrence }
  | {
      by: 'range'
      driving: TableOccurrence
      ranged: RangeLayout
      layoutOn: (parallelism: Parallelism) => RangeLayout | undefined
    }
)

/** @param together Columns by any of which rows should preferably be co-located. */
export async function partitioningOf(
  analysis: QueryAnalysis,
  { scanPlanner, layouts }: { scanPlanner: ScanPlanner; layouts: Layouts },
  together: readonly ColumnOrigin[],
  planning: PlannerContext,
): Promise<Partitioning> {
  const { occurrences, rows } = analysis
  const parts = partsOfTables(occurrences, planning)
  const large = largeTablesOf(occurrences, planning)
  const partitioning = (partitioned: TableOccurrence[]): Pick<Partitioning, 'partitioned' | 'broadcast'> => ({
    partitioned,
    broadcast: large.filter(each => !partitioned.includes(each)),
  })
  const main = largest(rows.linear, bytesRead)
  // A FULL join is linear in neither side, but both sides can be hashed by its keys together.
  const pair = largest((await HashKeys.of(rows.pairs, planning.binder)).pairs(), bytesOfKeys)
  if (pair !== undefined && (main === undefined || bytesOfKeys(pair) > bytesRead(main)))
    return { by: 'full join', joinGroup: pair, ...partitioning(tablesOf(pair)) }
  if (main === undefined) return { by: 'nothing', ...partitioning([]) }

  const joinGroup = bestGroup(main, rows.linear, large, await HashKeys.of(analysis.links, planning.binder))
  const hashed = partitioning(joinGroup.length > 0 ? tablesOf(joinGroup) : [main])
  const driving = hashed.partitioned[0]!
  const keyGroups = driving.columns.map(column => analysis.followersOf({ occurrence: driving, column }))
  const tablesNamed = (names: readonly string[]): TableOccurrence[] =>
    occurrences.filter(({ name }) => names.includes(name))
  // Ranges need no shuffle, so they win unless they broadcast most of what hashing would partition, or one more large
  // table. A table that is filtered in a step of its own before its broadcast does not count.
  const bytesMin = bytesOfKeys(hashed.partitioned.map(occurrence => ({ occurrence }))) / 2
  const isNoWorse = (names: readonly string[]): boolean => {
    const { broadcast } = partitioning(tablesNamed(names))
    return (
      hashed.broadcast.some(each => !broadcast.includes(each)) ||
      broadcast.every(each => hashed.broadcast.includes(each) || scanPlanner.isWorthPrescan(each, parts))
    )
  }
  const forJoins = layouts.byRange(keyGroups, [], bytesMin, undefined, isNoWorse)
  // The optimizer assumed the partitioning for the joins alone, so no further table may be broadcast.
  const { broadcast } = forJoins === undefined ? hashed : partitioning(tablesNamed(forJoins.partitioned))
  const layoutOn = (parallelism?: Parallelism): RangeLayout | undefined =>
    layouts.byRange(keyGroups, together, bytesMin, parallelism, names =>
      partitioning(tablesNamed(names)).broadcast.every(each => broadcast.includes(each)),
    )
  const ranged = together.length === 0 ? forJoins : layoutOn()
  if (ranged === undefined) return { by: 'hash', joinGroup, main, ...hashed }
  return { by: 'range', driving, ranged, layoutOn, ...partitioning(tablesNamed(ranged.partitioned)) }
}

/** The tables that no task should read whole. The more tasks would repeat that work, the smaller they may be. */
export function largeTablesOf(
  occurrences: readonly TableOccurrence[],
  planning: PlannerContext,
): TableOccurrence[] {
  const parts = partsOfTables(occurrences, planning)
  const isLarge = (table: TableOccurrence): boolean => isLargeInput(table, parts, planning)
  const main = largest(occurrences, bytesRead)
  if (main === undefined || !isLarge(main)) return occurrences.filter(isLarge)
  return occurrences.filter(each => isLarge(each) || isWorthShuffle(main, [each], parts, planning))
}

/** The group of the largest linear table, unless another group partitions more bytes of the large tables. */
function bestGroup(
  main: TableOccurrence,
  linear: readonly TableOccurrence[],
  large: readonly TableOccurrence[],
  keys: HashKeys,
): CoPartitionGroup {
  const largeBytes = (tables: readonly TableOccurrence[]): number =>
    large.reduce((sum, each) => sum + (tables.includes(each) ? bytesRead(each) : 0), 0)
  // A small tenants table must not cause large tables to be hashed by the tenant alone.
  const outranks = (follower: TableOccurrence, joinGroup: CoPartitionGroup): boolean =>
    large.includes(follower) || largest(tablesOf(joinGroup).slice(1), bytesRead) === follower
  const bestOf = (driving: TableOccurrence): CoPartitionGroup =>
    keys
      .groupsOf(driving, outranks)
      .toSorted(
        (a, b) => largeBytes(tablesOf(b)) - largeBytes(tablesOf(a)) || bytesOfKeys(b) - bytesOfKeys(a),
      )[0] ?? []
  const ofMain = bestOf(main)
  const mainBytes = largeBytes([main, ...tablesOf(ofMain)])
  if (mainBytes === largeBytes(large)) return ofMain
  const other = largest(linear.filter(each => each !== main).map(bestOf), each => largeBytes(tablesOf(each)))
  return other !== undefined && largeBytes(tablesOf(other)) > mainBytes ? other : ofMain
}

function tablesOf(joinGroup: CoPartitionGroup): TableOccurrence[] {
  return joinGroup.map(({ occurrence }) => occurrence)
}
