import { resultPartitions } from '../../lineage/requester.ts'
import { narrowInputs } from '../../plan/graph/plan-graph.ts'
import type { NodeId, Plan } from '../../plan/plan.ts'

/** What a job computes of one node. */
export interface NodeWork {
  id: NodeId
  partitions: Set<number>
  /** The last nodes of the stages that compute it. */
  roots: Set<NodeId>
}

/**
 * The nodes that a job computes.
 * @param stored By fingerprint: the partitions that are cached. A shuffle that is listed has all its map outputs.
 */
export function pendingWork(plan: Plan, stored: ReadonlyMap<string, ReadonlySet<number>>): NodeWork[] {
  const wanted = new Map<NodeId, NodeWork>()
  const workOf = (id: NodeId): NodeWork =>
    wanted.getOrInsertComputed(id, () => ({ id, partitions: new Set(), roots: new Set() }))
  const addStage = (root: NodeId, partitions: Iterable<number>): void => {
    for (const partition of partitions) workOf(root).partitions.add(partition)
    workOf(root).roots.add(root)
  }
  const pending: NodeWork[] = []
  addStage(plan.nodes.length - 1, resultPartitions(plan))
  for (const [id, node] of [...plan.nodes.entries()].reverse()) {
    const work = wanted.get(id)
    const known = stored.get(node.fingerprint)
    if (work === undefined || (node.op === 'shuffle' && known !== undefined)) continue
    const partitions = new Set(work.partitions.values().filter(each => !(node.cached && known?.has(each))))
    if (partitions.size === 0) continue
    pending.push({ ...work, partitions })
    if (node.op === 'shuffle') addStage(node.parent, Array(plan.nodes[node.parent]!.partitions).keys())
    for (const input of [...partitions].flatMap(partition => narrowInputs(plan, id, partition))) {
      const { partitions: needed, roots } = workOf(input.node)
      needed.add(input.partition)
      for (const root of work.roots) roots.add(root)
    }
  }
  return pending
}
