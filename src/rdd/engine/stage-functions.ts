import { serialize } from 'node:v8'
import { statelessFunction, type CapturedState, type DeserializeContext } from '../../closure/index.ts'
import { closureRefs } from '../plan/graph/plan-graph.ts'
import type { ClosureRef, FunctionRef, NodeId, Plan, PlanNode } from '../plan/plan.ts'
import type { CallTracker } from '../task/call-tracker.ts'
import { invalid } from './branch.ts'
import { resolveFunction } from './builtins.ts'
import { partitionFunction, type PartitionOf } from './builtins/partition-function.ts'
import type { CodeNames, CodeUse } from './code-names.ts'
import type { UserFunction } from './loop-spec.ts'
import { withCompleteRows } from './reused-rows.ts'
import {
  awaitedClosure,
  notingOrigin,
  tracked,
  type CallShape,
  type Origin,
} from './calls/tracked-functions.ts'

/** A worker's compiled code and closure state for one job. */
export interface JobCode {
  plan: Plan
  /** The same for all jobs of one program in one task runner. */
  program: string
  code: CodeCache
  names: CodeNames
  /** Collects the code that the running task uses. */
  uses: Set<CodeUse>
  /** By the name of a StageFunctions. */
  states: Map<string, CapturedState>
  /** Deserializes a closure into a new function. */
  deserialize: (closure: Uint8Array, context: DeserializeContext) => Function
  /** Set for attempts that record their calls. Their code is compiled and cached apart. */
  tracker?: CallTracker | undefined
}

interface Compiled<T> {
  pipeline: T
  use: CodeUse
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
  /** The name of the pipeline that is being compiled. */
  #compiling: string | undefined

  /** @param stage Unique in the job. */
  constructor(job: JobCode, stage: string, cached?: NodeId) {
    this.#job = job
    this.#stage = stage
    this.#name = cached === undefined ? stage : `${stage}/${cached}`
    this.#state = job.states.get(this.#name) ?? new Map()
    job.states.set(this.#name, this.#state)
  }

  /** A cached node's functions get their own state, so that its rows do not depend on which stage reads it first. */
  ofCached(node: NodeId): StageFunctions {
    return new StageFunctions(this.#job, this.#stage, node)
  }

  /** Memoizes `make` by key, for the tasks of this stage. */
  once<T>(key: string, make: () => T): T {
    return this.#job.code.once(`${this.#name}:${key}${this.#variant}`, make)
  }

  /**
   * Like `once`, for a pipeline. Stages of one job share it if its functions are stateless. Otherwise its functions are
   * new, but `make` compiles them under a name that earlier stages and jobs may have used, which reuses their code.
   * @param signatureOf Gives everything that the pipeline depends on, as plain data.
   */
  pipeline<T>(key: string, signatureOf: () => unknown, make: (name: string) => T): T {
    const { plan, code, uses } = this.#job
    const { pipeline, use } = this.once(key, () => {
      const signature = signatureOf()
      const shared = signatureKey(plan, signature)
      const compile = (): Compiled<T> => this.#compile(signature, make)
      return shared === undefined ? compile() : code.once(shared + this.#variant, compile)
    })
    uses.add(use)
    return pipeline
  }

  #compile<T>(signature: unknown, make: (name: string) => T): Compiled<T> {
    const outer = this.#compiling
    const use = this.#use(signature)
    this.#compiling = use.name
    try {
      return { pipeline: make(use.name), use }
    } finally {
      this.#compiling = outer
    }
  }

  #use(signature: unknown): CodeUse {
    const { names, program, plan, uses } = this.#job
    const use = names.use(program + this.#variant, plan, signature)
    uses.add(use)
    return use
  }

  get #variant(): string {
    return this.#job.tracker === undefined ? '' : ' tracked'
  }

  /**
   * Makes a function. Each pipeline compiles its own copy, so that it has its own type feedback.
   * @param shape How it is called, if a tracked attempt is to record that.
   */
  resolve(ref: FunctionRef, shape?: CallShape): UserFunction {
    const { plan, deserialize, tracker } = this.#job
    const name = this.#compiling ?? this.#use(ref).name
    const awaited = tracker && awaitedClosure(ref)
    const resolved = resolveFunction(
      ref,
      part => {
        const { id, links } = part
        const closure = plan.closures[id]
        if (closure === undefined) throw invalid(`there is no closure ${id}`)
        const made = deserialize(closure, { links, state: this.#state, step: name }) as UserFunction
        const fn = withCompleteRows(made, closure)
        return part === awaited?.closure ? this.#tracked(fn, part, awaited.shape, name) : fn
      },
      name,
    )
    return shape === undefined || awaited !== undefined ? resolved : this.#tracked(resolved, ref, shape, name)
  }

  /** In a tracked attempt, makes the first function of a chain note its element for the others. */
  notingOrigin(fn: UserFunction, origin: Origin): UserFunction {
    return this.#job.tracker === undefined ? fn : notingOrigin(fn, origin, this.#compiling ?? this.#name)
  }

  #tracked(fn: UserFunction, ref: FunctionRef, shape: CallShape, name: string): UserFunction {
    const { tracker } = this.#job
    if (tracker === undefined) return fn
    const [closure] = closureRefs(ref)
    if (closure === undefined) return fn
    return tracked(fn, shape, { tracker, site: tracker.siteOf(closure.id), name: `${name} ${closure.id}` })
  }

  /** Returns the partition function, or null for hash partitioning, which loops inline. */
  partitionOf({ by, fingerprint }: Extract<PlanNode, { op: 'shuffle' }>): PartitionOf | null {
    if (by.kind === 'hash') return null
    return this.once(`partitioner ${fingerprint}`, () => partitionFunction(by, ref => this.resolve(ref)))
  }
}

/**
 * A cache key by which the stages of one job share a pipeline with its functions. Unlike reused code, it keeps the
 * captured values that V8 has folded into it, so it pays for stages of any length.
 * @returns Undefined if a function has state, so that each stage needs its own copy.
 */
function signatureKey({ closures }: Plan, signature: unknown): string | undefined {
  const isStateless = ({ id, links }: ClosureRef): boolean =>
    links === undefined && statelessFunction(closures[id] ?? new Uint8Array()) !== undefined
  return closureRefs(signature).every(isStateless) ? serialize(signature).toString('latin1') : undefined
}

/** Caches a job's pipelines by stage and branch, or by signature. Making them anew would cost more than a small task. */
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
