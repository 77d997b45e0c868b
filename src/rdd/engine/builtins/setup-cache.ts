import { createHash } from 'node:crypto'
import { addAbortListener } from 'node:events'
import {
  decodeClosure,
  type ClosureLinks,
  type DeserializeContext,
  type SharedPort,
} from '../../../closure/index.ts'
import type { ClosureRef, Plan } from '../../plan/plan.ts'

/** Results that a worker caches, unless running jobs use more. Each may be a model of gigabytes. */
const RESULTS_MAX = 4
/**
 * A call that this many tasks have abandoned is presumed to hang. One is not enough: `take` cancels tasks while a model
 * loads.
 */
const ABANDONED_MAX = 2

type Deserialize = (closure: Uint8Array, context: DeserializeContext) => Function

/** The program's values, encoded, by module and name. */
export type ModuleVariables = ReadonlyMap<string, Uint8Array>

/** A setup function with one set of captured values. */
interface Setup {
  /**
   * The captured objects and variables, by their position in the closure. Functions of later jobs get these instead of
   * new copies: the result may be an instance of a captured class, and the setup may have filled a captured map.
   */
  readonly captured: Map<string, unknown>
  /** The variables of the program's modules that it may have used. Undefined if it takes no value from a module. */
  moduleVariables: ModuleVariables | undefined
  result: Promise<unknown> | undefined
  /** Tasks that were cancelled while they waited for this result. */
  abandoned: number
  /** Jobs that use it and have not ended. */
  jobs: number
}

const setupOf = new WeakMap<Function, Setup>()

/** Calls a setup function, unless this worker has its result or is waiting for it. */
export async function resultOfSetup(fn: () => unknown, signal: AbortSignal): Promise<unknown> {
  const call = async (): Promise<unknown> => await fn()
  const setup = setupOf.get(fn)
  if (setup === undefined) return await call()
  const result = (setup.result ??= call())
  using _waiting = addAbortListener(signal, () => {
    if (setup.result === result && ++setup.abandoned === ABANDONED_MAX) dropResult(setup)
  })
  try {
    return await result
  } catch (error) {
    if (setup.result === result) dropResult(setup)
    throw error
  }
}

function dropResult(setup: Setup): void {
  void setup.result?.then(dispose, () => {})
  setup.result = undefined
  setup.abandoned = 0
}

/** A job's view of the setup cache. */
export interface JobSetups {
  /** Replaces the job's closure deserializer. */
  deserialize: Deserialize
  /** The variables of the program's modules have these values while the job's tasks run. */
  useVariables(variables: ModuleVariables): void
  beginTask(): Disposable
  end(): void
}

/**
 * Caches the results of the `setup` functions of `mapBatches` in one worker, so that a model is loaded once for many
 * jobs. `TaskRunner` owns it. A result is reused only for the same function and captured values, and is never evicted
 * while a job uses it.
 */
export class SetupCache {
  /** By the hash of the closure, least recently used first. */
  readonly #setups = new Map<string, Setup>()
  /** The shared variables of each running task. Only createLocal() runs several at once. */
  readonly #running: SharedPort[] = []
  #resultsMax = RESULTS_MAX

