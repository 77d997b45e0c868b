import { ofPart, type InputSource } from '../fragment.ts'
import type { PartitionOf } from '../plan-graph.ts'
import type { Plan } from '../plan.ts'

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

/** @returns a test of whether a partition is among the `sharedBuckets` of any fragment of the plan */
export function sharedBucketTest({ nodes }: Plan): (partition: PartitionOf) => boolean {
  const inputs = nodes
    .filter(node => node.op === 'fragment')
    .flatMap(({ fragment, parents, partitions }) =>
      fragment.inputs.flatMap(({ source }) =>
        source.kind === 'exchange'
          ? { parent: parents[source.parent], buckets: sharedBuckets(source, partitions) }
          : [],
      ),
    )
  return ({ node, partition }) =>
    inputs.some(({ parent, buckets }) => parent === node && buckets.has(partition))
}
