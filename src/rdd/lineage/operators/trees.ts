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
    const grouped = builtin('inGroups', [], [count, groups])
    const keyed = steps(merged, label, [{ op: 'mapPartitions', fn: grouped }])
    const by = { kind: 'custom', partitions: groups, fn: builtin('identity') } as const
    merged = steps(combined(keyed, label, by, { kind: 'reduce', fn: merge }), label, [VALUES])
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
  const merged = mergedAsTree(rows, label, merge, partitions, depth)
  const one = builtin('inGroups', [], [partitions, 1])
  const keyed = steps(merged, label, [{ op: 'mapPartitions', fn: one }])
  const by = { kind: 'custom', partitions: 1, fn: builtin('identity') } as const
  return steps(combined(keyed, label, by, { kind: 'reduce', fn: merge }), label, [VALUES])
}
