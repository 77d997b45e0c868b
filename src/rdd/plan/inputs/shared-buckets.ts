import { ofPart, type InputSource } from '../fragment.ts'
import type { PartitionOf } from '../graph/plan-graph.ts'
import type { NodeId, Plan } from '../plan.ts'

type ExchangeSource = Extract<InputSource, { kind: 'exchange' }>

/** All tasks of a stage ask about the same source. */
const known = new WeakMap<ExchangeSource, ReadonlySet<number>>()

/**
 * The buckets of an exchange that several of a fragment's tasks read alike: all those of a broadcast, the one with
 * unpartitioned rows, and those that are joined with a split bucket.
 */
export function sharedBuckets(source: ExchangeSource, tasks: number): ReadonlySet<number> {
  return known.get(source) ?? findShared(source, tasks)
}

function findShared(source: ExchangeSource, tasks: number): ReadonlySet<number> {
  const reads = new Set<string>()
  const shared = new Set<number>()
  for (let task = 0; task < tasks; task++) {
    const maps = source.maps && ofPart(source.maps, task)
    for (const bucket of ofPart(source.buckets, task)) {
      const read = `${bucket} ${maps?.start} ${maps?.end}`
      if (reads.has(read)) shared.add(bucket)
      reads.add(read)
    }
  }
  known.set(source, shared)
  return shared
}

/** How fragments read a bucket. Only `some maps` leaves out a part of it. */
export type BucketUse = 'own' | 'shared' | 'some maps'

/** @returns a function that tells how the plan's fragments read a partition. Any other reader counts as `own`. */
export function bucketUses(plan: Plan): (partition: PartitionOf) => BucketUse {
  const inputs = plan.nodes
    .filter(node => node.op === 'fragment')
    .flatMap(({ fragment, parents, partitions }) =>
      fragment.inputs.flatMap(({ source }) =>
        source.kind === 'exchange'
          ? { parent: parents[source.parent], source, shared: sharedBuckets(source, partitions) }
          : [],
      ),
    )
  return ({ node, partition }) => {
    const readers = inputs.filter(({ parent }) => parent === node)
    if (hasBucketPerMap(plan, node) || readers.some(({ source }) => source.maps !== undefined))
      return 'some maps'
    return readers.some(({ shared }) => shared.has(partition)) ? 'shared' : 'own'
  }
}

/** Whether the node is an exchange of which each task has written only the bucket with its own number. */
export function hasBucketPerMap({ nodes }: Plan, node: NodeId): boolean {
  const shuffle = nodes[node]
  const writer = shuffle?.op === 'shuffle' ? nodes[shuffle.parent] : undefined
  const output = writer?.op === 'fragment' ? writer.fragment.output : undefined
  return output?.kind === 'exchange' && output.cut.by === 'part'
}
