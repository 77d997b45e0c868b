import { captureTraced, encodeClosure, linkClosures, type TracedClosure } from '../closure/index.ts'
import type { Action, CombineSpec, FunctionRef, Step } from '../plan/plan.ts'
import { FrozenClosure } from './frozen-node.ts'
import type { LineageAction, LineageCombine, LineageFn, LineageStep, UserFunction } from './lineage.ts'
import type { CaptureEnvironment } from './operand.ts'

/** The functions of one action. Each is captured once, and knows what it shares with the others. */
export class PlanFunctions {
  readonly #capture: CaptureEnvironment['capture']
  readonly #group = Symbol('the functions of one action')
  readonly #captured = new Map<UserFunction, { closure: FrozenClosure; trace: TracedClosure['trace'] }>()

  constructor(captureOptions: CaptureEnvironment['capture']) {
    this.#capture = captureOptions
  }

  /**
   * Captures functions at one moment, so that they agree about the values of their variables.
   * @param functions Each with the operator that is named where it is refused.
   */
  captureAll(functions: readonly (readonly [fn: LineageFn, operator: string])[]): void {
    const before = this.#captured.size
    for (const [fn, operator] of functions) this.#add(fn, operator)
    if (this.#captured.size === before) return
    const all = [...this.#captured.values()]
    const links = linkClosures(all.map(({ trace }) => trace))
    for (const [i, { closure }] of all.entries()) closure.shares = links[i]
  }

  #add(fn: LineageFn, operator: string): void {
    if (fn.kind === 'builtin') for (const part of fn.fns ?? []) this.#add(part, operator)
    if (fn.kind !== 'user' || this.#captured.has(fn.fn)) return
    const captured = fn.captured ?? captureTraced(fn.fn, { ...this.#capture, operator })
    const closure = new FrozenClosure(
      encodeClosure(captured),
      this.#group,
      captured.packages,
      captured.shared,
    )
    this.#captured.set(fn.fn, { closure, trace: captured.trace })
  }

  take(fn: LineageFn, operator: string): FunctionRef {
    if (fn.kind === 'user') {
      this.captureAll([[fn, operator]])
      return this.#captured.get(fn.fn)!.closure
    }
    if (fn.kind === 'captured') {
      const closure = new FrozenClosure(fn.closure, Symbol('a function of an earlier plan'), fn.packages)
      closure.shares = fn.links
      return closure
    }
    const { kind, name, fns, args } = fn
    return {
      kind,
      name,
      ...(fns !== undefined && { fns: fns.map(part => this.take(part, operator)) }),
      ...(args !== undefined && { args }),
    }
  }

  ofStep(step: LineageStep, operator: string): Step {
    if (step.op === 'sort') return { ...step, by: this.take(step.by, operator) }
    return { ...step, fn: this.take(step.fn, operator) }
  }

  ofCombine(combine: LineageCombine, operator: string): CombineSpec {
    switch (combine.kind) {
      case 'none':
      case 'group':
        return combine
      case 'reduce':
        return { kind: 'reduce', fn: this.take(combine.fn, operator) }
      case 'aggregate':
        return {
          ...combine,
          create: this.take(combine.create, operator),
          mergeValue: this.take(combine.mergeValue, operator),
          mergeCombiners: this.take(combine.mergeCombiners, operator),
        }
    }
  }

  ofAction(action: LineageAction, operator: string): Action {
    return 'fn' in action ? { ...action, fn: this.take(action.fn, operator) } : action
  }
}
