import type { Width } from './steps/traffic.ts'
import { sizeOf, type Extractor } from './extractor.ts'
import type { Facts } from './facts.ts'
import { HashKeys, type Family } from './keys/hash-keys.ts'
import { bytesOfKeys, type Layout, type Layouts } from './layouts.ts'
import { isLargeInput, largest, partsOfTables, type Planning } from './planning.ts'
import type { Occurrence, Origin } from './scope.ts'

/** The tables of a SELECT that can be cut alike, chosen by how much of the large ones that cuts. Nothing has run for it. */
export type Partitioning = {
  /** Those that it can cut. */
  cut: Occurrence[]
  /** Large ones that would go to every task. */
  uncut: Occurrence[]
} & (
  | { by: 'nothing' }
  | { by: 'full join'; family: Family }
  /** The family is empty where no table follows another. @param main The largest one that the SELECT is linear in. */
  | { by: 'hash'; family: Family; main: Occurrence }
  | { by: 'range'; driving: Occurrence; ranged: Layout; layoutOn: (width: Width) => Layout | undefined }
)

/** @param together It helps when rows are in one task that are equal in any one of these. */
export async function partitioningOf(
  facts: Facts,
  { extractor, layouts }: { extractor: Extractor; layouts: Layouts },
  together: readonly Origin[],
  planning: Planning,
): Promise<Partitioning> {
  const { occurrences, rows } = facts
  const parts = partsOfTables(occurrences, planning)
  const large = occurrences.filter(each => isLargeInput(each, parts, planning))
  const cutting = (cut: Occurrence[]): Pick<Partitioning, 'cut' | 'uncut'> => ({
    cut,
    uncut: large.filter(each => !cut.includes(each)),
  })
  const main = largest(rows.linear, sizeOf)
  const pair = largest((await HashKeys.of(rows.pairs, planning.binder)).pairs(), bytesOfKeys)
  if (pair !== undefined && (main === undefined || bytesOfKeys(pair) > sizeOf(main)))
    return { by: 'full join', family: pair, ...cutting(tablesOf(pair)) }
  if (main === undefined) return { by: 'nothing', ...cutting([]) }

  const family = bestFamily(main, rows.linear, large, await HashKeys.of(facts.links, planning.binder))
  const hashed = cutting(family.length > 0 ? tablesOf(family) : [main])
  const driving = hashed.cut[0]!
  const families = driving.columns.map(column => facts.followersOf({ occurrence: driving, column }))
  const cutBy = (names: readonly string[]): Occurrence[] =>
    occurrences.filter(({ name }) => names.includes(name))
  // Ranges need no shuffle. They are taken unless they leave most of what a hash could cut to every task, or one more large
  // table. One that a filter has yet to shrink does not count.
  const bytesMin = bytesOfKeys(hashed.cut.map(occurrence => ({ occurrence }))) / 2
  const isNoWorse = (names: readonly string[]): boolean => {
    const { uncut } = cutting(cutBy(names))
    return (
      hashed.uncut.some(each => !uncut.includes(each)) ||
      uncut.every(each => hashed.uncut.includes(each) || extractor.isWorthIt(each, parts))
    )
  }
  const forJoins = layouts.byRange(families, [], bytesMin, undefined, isNoWorse)
  // The rewrites have made do with what the joins alone would leave uncut.
  const { uncut } = forJoins === undefined ? hashed : cutting(cutBy(forJoins.cut))
  const layoutOn = (width?: Width): Layout | undefined =>
    layouts.byRange(families, together, bytesMin, width, names =>
      cutting(cutBy(names)).uncut.every(each => uncut.includes(each)),
    )
  const ranged = together.length === 0 ? forJoins : layoutOn()
  if (ranged === undefined) return { by: 'hash', family, main, ...hashed }
  return { by: 'range', driving, ranged, layoutOn, ...cutting(cutBy(ranged.cut)) }
}

/** That of the largest linear table, unless that of another one cuts more of the large tables. */
function bestFamily(
  main: Occurrence,
  linear: readonly Occurrence[],
  large: readonly Occurrence[],
  keys: HashKeys,
): Family {
  const largeBytes = (tables: readonly Occurrence[]): number =>
    large.reduce((sum, each) => sum + (tables.includes(each) ? sizeOf(each) : 0), 0)
  // A small table of tenants must not have large tables hashed by the tenant alone.
  const outranks = (follower: Occurrence, family: Family): boolean =>
    large.includes(follower) || largest(tablesOf(family).slice(1), sizeOf) === follower
  const bestOf = (driving: Occurrence): Family =>
    keys
      .familiesOf(driving, outranks)
      .toSorted(
        (a, b) => largeBytes(tablesOf(b)) - largeBytes(tablesOf(a)) || bytesOfKeys(b) - bytesOfKeys(a),
      )[0] ?? []
  const own = bestOf(main)
  const ownBytes = largeBytes([main, ...tablesOf(own)])
  if (ownBytes === largeBytes(large)) return own
  const other = largest(linear.filter(each => each !== main).map(bestOf), each => largeBytes(tablesOf(each)))
  return other !== undefined && largeBytes(tablesOf(other)) > ownBytes ? other : own
}

function tablesOf(family: Family): Occurrence[] {
  return family.map(({ occurrence }) => occurrence)
}
