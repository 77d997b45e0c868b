import { createHash } from 'node:crypto'
import { decodeClosure, type ClosureLinks, type ReviveContext, type SharedPort } from '../../closure/index.ts'
import type { ClosureRef, Plan } from '../../plan/plan.ts'

/** Results that a worker keeps, unless running jobs use more. Each may be a model of gigabytes. */
const RESULTS_MAX = 4

type Revive = (closure: Uint8Array, context: ReviveContext) => Function

/** A setup function with one set of captured values. */
interface Setup {
  /**
   * The objects and variables that it captured, by their place in its closure. The functions of later jobs get these
   * instead of new copies: the result may be an instance of a captured class, and the setup may have filled a captured map.
   */
  readonly captured: Map<string, unknown>
  result: Promise<unknown> | undefined
  /** Jobs that use it and have not ended. */
  jobs: number
}

const setupOf = new WeakMap<Function, Setup>()

/** Calls a setup function, unless this worker has its result or is waiting for it. */
export function resultOfSetup(fn: () => unknown): Promise<unknown> {
  const call = async (): Promise<unknown> => await fn()
  const setup = setupOf.get(fn)
  if (setup === undefined) return call()
  return (setup.result ??= call().catch((error: unknown) => {
    setup.result = undefined
    throw error
  }))
}

/** What a job with setup functions needs of the cache. */
export interface JobSetups {
  /** Replaces the job's own way of reviving closures. */
  revive: Revive
  /** Marks a task of the job as running. */
  beginTask(): Disposable
  end(): void
}

/** The results of the `setup` functions of `mapBatches` in one worker. They outlive jobs. */
export class SetupCache {
  /** By the hash of the closure, least recently used first. */
  readonly #setups = new Map<string, Setup>()
  /** The shared variables of each running task. Only createLocal() runs several at once. */
  readonly #running: SharedPort[] = []
  #resultsMax = RESULTS_MAX

  /** Undefined for a plan without setup functions. */
  ofJob(plan: Plan, jobShared: SharedPort, revive: Revive): JobSetups | undefined {
    const refs = setupRefs(plan)
    if (refs.length === 0) return undefined
    const links = new SetupLinks()
    const setups = new Map<Uint8Array, { setup: Setup; nodes: ClosureLinks['objects'] }>()
    for (const [id, uses] of Map.groupBy(refs, ref => ref.id)) {
      const closure = plan.closures[id]
      if (closure === undefined) continue
      const objects = uses.flatMap(use => use.links?.objects ?? [])
      const variables = uses.flatMap(use => use.links?.variables ?? [])
      const { length } = decodeClosure(closure).nodes
      const setup = this.#use(closure, variables)
      // All of them, because a later job may share an object that this one does not.
      const nodes = Array.from({ length }, (_, node): [number, number] => [node, links.unusedKey()])
      links.add(setup, { objects: [...objects, ...nodes], variables })
      setups.set(closure, { setup, nodes })
    }
    this.#evict()
    const shared = this.#outliving(jobShared)
    return {
      revive(closure, context) {
        const own = setups.get(closure)
        const { objects = [], variables = [] } = context.links ?? {}
        const linked = own && { links: { objects: [...objects, ...own.nodes], variables } }
        const fn = links.revive(revive, closure, { ...context, ...linked, shared })
        if (own !== undefined) setupOf.set(fn, own.setup)
        return fn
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

  /** Disposes of all results; of those that jobs still use, when these end. */
  close(): void {
    this.#resultsMax = 0
    this.#evict()
  }

  #use(closure: Uint8Array, variables: ClosureLinks['variables']): Setup {
    // A variable that was revived for one function alone cannot be shared later.
    const places = new Set(variables.map(([node, capture]) => `${node}.${capture}`))
    const key = [createHash('sha256').update(closure).digest('hex'), ...[...places].sort()].join(' ')
    const setup = this.#setups.get(key) ?? { captured: new Map(), result: undefined, jobs: 0 }
    this.#setups.delete(key)
    this.#setups.set(key, setup)
    setup.jobs++
    return setup
  }

  #evict(): void {
    for (const [key, { jobs, result }] of this.#setups) {
      if (this.#setups.size <= this.#resultsMax) return
      if (jobs > 0) continue
      this.#setups.delete(key)
      void result?.then(dispose, () => {})
    }
  }

  /** A result may hold an accumulator of the job that made it. What it adds later belongs to the task that runs then. */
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

  /** Gives the closure what the setups have, and the setups what it makes. */
  revive(revive: Revive, closure: Uint8Array, context: ReviveContext): Function {
    const { links: { objects = [], variables = [] } = {}, state = new Map<number, unknown>() } = context
    const linked = [...objects.map(([, key]) => key), ...variables.map(([, , key]) => key)].flatMap(key =>
      (this.#places.get(key) ?? []).map(([{ captured }, place]) => ({ key, captured, place })),
    )
    for (const { key, captured, place } of linked)
      if (captured.has(place) && !state.has(key)) state.set(key, captured.get(place))
    const fn = revive(closure, { ...context, state })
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
