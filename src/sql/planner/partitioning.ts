import type { Parallelism } from './steps/traffic.ts'
import { sizeOf, type ScanPlanner } from './extractor.ts'
import type { QueryAnalysis } from './facts.ts'
import { HashKeys, type CoPartitionGroup } from './keys/hash-keys.ts'
import { bytesOfKeys, type Layout, type Layouts } from './layouts.ts'
import { isLargeInput, largest, partsOfTables, type PlannerContext } from './planning.ts'
import type { TableOccurrence, ColumnOrigin } from './scope.ts'

/** The tables of a SELECT that can be cut alike, chosen by how much of the large ones that cuts. Nothing has run for it. */
export type Partitioning = {
  /** Those that it can cut. */
  partitioned: TableOccurrence[]
  /** Large ones that would go to every task. */
  broadcast: TableOccurrence[]
} & (
  | { by: 'nothing' }
  | { by: 'full join'; joinGroup: CoPartitionGroup }
  /** The family is empty where no table follows another. @param main The largest one that the SELECT is linear in. */
  | { by: 'hash'; joinGroup: CoPartitionGroup; main: TableOccurrence }
  | {
      by: 'range'
      driving: TableOccurrence
      ranged: Layout
      layoutOn: (parallelism: Parallelism) => Layout | undefined
    }
)

/** @param together It helps when rows are in one task that are equal in any one of these. */
export async function partitioningOf(
  analysis: QueryAnalysis,
  { scanPlanner, layouts }: { scanPlanner: ScanPlanner; layouts: Layouts },
  together: readonly ColumnOrigin[],
  planning: PlannerContext,
): Promise<Partitioning> {
  const { occurrences, rows } = analysis
  const parts = partsOfTables(occurrences, planning)
  const large = occurrences.filter(each => isLargeInput(each, parts, planning))
  const partitioning = (partitioned: TableOccurrence[]): Pick<Partitioning, 'partitioned' | 'broadcast'> => ({
    partitioned,
    broadcast: large.filter(each => !partitioned.includes(each)),
  })
  const main = largest(rows.linear, sizeOf)
  const pair = largest((await HashKeys.of(rows.pairs, planning.binder)).pairs(), bytesOfKeys)
  if (pair !== undefined && (main === undefined || bytesOfKeys(pair) > sizeOf(main)))
    return { by: 'full join', joinGroup: pair, ...partitioning(tablesOf(pair)) }
  if (main === undefined) return { by: 'nothing', ...partitioning([]) }

  const joinGroup = bestGroup(main, rows.linear, large, await HashKeys.of(analysis.links, planning.binder))
  const hashed = partitioning(joinGroup.length > 0 ? tablesOf(joinGroup) : [main])
  const driving = hashed.partitioned[0]!
  const keyGroups = driving.columns.map(column => analysis.followersOf({ occurrence: driving, column }))
  const tablesNamed = (names: readonly string[]): TableOccurrence[] =>
    occurrences.filter(({ name }) => names.includes(name))
  // Ranges need no shuffle. They are taken unless they leave most of what a hash could cut to every task, or one more large
  // table. One that a filter has yet to shrink does not count.
  const bytesMin = bytesOfKeys(hashed.partitioned.map(occurrence => ({ occurrence }))) / 2
  const isNoWorse = (names: readonly string[]): boolean => {
    const { broadcast } = partitioning(tablesNamed(names))
    return (
      hashed.broadcast.some(each => !broadcast.includes(each)) ||
      broadcast.every(each => hashed.broadcast.includes(each) || scanPlanner.isWorthPrescan(each, parts))
    )
  }
  const forJoins = layouts.byRange(keyGroups, [], bytesMin, undefined, isNoWorse)
  // The rewrites have made do with what the joins alone would leave uncut.
  const { broadcast } = forJoins === undefined ? hashed : partitioning(tablesNamed(forJoins.partitioned))
  const layoutOn = (parallelism?: Parallelism): Layout | undefined =>
    layouts.byRange(keyGroups, together, bytesMin, parallelism, names =>
      partitioning(tablesNamed(names)).broadcast.every(each => broadcast.includes(each)),
    )
  const ranged = together.length === 0 ? forJoins : layoutOn()
  if (ranged === undefined) return { by: 'hash', joinGroup, main, ...hashed }
  return { by: 'range', driving, ranged, layoutOn, ...partitioning(tablesNamed(ranged.partitioned)) }
}

/** That of the largest linear table, unless that of another one cuts more of the large tables. */
function bestGroup(
  main: TableOccurrence,
  linear: readonly TableOccurrence[],
  large: readonly TableOccurrence[],
  keys: HashKeys,
): CoPartitionGroup {
  const largeBytes = (tables: readonly TableOccurrence[]): number =>
    large.reduce((sum, each) => sum + (tables.includes(each) ? sizeOf(each) : 0), 0)
  // A small table of tenants must not have large tables hashed by the tenant alone.
  const outranks = (follower: TableOccurrence, joinGroup: CoPartitionGroup): boolean =>
    large.includes(follower) || largest(tablesOf(joinGroup).slice(1), sizeOf) === follower
  const bestOf = (driving: TableOccurrence): CoPartitionGroup =>
    keys
      .groupsOf(driving, outranks)
      .toSorted(
        (a, b) => largeBytes(tablesOf(b)) - largeBytes(tablesOf(a)) || bytesOfKeys(b) - bytesOfKeys(a),
      )[0] ?? []
  const own = bestOf(main)
  const ownBytes = largeBytes([main, ...tablesOf(own)])
  if (ownBytes === largeBytes(large)) return own
  const other = largest(linear.filter(each => each !== main).map(bestOf), each => largeBytes(tablesOf(each)))
  return other !== undefined && largeBytes(tablesOf(other)) > ownBytes ? other : own
}

function tablesOf(joinGroup: CoPartitionGroup): TableOccurrence[] {
  return joinGroup.map(({ occurrence }) => occurrence)
}
