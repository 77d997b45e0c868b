import { checkLostClass } from '../../../closure/index.ts'
import { closureRefs, parentIds } from './plan-graph.ts'
import type { ClosureRef, NodeId, Plan } from '../plan.ts'

/**
 * Checks the first functions that get the rows of a node, which has stored instances of these classes as plain objects.
 * Later functions may get new instances.
 * @throws CLOSURE_REFUSED if one of them needs the class
 */
export function checkLostClasses(plan: Plan, stored: NodeId, types: readonly Function[]): void {
  if (types.length === 0) return
  const node = plan.nodes[stored]!
  const combine = node.op === 'shuffle' ? node.combine : undefined
  const merge = combine?.kind === 'aggregate' ? combine.mergeCombiners : combine
  for (const { id } of [...closureRefs(merge), ...firstReaders(plan, stored)])
    for (const type of types) checkLostClass(type, plan.closures[id]!)
}

function firstReaders({ nodes, action }: Plan, stored: NodeId): ClosureRef[] {
  const readers: ClosureRef[] = []
  const unchanged = new Set([stored])
  /** @returns whether the rows pass it unchanged */
  const read = (part: unknown, isFilter = false): boolean => {
    const [first] = closureRefs(part)
    if (first !== undefined) readers.push(first)
    return first === undefined || isFilter
  }
  // Parents come before their children.
  for (const [id, node] of nodes.entries()) {
    if (!parentIds(node).some(parent => unchanged.has(parent)) || node.op === 'fragment') continue
    const passes =
      node.op === 'steps' ? node.steps.every(step => read(step, step.op === 'filter')) : read(node)
    if (passes) unchanged.add(id)
  }
  if (unchanged.has(nodes.length - 1)) read(action)
  return readers
}
