import { serialize } from 'node:v8'
import { statelessFunction, type CapturedState, type DeserializeContext } from '../../closure/index.ts'
import { closureRefs } from '../plan/plan-graph.ts'
import type { ClosureRef, FunctionRef, NodeId, Plan, PlanNode } from '../plan/plan.ts'
import type { CallTracker } from '../task/call-tracker.ts'
import { invalid } from './branch.ts'
import { resolveFunction } from './builtins.ts'
import { partitionFunction, type PartitionOf } from './builtins/partition-function.ts'
import type { UserFunction } from './loop-spec.ts'
import { awaitedClosure, notingOrigin, tracked, type CallShape, type Origin } from './tracked-functions.ts'

/** A worker's compiled code and closure state for one job. */
export interface JobCode {
  plan: Plan
  code: CodeCache
  /** By the name of a StageFunctions. */
  states: Map<string, CapturedState>
  /** Deserializes a closure into a new function. */
  deserialize: (closure: Uint8Array, context: DeserializeContext) => Function
  /** Set for attempts that record their calls. Their code is compiled and cached apart. */
  tracker?: CallTracker | undefined
}

/**
 * Deserializes the functions of one stage in one worker, and caches the code that `TaskRun` and `BranchRunner` compile
 * around them. Functions of one stage share the objects that they captured together; other stages get their own copies.
 */
export class StageFunctions {
  readonly #job: JobCode
  readonly #stage: string
  readonly #name: string
  readonly #state: CapturedState
  /** The name of what is being compiled. */
  #compiling: string

  /** @param stage Unique in the thread. */
  constructor(job: JobCode, stage: string, cached?: NodeId) {
    this.#job = job
    this.#stage = stage
    this.#name = this.#compiling = cached === undefined ? stage : `${stage}/${cached}`
    this.#state = job.states.get(this.#name) ?? new Map()
    job.states.set(this.#name, this.#state)
  }

  /** A cached node's functions get their own state, so that its rows do not depend on which stage reads it first. */
  ofCached(node: NodeId): StageFunctions {
    return new StageFunctions(this.#job, this.#stage, node)
  }

  /** Memoizes `make` by key. It receives a name that is unique in the thread. */
  once<T>(key: string, make: (name: string) => T): T {
    const name = `${this.#name}:${key}${this.#variant}`
    return this.#job.code.once(name, () => {
      const outer = this.#compiling
      this.#compiling = name
      try {
        return make(name)
      } finally {
        this.#compiling = outer
      }
    })
  }

  /** Reuses what an earlier stage of the job compiled for the same signature, if its functions are stateless. */
  shared<T>(signature: unknown, make: () => T): T {
    const name = signatureKey(this.#job.plan, signature)
    return name === undefined ? make() : this.#job.code.once(name + this.#variant, make)
  }

  get #variant(): string {
    return this.#job.tracker === undefined ? '' : ' tracked'
  }

  /**
   * Makes a function. One without state is a fresh copy, so that each pipeline has its own type feedback.
   * @param shape How it is called, if a tracked attempt is to record that.
   */
  resolve(ref: FunctionRef, shape?: CallShape): UserFunction {
    const { plan, deserialize, tracker } = this.#job
    const name = this.#compiling
    const awaited = tracker && awaitedClosure(ref)
    const resolved = resolveFunction(
      ref,
      part => {
        const { id, links } = part
        const closure = plan.closures[id]
        if (closure === undefined) throw invalid(`there is no closure ${id}`)
        const fn = deserialize(closure, { links, state: this.#state, step: name }) as UserFunction
        return part === awaited?.closure ? this.#tracked(fn, part, awaited.shape) : fn
      },
      name,
    )
    return shape === undefined || awaited !== undefined ? resolved : this.#tracked(resolved, ref, shape)
  }

  /** In a tracked attempt, makes the first function of a chain note its element for the others. */
  notingOrigin(fn: UserFunction, origin: Origin): UserFunction {
    return this.#job.tracker === undefined ? fn : notingOrigin(fn, origin, this.#compiling)
  }

  #tracked(fn: UserFunction, ref: FunctionRef, shape: CallShape): UserFunction {
    const { tracker } = this.#job
    if (tracker === undefined) return fn
    const [closure] = closureRefs(ref)
    if (closure === undefined) return fn
    const name = `${this.#compiling} ${closure.id}`
    return tracked(fn, shape, { tracker, site: tracker.siteOf(closure.id), name })
  }

  /** Returns the partition function, or null for hash partitioning, which loops inline. */
  partitionOf({ by, fingerprint }: Extract<PlanNode, { op: 'shuffle' }>): PartitionOf | null {
    if (by.kind === 'hash') return null
    return this.once(`partitioner ${fingerprint}`, () => partitionFunction(by, ref => this.resolve(ref)))
  }
}

/**
 * A cache key by which the stages of an iterative program share a pipeline. V8 takes as long to optimise a pipeline as
 * the pipeline takes for several hundred thousand rows.
 * @param signature Everything that the pipeline depends on, as plain data.
 * @returns Undefined if a function has state, so that each stage needs its own copy.
 */
function signatureKey({ closures }: Plan, signature: unknown): string | undefined {
  const isStateless = ({ id, links }: ClosureRef): boolean =>
    links === undefined && statelessFunction(closures[id] ?? new Uint8Array()) !== undefined
  return closureRefs(signature).every(isStateless) ? serialize(signature).toString('latin1') : undefined
}

/** Caches compiled code by stage and branch, or by signature. Compiling it anew would cost more than a small task. */
export class CodeCache {
  readonly #entries = new Map<string, unknown>()
  readonly #countMax: number

  /** @param countMax The cache is cleared when it reaches this size. */
  constructor(countMax: number) {
    this.#countMax = countMax
  }

  once<T>(key: string, make: () => T): T {
    const known = this.#entries.get(key)
    if (known !== undefined) return known as T
    if (this.#entries.size >= this.#countMax) this.#entries.clear()
    const made = make()
    this.#entries.set(key, made)
    return made
  }
}
