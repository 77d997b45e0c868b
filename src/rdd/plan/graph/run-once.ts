import { parentIds } from './plan-graph.ts'
import type { Action, Plan, PlanNode } from '../plan.ts'
import type { Stage } from '../task.ts'

/** The builtins of operators and actions that exist for their side effects, such as calls to a service. */
const SIDE_EFFECTS: ReadonlySet<string> = new Set([
  'mapAsync',
  'flatMapAsync',
  'forEachAsync',
  'mapBatches',
  'pipe',
  'commitInS3',
  'forPartition',
  'doForEach',
  'doForPartition',
])

/** Whether the plan has an operator or an action that exists for its side effects. */
export function hasAnySideEffects({ nodes, action }: Plan): boolean {
  return nodes.some(hasSideEffects) || isActing(action)
}

/** The ids of the stages that must get no speculative attempts: all if the plan says so, else those with side effects. */
export function runOnceStages(plan: Plan, stages: readonly Stage[]): number[] {
  const { nodes, action, speculation = true } = plan
  // By node: whether a task that computes it has side effects. Parents come first, and a shuffle starts a new stage.
  const acts: boolean[] = []
  for (const node of nodes)
    acts.push(node.op !== 'shuffle' && (hasSideEffects(node) || parentIds(node).some(id => acts[id])))
  const resultActs = isActing(action)
  return stages
    .filter(({ root, sink }) => !speculation || acts[root] === true || (sink.kind === 'result' && resultActs))
    .map(({ id }) => id)
}

function isActing(action: Action): boolean {
  return action.kind === 'forEach' || (action.kind === 'partition' && isSideEffect(action.fn))
}

function hasSideEffects(node: PlanNode): boolean {
  return node.op === 'steps' && node.steps.some(step => step.op !== 'sort' && isSideEffect(step.fn))
}

/** Whether a function of a plan or a lineage is one of these builtins. */
export function isSideEffect(fn: { kind: string; name?: string }): boolean {
  return fn.kind === 'builtin' && SIDE_EFFECTS.has(fn.name ?? '')
}