  /** Undefined for a plan without setup functions. */
  ofJob(plan: Plan, jobShared: SharedPort, deserialize: Deserialize): JobSetups | undefined {
    const refs = setupRefs(plan)
    if (refs.length === 0) return undefined
    const links = new SetupLinks()
    const setups = new Map<Uint8Array, { setup: Setup; nodes: ClosureLinks['objects'] }>()
    for (const [id, uses] of Map.groupBy(refs, ref => ref.id)) {
      const closure = plan.closures[id]
      if (closure === undefined) continue
      const objects = uses.flatMap(use => use.links?.objects ?? [])
      const variables = uses.flatMap(use => use.links?.variables ?? [])
      const graph = decodeClosure(closure).nodes
      const setup = this.#use(closure, variables)
      if (graph.some(({ kind }) => kind === 'imported')) setup.moduleVariables ??= new Map()
      // All of them, because a later job may share an object that this one does not.
      const nodes = graph.map((_, node): [number, number] => [node, links.unusedKey()])
      links.add(setup, { objects: [...objects, ...nodes], variables })
      setups.set(closure, { setup, nodes })
    }
    this.#evict()
    const shared = this.#outliving(jobShared)
    return {
      deserialize(closure, context) {
        const own = setups.get(closure)
        const { objects = [], variables = [] } = context.links ?? {}
        const linked = own && { links: { objects: [...objects, ...own.nodes], variables } }
        const fn = links.deserialize(deserialize, closure, { ...context, ...linked, shared })
        if (own !== undefined) setupOf.set(fn, own.setup)
        return fn
      },
      useVariables(variables) {
        for (const { setup } of setups.values())
          if (setup.moduleVariables !== undefined && setup.result === undefined)
            setup.moduleVariables = variables
      },
      beginTask: () => {
        this.#running.push(jobShared)
        return { [Symbol.dispose]: () => void this.#running.splice(this.#running.indexOf(jobShared), 1) }
      },
      end: () => {
        for (const { setup } of setups.values()) setup.jobs--
        this.#evict()
      },
    }
  }

  /**
   * Drops the results that depend on a module variable which a job changes. A closure refers to such a variable by
   * name, so its hash stays the same.
   * @param replaced Variables that had another value on this worker, possibly assigned by a setup.
   */
  dropStale(variables: ModuleVariables, replaced: ReadonlySet<string>): void {
    const isChanged = ([name, old]: [string, Uint8Array]): boolean =>
      replaced.has(name) || Buffer.compare(old, variables.get(name) ?? old) !== 0
    for (const setup of this.#setups.values()) {
      if (setup.result === undefined || setup.moduleVariables?.entries().some(isChanged) !== true) continue
      dropResult(setup)
      setup.captured.clear()
    }
  }

  /** Disposes of all results. Those in use are disposed of when their jobs end. */
  close(): void {
    this.#resultsMax = 0
    this.#evict()
  }

  #use(closure: Uint8Array, variables: ClosureLinks['variables']): Setup {
    // A variable that was deserialized for a single function cannot be shared later.
    const places = new Set(variables.map(([node, capture]) => `${node}.${capture}`))
    const key = [createHash('sha256').update(closure).digest('hex'), ...[...places].sort()].join(' ')
    const setup = this.#setups.get(key) ?? {
      captured: new Map(),
      moduleVariables: undefined,
      result: undefined,
      abandoned: 0,
      jobs: 0,
    }
    this.#setups.delete(key)
    this.#setups.set(key, setup)
    setup.jobs++
    return setup
  }

  #evict(): void {
    for (const [key, setup] of this.#setups) {
      if (this.#setups.size <= this.#resultsMax) return
      if (setup.jobs > 0) continue
      this.#setups.delete(key)
      dropResult(setup)
    }
  }

  /**
   * A result may hold an accumulator of the job that created it. Later updates are attributed to the task that is
   * running then.
   */
  #outliving(own: SharedPort): SharedPort {
    const running = this.#running
    return {
      handle(what, id, of) {
        const handle = own.handle(what, id, of)
        if (what !== 'accumulator') return handle
        return {
          id,
          add(term: unknown): void {
            const port = running.includes(own) ? undefined : running.at(-1)
            const target = port?.handle(what, id, of) ?? handle
            if ('add' in target && typeof target.add === 'function') target.add(term)
          },
          get value(): unknown {
            return Reflect.get(handle, 'value')
          },
        }
      },
    }
  }
}

/** Connects the keys by which the closures of one plan share objects with what the setups have captured. */
class SetupLinks {
  readonly #places = new Map<number, [Setup, string][]>()
  #lastKey = 0

  /** The keys of plans are not negative. */
  unusedKey(): number {
    return --this.#lastKey
  }

  add(setup: Setup, { objects, variables }: ClosureLinks): void {
    const link = (key: number, place: string): void =>
      void this.#places.set(key, [...(this.#places.get(key) ?? []), [setup, place]])
    for (const [node, key] of objects) link(key, `${node}`)
    for (const [node, capture, key] of variables) link(key, `${node}.${capture}`)
  }

  /** Deserializes a closure, reusing the objects that the setups have captured and recording new ones. */
  deserialize(deserialize: Deserialize, closure: Uint8Array, context: DeserializeContext): Function {
    const { links: { objects = [], variables = [] } = {}, state = new Map<number, unknown>() } = context
    const linked = [...objects.map(([, key]) => key), ...variables.map(([, , key]) => key)].flatMap(key =>
      (this.#places.get(key) ?? []).map(([{ captured }, place]) => ({ key, captured, place })),
    )
    for (const { key, captured, place } of linked)
      if (captured.has(place) && !state.has(key)) state.set(key, captured.get(place))
    const fn = deserialize(closure, { ...context, state })
    for (const { key, captured, place } of linked)
      if (state.has(key) && !captured.has(place)) captured.set(place, state.get(key))
    return fn
  }
}

function setupRefs({ nodes }: Plan): ClosureRef[] {
  return nodes
    .flatMap(node => (node.op === 'steps' ? node.steps : []))
    .flatMap(step => {
      if (step.op !== 'stream' || step.fn.kind !== 'builtin' || step.fn.name !== 'mapBatches') return []
      const setup = step.fn.fns?.[1]
      return setup?.kind === 'closure' ? [setup] : []
    })
}

async function dispose(result: unknown): Promise<void> {
  try {
    const { [Symbol.asyncDispose]: later, [Symbol.dispose]: now }: Partial<AsyncDisposable & Disposable> =
      Object(result)
    if (later === undefined) now?.call(result)
    else await later.call(result)
  } catch (error) {
    console.warn(`mapBatches(): the result of a setup could not be disposed of: ${String(error)}`)
  }
}
