import { createHash } from 'node:crypto'
import {
  captureDeclared,
  captureSelfContained,
  classesOf,
  copyOfDeclared,
  sharesObjects,
  encodeClosure,
  checkSerializableClass,
  type CapturedClosure,
  type CaptureOptions,
  type CaptureTrace,
  type PackageDependency,
  type TracedClosure,
} from '../../closure/index.ts'
import { declareClass, useClasses } from '../../rows/index.ts'

/** A registered class, serialized for plans. */
export interface DeclaredClass {
  /** Name and hash: the same text and captured values give the same id. */
  id: string
  closure: Uint8Array
}

type ClassIds = ReadonlyMap<Function, string>

const ID_DIGITS = 16
/** Bounds what found classes add to each plan. Further ones are copied with the functions that use them. */
const FOUND_BYTES_MAX = 256 * 1024

/**
 * The classes of one context whose instances keep their methods when rows are serialized: those that `registerClass()` has
 * declared, and the self-contained ones that were *found* in functions and values. `assemblePlan` puts all of them into
 * every plan, because it may read rows that an earlier job has cached.
 */
export class ClassRegistry {
  readonly classes: DeclaredClass[] = []
  readonly packages: PackageDependency[] = []
  /** A class uses a package or a result of `everywhere`, so workers must be prepared even for a job without functions. */
  needsModules = false
  /** Closures refer to a registered class by id, so that all functions and rows of a job share one class object. */
  readonly ids = new Map<Function, string>()
  readonly #found = new WeakSet<Function>()
  #foundBytes = 0

  /** @throws CLOSURE_REFUSED when instances cannot be rebuilt from their fields, or the class cannot be captured */
  add(type: Function, options: CaptureOptions): void {
    if (this.ids.has(type)) return
    checkSerializableClass(type)
    const { copy, sent } = captureDeclared(type, { ...options, operator: 'registerClass', classes: this.ids })
    const id = idOf(type, copy)
    this.packages.push(...sent.packages)
    this.needsModules ||= sent.packages.length > 0 || sent !== copy
    this.ids.set(type, id)
    this.#declare(type, { id, closure: encodeClosure(sent) })
  }

  /**
   * Captures something. If that has copied self-contained classes, it registers them, and captures it again without them.
   * A class is read anew each time, so it gets another id when the values that it uses have changed.
   */
  withFound<T>(
    options: CaptureOptions,
    capture: (classes: ClassIds) => T,
    tracesOf: (captured: T) => CaptureTrace[],
  ): T {
    const first = capture(this.ids)
    const { ids, found } = this.#find(classesOf(tracesOf(first)), options, tracesOf(first))
    if (found.length === 0) return first
    const second = capture(ids)
    return this.#register(found, tracesOf(second)) ? second : first
  }

  /** Registers the self-contained classes among those of some rows. @returns whether there are any */
  addFound(types: readonly Function[], options: CaptureOptions): boolean {
    const { found } = this.#find(types, options, [])
    return found.length > 0 && this.#register(found, [])
  }

  /** The classes that these closures bring themselves, although earlier rows or broadcasts may have the registered ones. */
  foundBefore(closures: readonly TracedClosure[]): Function[] {
    if (this.#foundBytes === 0) return []
    return closures.flatMap(({ trace, nodes }) =>
      [...trace.ids].flatMap(([value, id]) =>
        typeof value === 'function' && this.#found.has(value) && nodes[id]?.kind !== 'declared' ? value : [],
      ),
    )
  }

  #find(
    types: readonly Function[],
    options: CaptureOptions,
    users: readonly CaptureTrace[],
  ): { ids: ClassIds; found: Found[] } {
    const found: Found[] = []
    if (types.length === 0) return { ids: this.ids, found }
    const ids = copyOfDeclared(this.ids)
    const seen = new Set(ids.keys())
    const visit = (type: Function): void => {
      if (seen.has(type)) return
      seen.add(type)
      const capture = () => captureSelfContained(type, { ...options, classes: ids }, users)
      const first = capture()
      const used = classesOf(first ? [first.trace] : []).filter(each => each !== type)
      used.forEach(visit)
      // A copy of another class inside this one would fail `instanceof`.
      const closure = used.length === 0 ? first : used.every(each => ids.has(each)) ? capture() : undefined
      if (closure === undefined) return
      const id = idOf(type, closure)
      // Two calls of a function may have made equal classes.
      if (ids.values().some(each => each === id)) return
      ids.set(type, id)
      found.push({ type, id, closure: encodeClosure(closure), trace: closure.trace })
    }
    types.forEach(visit)
    return { ids, found }
  }

  /** Registers all or none. */
  #register(found: readonly Found[], users: readonly CaptureTrace[]): boolean {
    const traces = [...users, ...found.map(({ trace }) => trace)]
    if (found.some(({ trace }) => traces.some(other => other !== trace && sharesObjects(trace, other))))
      return false
    const added = found.filter(({ id }) => !this.classes.some(each => each.id === id))
    const bytes = added.reduce((sum, { closure }) => sum + closure.length, this.#foundBytes)
    if (bytes > FOUND_BYTES_MAX) return false
    this.#foundBytes = bytes
    for (const { type, id, closure } of found) {
      this.#found.add(type)
      this.#declare(type, { id, closure })
    }
    return true
  }

  #declare(type: Function, declared: DeclaredClass): void {
    if (!this.classes.some(({ id }) => id === declared.id)) this.classes.push(declared)
    declareClass(declared.id, type)
    useClasses(this.classes)
  }
}

interface Found extends DeclaredClass {
  type: Function
  trace: CaptureTrace
}

/** Stored rows have ids, which must not change with the folders of packages. */
function idOf(type: Function, closure: CapturedClosure): string {
  const hash = createHash('sha256')
    .update(encodeClosure(closure, { withPlaces: false }))
    .digest('hex')
  return `${type.name}#${hash.slice(0, ID_DIGITS)}`
}
