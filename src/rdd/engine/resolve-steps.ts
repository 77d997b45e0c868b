import { onlyKeys, tokeniserOf } from '../../closure/index.ts'
import type { Branch, BranchStep } from './branch.ts'
import { canDefer, warnOfEarlyCalls } from './deferred-calls.ts'
import type { ResolvedStep } from './pipeline.ts'
import { copyingStep, holdsRows, mayReuseRows } from './reused-rows.ts'
import type { StageFunctions } from './stage-functions.ts'
import type { TaskContext } from './task-context.ts'
import type { CallShape, Origin } from './calls/tracked-functions.ts'

interface StepContext {
  task: TaskContext
  functions: StageFunctions
  /** The partition is opened before the previous one has ended (deferred-calls.ts). */
  isAhead: boolean
}

/** Makes the steps of a branch callable. */
export function resolveSteps(branch: Branch, context: StepContext): ResolvedStep[] {
  if (context.isAhead) warnOfEarlyCalls(context.task.plan, branch, context.task)
  let origin: Origin | undefined
  return branch.steps.flatMap((each, index) => {
    const step = resolveStep(each, context, origin)
    if (step.op !== 'map' && step.op !== 'filter' && step.op !== 'flatMap') origin = undefined
    else if (origin === undefined) {
      origin = { element: undefined }
      step.fn = context.functions.notingOrigin(step.fn, origin)
    }
    if (!holdsRows(each.step)) return [step]
    const { task } = context
    const before = { ...branch, steps: branch.steps.slice(0, index) }
    return mayReuseRows(task.plan, before) ? [copyingStep(task, before, 'rows', each.operator), step] : [step]
  })
}

function resolveStep(
  { step, operator }: BranchStep,
  { task, functions, isAhead }: StepContext,
  origin: Origin | undefined,
): ResolvedStep {
  if (step.op === 'sort') {
    const by = functions.resolve(step.by, { takes: 'element' })
    return { op: 'sort', by, ascending: step.ascending, operator }
  }
  const shape: CallShape =
    step.op === 'mapPartitions'
      ? { takes: 'partition' }
      : { takes: 'element', isIterated: step.op === 'flatMap', origin }
  const fn = functions.resolve(step.fn, step.op === 'stream' ? undefined : shape)
  if (step.op === 'flatMap' && step.fn.kind === 'closure') {
    const closure = task.plan.closures[step.fn.id]!
    return { op: 'flatMap', fn, operator, tokeniser: tokeniserOf(closure) }
  }
  if (step.op === 'map' && step.fn.kind === 'closure') {
    const closure = task.plan.closures[step.fn.id]!
    return { op: 'map', fn, operator, onlyKeys: () => onlyKeys(closure) }
  }
  if (step.op === 'mapPartitions')
    return { op: step.op, fn, operator, isDeferred: isAhead && canDefer(task.plan, step.fn) }
  return { op: step.op, fn, operator }
}
