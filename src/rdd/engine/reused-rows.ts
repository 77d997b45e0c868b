import { types } from 'node:util'
import { lateChangeOf, mayReuseObjects, registeredClassesOf } from '../../closure/index.ts'
import { copyRow } from '../../rows/index.ts'
import { closureRefs } from '../plan/graph/plan-graph.ts'
import type { FunctionRef, Plan, Step } from '../plan/plan.ts'
import { isAsyncIterable } from '../task/blocks/iterables.ts'
import { closuresInTask, type Branch } from './branch.ts'
import type { FusedStep, UserFunction } from './loop-spec.ts'
import type { TaskContext } from './task-context.ts'

/**
 * The engine encodes rows in batches, so it holds each for a while. If a function may *reuse* its object for the next
 * row, the engine holds a copy. Other programs pay nothing for this.
 */

/** What a sink or step holds of each element: all of it, or the key of a pair. */
export type Held = 'rows' | 'keys'

/** Whether a function that runs in this task, up to the end of the branch, may reuse objects. */
export function mayReuseRows(plan: Plan, branch: Branch): boolean {
  const closures = new Set(
    closuresInTask(plan, branch).map(({ id }) => plan.closures[id] ?? new Uint8Array()),
  )
  // The loop also visits what it adds.
  for (const closure of closures)
    for (const each of plan.classes ?? [])
      if (registeredClassesOf(closure).includes(each.id)) closures.add(each.closure)
  return closures.values().some(mayReuseObjects)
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

/** Such a change may complete a row or wipe it, and the source does not show which. */
function warnOfLateChanges(task: TaskContext, branch: Branch): void {
  // A step over a whole partition, such as glom(), may hold the rows of earlier steps until they are complete.
  const last = branch.steps.findLastIndex(({ step }) => step.op === 'mapPartitions' && !holdsRows(step))
  const closures = last < 0 ? closuresInTask(task.plan, branch) : closureRefs(branch.steps.slice(last))
  for (const { id } of closures) {
    const change = lateChangeOf(task.plan.closures[id] ?? new Uint8Array())
    if (change === undefined || change.onlyAdds) continue
    task.warn(
      `late change of ${change.variable}`,
      `a generator changes "${change.variable}" after it has yielded it, but a row keeps the value that it had at its yield: ` +
        `yield it once it is complete, or collect the rows first, as in rows => [...generator(rows)]`,
    )
  }
}

/** Makes a generator that adds to its rows after their `yield` run to its end before it passes any on. */
export function withCompleteRows(fn: UserFunction, closure: Uint8Array): UserFunction {
  if (lateChangeOf(closure)?.onlyAdds !== true) return fn
  return (...args) => {
    const rows: unknown = fn(...args)
    if (!types.isGeneratorObject(rows)) return rows
    return isAsyncIterable(rows) ? heldAsync(rows) : held(rows)
  }
}

function* held(rows: Iterable<unknown>): Generator {
  yield* Array.from(rows)
}

async function* heldAsync(rows: AsyncIterable<unknown>): AsyncGenerator {
  yield* await Array.fromAsync(rows)
}

/** Other elements than pairs pass, so that the sink reports them. */
function copyKey(pair: unknown): unknown {
  return Array.isArray(pair) ? [copyRow(pair[0]), pair[1]] : pair
}
