import { completedAfterYield, mayReuseObjects } from '../../closure/index.ts'
import { copyRow } from '../../rows/index.ts'
import { closureRefs } from '../plan/plan-graph.ts'
import type { FunctionRef, Plan, Step } from '../plan/plan.ts'
import { closuresInTask, type Branch } from './branch.ts'
import type { FusedStep } from './loop-spec.ts'
import type { TaskContext } from './task-context.ts'

/**
 * The engine encodes rows in batches, so it holds each for a while. If a function may *reuse* its object for the next
 * row, the engine holds a copy. Other programs pay nothing for this.
 */

/** What a sink or step holds of each element: all of it, or the key of a pair. */
export type Held = 'rows' | 'keys'

/** Whether a function that runs in this task, up to the end of the branch, may reuse objects. */
export function mayReuseRows(plan: Plan, branch: Branch): boolean {
  return closuresInTask(plan, branch).some(({ id }) => mayReuseObjects(plan.closures[id] ?? new Uint8Array()))
}

export function holdsRows(step: Step): boolean {
  return step.op === 'sort' || writesObjectFile(step.fn)
}

/** The writers of other formats convert each row at once. */
function writesObjectFile(fn: FunctionRef): boolean {
  return fn.kind === 'builtin' && (fn.name === 'objectBytes' || (fn.fns ?? []).some(writesObjectFile))
}

/** Copies the elements at the end of a branch. */
export function copyingStep(task: TaskContext, branch: Branch, held: Held, operator: string): FusedStep {
  if (held === 'rows') warnOfLateChanges(task, branch)
  return { op: 'map', fn: held === 'rows' ? copyRow : copyKey, operator }
}

function warnOfLateChanges(task: TaskContext, branch: Branch): void {
  // A step over a whole partition, such as glom(), may hold the rows of earlier steps until they are complete.
  const last = branch.steps.findLastIndex(({ step }) => step.op === 'mapPartitions' && !holdsRows(step))
  const closures = last < 0 ? closuresInTask(task.plan, branch) : closureRefs(branch.steps.slice(last))
  for (const { id } of closures) {
    const variable = completedAfterYield(task.plan.closures[id] ?? new Uint8Array())
    if (variable === undefined) continue
    task.warn(
      `late change of ${variable}`,
      `a generator changes "${variable}" after it has yielded it, but a row keeps the value that it had at its yield: ` +
        `yield it once it is complete, or collect the rows first, as in rows => [...generator(rows)]`,
    )
  }
}

/** Other elements than pairs pass, so that the sink reports them. */
function copyKey(pair: unknown): unknown {
  return Array.isArray(pair) ? [copyRow(pair[0]), pair[1]] : pair
}
