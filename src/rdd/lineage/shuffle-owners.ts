import { parentIds } from '../plan/graph/plan-graph.ts'
import type { NodeId, Plan } from '../plan/plan.ts'
import { ownersByFingerprint } from './assemble-plan.ts'

/** For each shuffle node, objects that are reachable for as long as the program can read it again. */
export function shuffleOwners(plan: Plan): Map<NodeId, object[]> {
  const found = new Map<NodeId, object[]>()
  if (!plan.nodes.some(({ op }) => op === 'shuffle')) return found
  const owners = ownersByFingerprint(plan)
  for (const [id, node] of plan.nodes.entries()) {
    // The shuffles below a cogroup are no RDDs of their own.
    const owned = node.op === 'cogroup' ? parentIds(node) : [id]
    for (const shuffle of owned.filter(each => plan.nodes[each]?.op === 'shuffle'))
      found.getOrInsertComputed(shuffle, () => []).push(...(owners.get(node.fingerprint) ?? []))
  }
  return found
}
