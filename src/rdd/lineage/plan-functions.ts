import {
  broadcastClassWarnings,
  captureJob,
  capturesObjects,
  checkBroadcastClasses,
  checkLostChanges,
  encodeClosure,
  linkClosures,
  pureNodes,
  type TracedClosure,
} from '../../closure/index.ts'
import type { ClassRegistry } from '../plan/class-registry.ts'
import type { Action, CombineSpec, FunctionRef, Step } from '../plan/plan.ts'
import { FrozenClosure, type ClosureModules, type GroupModules } from './frozen-node.ts'
import type { LineageAction, LineageCombine, LineageFn, LineageStep, UserFunction } from './lineage.ts'
import { dropsResult, isSetup, type CaptureEnvironment } from './operand.ts'

/** By the bytes of a closure, which is all that a later plan has of it. */
const modulesOf = new WeakMap<Uint8Array, ClosureModules>()
/** Every action finds the same warnings in the program's modules. A context reports each once. */
const warned = new WeakMap<CaptureEnvironment['capture'], Set<string>>()
let serials = 0

type UserFn = Extract<LineageFn, { kind: 'user' }>
type Environment = CaptureEnvironment & { classes: ClassRegistry }

/**
 * Captures the user functions of one action, for `freeze` and for SQL's user-defined functions. Each is serialized
 * once, with links to the objects and variables that it shares with the others, so that workers share them too.
 */
export class PlanFunctions {
  /** The ids that classes had when this action captured its functions. */
  readonly classIds = new Set<string>()
  readonly #environment: Environment
  readonly #group = Symbol('the functions of one action')
  readonly #captured = new Map<UserFunction, { closure: FrozenClosure; trace: TracedClosure['trace'] }>()

  constructor(environment: Environment) {
    this.#environment = environment
  }

  /**
   * Captures functions at one moment, so that they agree about the values of their variables.
   * @param functions Each with the operator that is named where it is refused.
   */
  captureAll(functions: readonly (readonly [fn: LineageFn, operator: string])[]): void {
    const { capture } = this.#environment
    const fresh = new Map<UserFunction, UserFn & { options: typeof capture & { operator: string } }>()
    for (const [fn, operator] of functions) {
      for (const user of usersOf(fn))
        if (!this.#captured.has(user.fn) && !fresh.has(user.fn))
          fresh.set(user.fn, { ...user, options: { ...capture, operator } })
    }
    if (fresh.size === 0) return
    const { closures, modules } = this.#captureJob([...fresh.values()])
    const users = functions.flatMap(([fn]) => usersOf(fn))
    const used = new Set(users.flatMap(user => (dropsResult(user) ? [] : user.fn)))
    // A later job may read what a job with a `setup` has changed.
    if (!users.some(isSetup))
      checkLostChanges(
        [...fresh.keys()].map((fn, i) => ({ closure: closures[i]!, dropsResult: !used.has(fn) })),
      )
    for (const [i, fn] of [...fresh.keys()].entries()) {
      const captured = closures[i]!
      const { packages, shared } = captured
      const needs = modules && { modules, state: stateOf(captured, modules) }
      const closure = new FrozenClosure(encodeClosure(captured), this.#group, packages, shared, needs)
      closure.pureNodes = pureNodes(captured.trace.ids)
      if (needs !== undefined) modulesOf.set(closure.bytes, needs)
      this.#captured.set(fn, { closure, trace: captured.trace })
    }
    const all = [...this.#captured.values()]
    const links = linkClosures(all.map(({ trace }) => trace))
    for (const [i, { closure }] of all.entries()) closure.shares = links[i]
  }

  /** What workers run for the registered classes alone. A save calls their `toJSON` without any function of the program. */
  modulesOfClasses(): GroupModules | undefined {
    return this.#environment.classes.needsModules ? this.#captureJob([]).modules : undefined
  }

  #captureJob(functions: Parameters<typeof captureJob>[0]): {
    closures: TracedClosure[]
    modules: GroupModules | undefined
  } {
    const { capture, classes } = this.#environment
    const captureWith = (ids: ReadonlyMap<Function, string>): ReturnType<typeof captureJob> => {
      for (const id of ids.values()) this.classIds.add(id)
      if (ids === classes.ids) return captureJob(functions, capture, classes.packages)
      const fresh = functions.map(({ fn, options }) => ({ fn, options: { ...options, classes: ids } }))
      return captureJob(fresh, { ...capture, classes: ids }, classes.packages)
    }
    const tracesOf = ({ closures }: { closures: TracedClosure[] }) => closures.map(({ trace }) => trace)
    // No instance leaves a udf, and its planner must see all its code.
    const isOfRows = functions.some(({ options }) => options.operator !== 'udf')
    const job = isOfRows ? classes.withFound(capture, captureWith, tracesOf) : captureWith(classes.ids)
    checkBroadcastClasses(job)
    const warn = warnOnce(this.#environment)
    for (const { name } of isOfRows ? classes.foundBefore(job.closures) : [])
      warn(
        `this job has its own copy of the class ${name}, so instanceof fails for earlier rows ` +
          `and broadcasts; call mesh.registerClass(${name}) first`,
      )
    for (const warning of [...job.warnings, ...broadcastClassWarnings(job, capture)]) warn(warning)
    return {
      closures: job.closures,
      modules: job.modules && { ...job.modules, serial: ++serials, classes: [...this.classIds] },
    }
  }

  /** The closure of a function that was passed to `captureAll`. */
  closureOf(fn: UserFunction): FrozenClosure {
    return this.#captured.get(fn)!.closure
  }

  /** True also for a function that was not passed to `captureAll`. */
  capturesObjects(fn: UserFunction): boolean {
    const captured = this.#captured.get(fn)
    return captured === undefined || capturesObjects(captured.closure.bytes)
  }

  take(fn: LineageFn, operator: string): FunctionRef {
    if (fn.kind === 'user') {
      this.captureAll([[fn, operator]])
      const closure = this.closureOf(fn.fn)
      for (const id of fn.classes ?? []) closure.zeroClasses.add(id)
      return closure
    }
    if (fn.kind === 'captured') {
      const closure = new FrozenClosure(
        fn.closure,
        Symbol('a function of an earlier plan'),
        fn.packages,
        [],
        modulesOf.get(fn.closure),
      )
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

/** The copied variables that values from modules read, and the steps that may configure packages. */
function stateOf({ nodes, packages }: TracedClosure, { workers }: GroupModules): unknown[] {
  const isImporting = nodes.some(({ kind }) => kind === 'imported')
  if (!isImporting && packages.length === 0) return []
  const calls = workers.steps.flatMap(step =>
    step.kind === 'everywhere' ? step.id : step.kind === 'module' && step.isOffline === true ? step.url : [],
  )
  return [...calls, ...(isImporting ? workers.copies : [])]
}

export function usersOf(fn: LineageFn): UserFn[] {
  return fn.kind === 'user' ? [fn] : fn.kind === 'builtin' ? (fn.fns ?? []).flatMap(usersOf) : []
}

export function warnOnce({ capture, onWarning }: CaptureEnvironment): (text: string) => void {
  const texts = warned.getOrInsertComputed(capture, () => new Set())
  return text => {
    if (!texts.has(text)) onWarning(text)
    texts.add(text)
  }
}
