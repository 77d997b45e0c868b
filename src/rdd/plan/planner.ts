import { greatestResources, hasLabels, type Resources } from '../../base/resources.ts'
import { JOBS } from '../config.ts'
import { checkPartitions } from './graph/partition-limit.ts'
import { narrowInputs } from './graph/plan-graph.ts'
import type { NodeId, Plan, PlanNode } from './plan.ts'
import type { Stage } from './task.ts'

type Needs = Pick<Stage, 'reads' | 'resources'>

/**
 * Cuts a plan into stages at its shuffles, for the leader's scheduler, the local runner and `explain`. It is pure and
 * deterministic, so a new leader numbers stages and tasks as its predecessor did. A shuffle that several stages read is
 * written once, and one that no requested partition reads is not written at all.
 */
export function planStages(plan: Plan): Stage[] {
  for (const node of plan.nodes) checkPartitions(node, JOBS.explainedPartitionsMax)
  const last = plan.nodes.length - 1
  const result = plan.nodes[last]!
  const partitions = plan.only ?? all(result.partitions)
  // From the result back: a shuffle is needed when a needed stage reads it. Ids of parents are smaller, so going down
  // meets every reader of a shuffle before the shuffle itself.
  const resultNeeds = needsOf(plan, last, partitions)
  const needed = new Map<NodeId, Needs>()
  const wanted = new Set(resultNeeds.reads)
  for (let id = last; id >= 0; id--) {
    const node = plan.nodes[id]!
    if (node.op !== 'shuffle' || !wanted.has(id)) continue
    const needs = needsOf(plan, node.parent, all(plan.nodes[node.parent]!.partitions))
    needed.set(id, needs)
    for (const read of needs.reads) wanted.add(read)
  }
  // Ascending ids: every stage comes after those it reads.
  const stages: Stage[] = []
  const stageOf = new Map<NodeId, number>()
  const parentsOf = (reads: readonly NodeId[]): number[] => reads.map(read => stageOf.get(read)!)
  for (const [node, needs] of [...needed].sort(([a], [b]) => a - b)) {
    const root = (plan.nodes[node] as PlanNode & { op: 'shuffle' }).parent
    const id = stages.length
    const everyPartition = all(plan.nodes[root]!.partitions)
    stageOf.set(node, id)
    stages.push({
      id,
      root,
      sink: { kind: 'shuffle', node },
      partitions: everyPartition,
      parents: parentsOf(needs.reads),
      ...needs,
    })
  }
  stages.push({
    id: stages.length,
    root: last,
    sink: { kind: 'result' },
    partitions: [...partitions],
    parents: parentsOf(resultNeeds.reads),
    ...resultNeeds,
  })
  return stages
}

/** The shuffle nodes (ascending) and resources that tasks for these partitions of `root` need, through narrow nodes only. */
function needsOf(plan: Plan, root: NodeId, partitions: readonly number[]): Needs {
  const reads: NodeId[] = []
  let resources: Resources = {}
  const wanted = new Map<NodeId, Set<number>>([[root, new Set(partitions)]])
  const want = (id: NodeId, partition: number): void => {
    const known = wanted.get(id)
    if (known === undefined) wanted.set(id, new Set([partition]))
    else known.add(partition)
  }
  for (let id = root; id >= 0; id--) {
    const some = wanted.get(id)
    if (some === undefined || some.size === 0) continue
    const node = plan.nodes[id]!
    if (node.op === 'shuffle') reads.push(id)
    if (node.op === 'steps' && node.resources !== undefined)
      resources = greatestResources(resources, node.resources)
    for (const partition of some) {
      for (const input of narrowInputs(plan, id, partition)) want(input.node, input.partition)
    }
  }
  return { reads: reads.reverse(), ...(hasLabels(resources) && { resources }) }
}

function all(partitions: number): number[] {
  return Array.from({ length: partitions }, (_, partition) => partition)
}
