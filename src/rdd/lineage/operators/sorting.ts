import { partitionCount } from '../arguments.ts'
import { decodeRows, encodeRows } from '../../../rows/index.ts'
import { compareValues } from '../../../rows/values/ordering.ts'
import { combined, deferred, keyed, steps, VALUES } from '../builders.ts'
import { builtin, type Lineage, type UserFunction } from '../lineage.ts'
import { operatorFn, partitionedBy, type Operand } from '../operand.ts'
import type { PartitionerSpec } from '../../plan/plan.ts'

/** Sorting: range partitioning, followed by a sort of each partition. */

export function sortBy(
  parent: Operand,
  keyFunc: UserFunction,
  ascending: boolean,
  numPartitions: number | undefined,
): Lineage {
  const label = 'sortBy'
  const pairs = steps(parent.lineage, label, [keyed(operatorFn(parent, keyFunc, label))])
  return steps(sortedRanges(pairs, label, ascending, numPartitions), label, [VALUES])
}

export function sortByKey(
  parent: Operand,
  ascending: boolean,
  numPartitions: number | undefined,
  keyFunc: UserFunction | undefined,
): Lineage {
  const label = 'sortByKey'
  if (keyFunc === undefined) return sortedRanges(parent.lineage, label, ascending, numPartitions)
  const byKey = { op: 'map', fn: builtin('keyByPairKey', [operatorFn(parent, keyFunc, label)]) } as const
  const pairs = steps(parent.lineage, label, [byKey])
  return steps(sortedRanges(pairs, label, ascending, numPartitions), label, [VALUES])
}

/** Range partitioning without the sort. */
export function partitionByRange(
  parent: Operand,
  numPartitions: number | undefined,
  ascending: boolean,
): Lineage {
  return ranges(parent.lineage, 'partitionByRange', ascending, numPartitions)
}

export function repartitionAndSortWithinPartitions(
  parent: Operand,
  numPartitions: number | undefined,
  partitionFunc: UserFunction | undefined,
  ascending: boolean,
  keyFunc: UserFunction | undefined,
): Lineage {
  const label = 'repartitionAndSortWithinPartitions'
  const by = partitionedBy(parent, label, numPartitions, partitionFunc)
  const key = builtin('pairKey')
  const sortKey = keyFunc === undefined ? key : builtin('compose', [key, operatorFn(parent, keyFunc, label)])
  const sort = { op: 'sort', by: sortKey, ascending } as const
  return steps(combined(parent.lineage, label, by, { kind: 'none' }), label, [sort], true)
}

function sortedRanges(
  pairs: Lineage,
  label: string,
  ascending: boolean,
  numPartitions: number | undefined,
): Lineage {
  const sort = { op: 'sort', by: builtin('pairKey'), ascending } as const
  return steps(ranges(pairs, label, ascending, numPartitions), label, [sort], true)
}

function ranges(
  pairs: Lineage,
  label: string,
  ascending: boolean,
  numPartitions: number | undefined,
): Lineage {
  const count = numPartitions === undefined ? {} : { partitions: partitionCount(label, numPartitions) }
  return combined(pairs, label, { kind: 'range', ascending, ...count }, { kind: 'none' })
}

/** Pairs whose key is in [lower, upper]. Prunes the partitions of a range-partitioned dataset. */
export function filterByRange({ lineage: parent }: Operand, lower: unknown, upper: unknown): Lineage {
  const label = 'filterByRange'
  const within = builtin('pairKeyWithin', [], [encodeRows([lower, upper])])
  const filter = { op: 'filter', fn: within } as const
  return deferred([parent], label, async probe => {
    const kept = rangesWithin(probe.partitioner(parent), lower, upper)
    if (kept === undefined) return steps(parent, label, [filter], true)
    const pruned: Lineage = { op: 'prune', label, marks: { cachedAs: new Set() }, parent, kept }
    return steps(pruned, label, [filter])
  })
}

/** The partitions that may hold keys in [lower, upper], or undefined if unknown. */
function rangesWithin(
  partitioner: PartitionerSpec | undefined,
  lower: unknown,
  upper: unknown,
): number[] | undefined {
  if (partitioner?.kind !== 'range' || partitioner.bounds.byteLength === 0) return undefined
  if (compareValues(lower, upper) > 0) return []
  const bounds = decodeRows(partitioner.bounds)
  // Range r has the keys above bound r − 1, up to bound r.
  const kept: number[] = []
  for (let range = 0; range < partitioner.partitions; range++) {
    const isAbove = range > bounds.length || (range > 0 && compareValues(bounds[range - 1], upper) >= 0)
    const isBelow = range < bounds.length && compareValues(bounds[range], lower) < 0
    if (!isAbove && !isBelow) kept.push(partitioner.ascending ? range : partitioner.partitions - 1 - range)
  }
  return kept.sort((a, b) => a - b)
}
