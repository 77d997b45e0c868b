import type { SourceRange } from '../../shared/drop-ledger.ts'
import { narrowInputs } from '../graph/plan-graph.ts'
import type { NodeId, Plan, PlanNode } from '../plan.ts'
import { piecesOf } from './text-splits.ts'

/** The sources of a plan that may drop malformed records or skip corrupt files. */

export type FileSourceNode = Extract<PlanNode, { op: 'textFile' | 'files' }>

export function isTolerant(node: PlanNode): node is FileSourceNode {
  return (node.op === 'textFile' || node.op === 'files') && node.tolerance !== undefined
}

/** For each partition of the source, the file ranges that it reads. */
export function sourceRanges(node: FileSourceNode): SourceRange[][] {
  if (node.op === 'files')
    return node.parts.map(ranges =>
      ranges.map(({ file, start }) => ({ path: node.files[file]!.path, beginsFile: start === 0 })),
    )
  return node.splits.map(piecesOf).map(splits =>
    // Plain lines cannot be corrupt.
    node.json === undefined && splits.every(({ packed }) => packed === undefined)
      ? []
      : splits.map(({ path = node.path, block, start }) => ({
          path,
          beginsFile: block === 0 && start === 0,
        })),
  )
}

/** A plan that reads some partitions of one source, only for their reports. It runs no function of the user. */
export function scanPlan(plan: Plan, source: FileSourceNode, only: number[], maxErrors?: number): Plan {
  const { broadcasts: _b, values: _v, accumulators: _a, taskTimeoutMs: _t, closures, ...rest } = plan
  const { level: _level, ...node } = source
  const { maxErrors: _limit, ...unlimited } = source.tolerance ?? {}
  const tolerance = { ...unlimited, ...(maxErrors !== undefined && { maxErrors }) }
  // A copy: the snapshots of persisted RDDs are tied to the plan's own array, and a scan computes none of them.
  return {
    ...rest,
    closures: [...closures],
    nodes: [{ ...node, cached: false, tolerance }],
    action: { kind: 'count' },
    only,
  }
}

/** The partitions of each node that a job needs through a cache or a shuffle: it may not compute these itself. */
export function reusablePartitions(plan: Plan): Map<NodeId, Set<number>> {
  const all = (id: NodeId): number[] => Array.from({ length: plan.nodes[id]!.partitions }, (_, at) => at)
  const last = plan.nodes.length - 1
  const needed = new Map([[last, new Set(plan.only ?? all(last))]])
  const reusable = new Map<NodeId, Set<number>>()
  for (let id = last; id >= 0; id--) {
    const node = plan.nodes[id]!
    const partitions = needed.get(id)
    if (partitions === undefined) continue
    if (node.cached) reusable.set(id, partitions)
    if (node.op === 'shuffle')
      for (const sets of [needed, reusable]) sets.set(node.parent, new Set(all(node.parent)))
    for (const partition of partitions) {
      const targets = reusable.get(id)?.has(partition) === true ? [needed, reusable] : [needed]
      for (const input of narrowInputs(plan, id, partition))
        for (const sets of targets)
          sets.set(input.node, (sets.get(input.node) ?? new Set<number>()).add(input.partition))
    }
  }
  return reusable
}
