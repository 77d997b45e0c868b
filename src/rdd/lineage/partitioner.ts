import { contentBytes } from './frozen-node.ts'
import type { Partitioning } from './lineage.ts'
import type { PartitionerSpec, PlanNode } from '../plan/plan.ts'

type Partitioned = Pick<PlanNode, 'partitions' | 'partitioner'>

/**
 * Do both send equal keys to the same partition? Then pairs partitioned by one need no shuffle for the other. Closures
 * are compared by what they captured.
 */
export function samePartitioner(left: PartitionerSpec | undefined, right: PartitionerSpec): boolean {
  if (left === undefined || left.kind !== right.kind || left.partitions !== right.partitions) return false
  return left.kind === 'hash' || Buffer.compare(contentBytes(left), contentBytes(right)) === 0
}

/**
 * The partitioner of the largest parent that has one, if it has no fewer partitions than any parent: then the
 * largest input needs no shuffle (Spark's Partitioner.defaultPartitioner).
 */
export function reusablePartitioner(parents: readonly Partitioned[]): PartitionerSpec | undefined {
  let best: PartitionerSpec | undefined
  for (const { partitioner } of parents) {
    if (partitioner !== undefined && partitioner.partitions > (best?.partitions ?? 0)) best = partitioner
  }
  return best !== undefined && best.partitions >= defaultPartitions(parents) ? best : undefined
}

/** As many as the largest parent has; at least one. */
export function defaultPartitions(parents: readonly Partitioned[]): number {
  return parents.reduce((most, { partitions }) => Math.max(most, partitions), 1)
}

export function wantedPartitions(wanted: Partitioning, parents: readonly Partitioned[]): number {
  return wanted.partitions ?? defaultPartitions(parents)
}
