import { ofPart } from '../fragment.ts'
import type { ClosureRef, NodeId, Plan, PlanNode } from '../plan.ts'

export function parentIds(node: PlanNode): readonly NodeId[] {
  if ('parents' in node) return node.parents
  return 'parent' in node ? [node.parent] : []
}

/** One partition of a node. */
export interface PartitionOf {
  node: NodeId
  partition: number
}

/** The partitions of its parents that a partition of a narrow node is computed from, in order; none for other nodes. */
export function narrowInputs(plan: Plan, id: NodeId, partition: number): PartitionOf[] {
  const node = plan.nodes[id]!
  switch (node.op) {
    case 'parallelize':
    case 'range':
    case 'textFile':
    case 'files':
    case 'kept':
    case 'omitted':
    case 'shuffle':
      return []
    case 'steps':
      return [{ node: node.parent, partition }]
    case 'union':
      return unionInput(plan, node.parents, partition)
    case 'prune': {
      const kept = node.kept[partition]
      return kept === undefined ? [] : [{ node: node.parent, partition: kept }]
    }
    case 'cogroup':
    case 'zip':
      return node.parents.map(parent => ({ node: parent, partition }))
    case 'fragment':
      return node.fragment.inputs.flatMap(({ source }) =>
        source.kind === 'exchange'
          ? ofPart(source.buckets, partition).map(bucket => ({
              node: node.parents[source.parent]!,
              partition: bucket,
            }))
          : [],
      )
    case 'coalesce': {
      const inputs = plan.nodes[node.parent]!.partitions
      const cut = (i: number): number => Math.floor((i * inputs) / node.partitions)
      const first = cut(partition)
      return Array.from({ length: cut(partition + 1) - first }, (_, i) => ({
        node: node.parent,
        partition: first + i,
      }))
    }
    case 'cartesian': {
      const [left, right] = node.parents as [NodeId, NodeId]
      const columns = plan.nodes[right]!.partitions
      return [
        { node: left, partition: Math.floor(partition / columns) },
        { node: right, partition: partition % columns },
      ]
    }
  }
}

/**
 * A partition and those that it is computed from, back to the nearest shuffles, in the order in which a task first reads
 * them. Each comes once: in a loop that reads its state twice, the paths to a partition double with each iteration.
 * @param isLast Whether to leave out the inputs of a partition.
 */
export function* narrowAncestry(
  plan: Plan,
  root: PartitionOf,
  isLast: (each: PartitionOf) => boolean = () => false,
): Generator<PartitionOf, undefined> {
  const seen = new Set<number>()
  const stack = [root]
  for (let each = stack.pop(); each !== undefined; each = stack.pop()) {
    const key = each.partition * plan.nodes.length + each.node
    if (seen.has(key)) continue
    seen.add(key)
    yield each
    if (isLast(each)) continue
    for (const input of narrowInputs(plan, each.node, each.partition).reverse()) stack.push(input)
  }
}

/** Maps a partition of a union to its parent's partition. */
function unionInput(plan: Plan, parents: readonly NodeId[], partition: number): PartitionOf[] {
  let rest = partition
  for (const parent of parents) {
    const { partitions } = plan.nodes[parent]!
    if (rest < partitions) return [{ node: parent, partition: rest }]
    rest -= partitions
  }
  return []
}

/** All closure references in plain data, in traversal order. */
export function closureRefs(value: unknown): ClosureRef[] {
  // One list for all: a plan over many files has hundreds of thousands of values.
  const refs: ClosureRef[] = []
  const visit = (part: unknown): void => {
    if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return
    if (isClosureRef(part)) refs.push(part)
    else for (const each of Object.values(part)) visit(each)
  }
  visit(value)
  return refs
}

export function isClosureRef(value: object): value is ClosureRef {
  return 'kind' in value && value.kind === 'closure' && 'id' in value
}
