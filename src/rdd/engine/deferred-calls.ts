import { assignsCaptured, returnsCollection } from '../../closure/index.ts'
import { closureRefs } from '../plan/graph/plan-graph.ts'
import type { FunctionRef, Plan } from '../plan/plan.ts'
import type { StreamContext } from '../task/stream-step.ts'
import { closuresInTask, nodeOf, operatorName, type Branch, type BranchStep } from './branch.ts'

/**
 * A synchronous reader cannot wait between the partitions that `coalesce` merges, so all are opened *ahead*, before its
 * first row. The call of a partition's function is then *deferred* until its first row is read: the function may reset
 * a variable that the previous partition still uses.
 */

/** The order of calls matters only if a function of the partition has captured state. */
export function hasState(plan: Plan, branch: Branch): boolean {
  return closuresInTask(plan, branch).some(({ links }) => links !== undefined)
}

/** Nothing can await a deferred call, so its result must be known to be synchronous. */
export function canDefer(plan: Plan, fn: FunctionRef): boolean {
  return closureRefs(fn).every(({ id }) => returnsCollection(plan.closures[id]!))
}

/** Warns of a function that runs ahead all the same, if it changes what a later step may read. */
export function warnOfEarlyCalls(plan: Plan, branch: Branch, task: StreamContext): void {
  const steps = [...branch.steps]
  const leaf = nodeOf(plan, branch.leaf)
  if (leaf.op === 'zip' && !branch.cached)
    steps.unshift({ step: { op: 'mapPartitions', fn: leaf.fn }, operator: operatorName(leaf) })
  const earlyCount = steps.findLastIndex(step => runsWhenOpened(plan, step)) + 1
  if (closureRefs(steps.slice(earlyCount)).every(({ links }) => links === undefined)) return
  for (const { step, operator } of steps.slice(0, earlyCount)) {
    if (step.op !== 'mapPartitions') continue
    if (!closureRefs(step).some(({ id, links }) => links && assignsCaptured(plan.closures[id]!))) continue
    task.warn(
      `early call of ${operator}`,
      `the function of ${operator} changes a variable that other functions share. Because of a sort, or a step that may ` +
        `be async, it runs for all merged partitions before later steps get a row. If the variable is meant for one ` +
        `partition, use repartition() instead of coalesce()`,
    )
  }
}

function runsWhenOpened(plan: Plan, { step }: BranchStep): boolean {
  return step.op === 'mapPartitions' ? !canDefer(plan, step.fn) : step.op === 'sort' || step.op === 'stream'
}
