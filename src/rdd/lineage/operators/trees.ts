import { builtin, type Lineage, type LineageFn } from '../lineage.ts'
import { combined, steps, VALUES } from '../builders.ts'

/** Aggregations that merge partial results on the peers, in several levels, before the requester gets the rest. */

/**
 * Merges adjacent partitions level by level, until their number is close to the fan-in (Spark's rule). Order is
 * preserved, so `merge` need not be commutative.
 */
export function mergedAsTree(
  rows: Lineage,
  label: string,
  merge: LineageFn,
  partitions: number,
  depth: number,
): Lineage {
  const scale = Math.max(Math.ceil(partitions ** (1 / depth)), 2)
  let merged = rows
  let count = partitions
  while (count > scale + Math.ceil(count / scale)) {
    const groups = Math.floor(count / scale)
    merged = mergedInGroups(merged, label, merge, count, groups)
    count = groups
  }
  return merged
}

/** Merges down to a single row, for detached jobs, which have no requester to finish the merge. */
export function mergedToOne(
  rows: Lineage,
  label: string,
  merge: LineageFn,
  partitions: number,
  depth: number,
): Lineage {
  return mergedInGroups(mergedAsTree(rows, label, merge, partitions, depth), label, merge, partitions, 1)
}

/** One level of the tree: a shuffle that merges the rows of neighbouring partitions. */
function mergedInGroups(
  rows: Lineage,
  label: string,
  merge: LineageFn,
  partitions: number,
  groups: number,
): Lineage {
  const keyed = steps(rows, label, [
    { op: 'mapPartitions', fn: builtin('inGroups', [], [partitions, groups]) },
  ])
  const by = { kind: 'custom', partitions: groups, fn: builtin('identity') } as const
  return steps(combined(keyed, label, by, { kind: 'reduce', fn: merge }), label, [VALUES])
}
