import { partitionCount } from '../arguments.ts'
import { combined, origin, steps, VALUES, zipped } from '../builders.ts'
import { builtin, type Lineage, type UserFunction } from '../lineage.ts'
import { operatorFn, partitionedBy, type Operand } from '../operand.ts'

/** Operators that combine or redistribute partitions. */

export function union(parents: readonly Operand[]): Lineage {
  return { op: 'union', ...origin('union'), parents: parents.map(({ lineage }) => lineage) }
}

export function cartesian(left: Operand, right: Operand): Lineage {
  return { op: 'cartesian', ...origin('cartesian'), parents: [left.lineage, right.lineage] }
}

export function zip(left: Operand, right: Operand): Lineage {
  return zipped([left.lineage, right.lineage], 'zip', builtin('zip'))
}

export function zipPartitions(parents: readonly [Operand, ...Operand[]], fn: UserFunction): Lineage {
  const label = 'zipPartitions'
  const each = builtin('spread', [operatorFn(parents[0], fn, label)])
  return zipped(
    parents.map(({ lineage }) => lineage),
    label,
    each,
  )
}

export function coalesce(parent: Operand, numPartitions: number, shuffle: boolean): Lineage {
  if (shuffle) return repartition(parent, numPartitions)
  const partitions = partitionCount('coalesce', numPartitions)
  return { op: 'coalesce', ...origin('coalesce', partitions), parent: parent.lineage, partitions }
}

export function repartition(parent: Operand, numPartitions: number): Lineage {
  const label = 'repartition'
  const partitions = partitionCount(label, numPartitions)
  const dealt = builtin('dealOut', [], [partitions])
  const targets = steps(parent.lineage, label, [{ op: 'mapPartitions', fn: dealt }])
  const by = { kind: 'custom', partitions, fn: builtin('identity') } as const
  return steps(combined(targets, label, by, { kind: 'none' }), label, [VALUES])
}

export function partitionBy(
  parent: Operand,
  numPartitions: number,
  partitionFunc: UserFunction | undefined,
): Lineage {
  const label = 'partitionBy'
  const by = partitionedBy(parent, label, numPartitions, partitionFunc)
  return combined(parent.lineage, label, by, { kind: 'none' })
}
