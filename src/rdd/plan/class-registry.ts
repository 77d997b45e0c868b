import { createHash } from 'node:crypto'
import { ShoalError } from '../../base/errors.ts'
import {
  captureDeclared,
  captureSelfContained,
  classesOf,
  copyOfDeclared,
  declaredIn,
  sharesObjects,
  encodeClosure,
  checkSerializableClass,
  type CapturedClosure,
  type CaptureOptions,
  type CaptureTrace,
  type PackageDependency,
  type TracedClosure,
} from '../../closure/index.ts'
import {
  declareClass,
  declaredId,
  declaredPrototype,
  takeUndeclared,
  useClasses,
  watchEncoded,
} from '../../rows/index.ts'

/** A registered class, serialized for plans. */
export interface DeclaredClass {
  /** Name and hash: the same text and captured values give the same id. */
  id: string
  closure: Uint8Array
}

interface EncodedRows<T> {
  result: T
  /** Those of the classes that the instances keep. */
  ids: ReadonlySet<string>
  /** The classes whose instances have become plain objects. */
  lost: Function[]
}

type ClassIds = ReadonlyMap<Function, string>

const ID_DIGITS = 16
/** Bounds the found classes of a context. Further ones are copied with the functions that use them. */
const FOUND_BYTES_MAX = 256 * 1024

/**
 * The classes of one context whose instances keep their methods when rows are serialized: those that `registerClass()` has
 * declared, and the self-contained ones that were *found* in functions and values. Every plan carries the former. It
 * carries only those found classes that its lineage reaches, because other users can read the values that they capture.
 */
export class ClassRegistry {
  readonly classes: DeclaredClass[] = []
  readonly packages: PackageDependency[] = []
  /** A class uses a package or a result of `everywhere`, so workers must be prepared even for a job without functions. */
  needsModules = false
  /** Closures refer to a registered class by id, so that all functions and rows of a job share one class object. */
  readonly ids = new Map<Function, string>()
  /** The found classes that this context's object files may have instances of. */
  readonly saved = new Set<string>()
  readonly #found = new WeakSet<Function>()
  /** By id, with the ids of the classes that each uses. */
  readonly #foundById = new Map<string, { type: Function; uses: readonly string[] }>()
  #foundBytes = 0

  get hasFound(): boolean {
    return this.#foundBytes > 0
  }

  /** What a plan carries if it reaches the classes with these ids. */
  sentWith(ids: Iterable<string>): DeclaredClass[] {
    const sent = new Set([...this.ids.values(), ...ids])
    for (const id of sent) for (const used of this.#foundById.get(id)?.uses ?? []) sent.add(used)
    return this.classes.filter(({ id }) => sent.has(id))
  }

  /**
   * Workers would give earlier instances the earlier class, whose methods read other values and which fails `instanceof`.
   * @throws CLOSURE_REFUSED if one of these found classes would get another id now
   */
  checkUnchanged(ids: Iterable<string>, options: CaptureOptions): void {
    for (const id of ids) {
      const type = this.#foundById.get(id)?.type
      if (type === undefined || this.#find([type], options, []).ids.get(type) === id) continue
      const reason =
        `the class ${type.name}, or a value that it uses, has changed since it was stored with rows or a broadcast ` +
        'that this job reads; keep what changes in a field, or pass it to the methods as an argument'
      throw new ShoalError('CLOSURE_REFUSED', { variable: type.name, reason }, reason)
    }
  }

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

  /** Encodes rows. If that has met self-contained classes, it registers them, and encodes the rows again. */
  encodeWithFound<T>(options: CaptureOptions, encode: () => T): EncodedRows<T> {
    const attempt = (): EncodedRows<T> => {
      using watch = watchEncoded()
      takeUndeclared()
      return { result: encode(), ids: watch.ids, lost: takeUndeclared() }
    }
    const first = attempt()
    // A class that was found earlier may have changed.
    const kept = [...first.ids].flatMap(id => declaredPrototype(id)?.constructor ?? [])
    return this.#addFound([...first.lost, ...kept], options) ? attempt() : first
  }

  /** @returns whether instances now have other ids */
  #addFound(types: readonly Function[], options: CaptureOptions): boolean {
    const { found } = this.#find(types, options, [])
    const isNew = found.some(({ type, id }) => declaredId(type.prototype) !== id)
    return found.length > 0 && this.#register(found, []) && isNew
  }

  /** The classes that these closures bring themselves, although earlier rows or broadcasts may have the registered ones. */
  foundBefore(closures: readonly TracedClosure[]): Function[] {
    if (!this.hasFound) return []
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
      found.push({
        type,
        id,
        closure: encodeClosure(closure),
        trace: closure.trace,
        uses: declaredIn(closure.nodes),
      })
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
    for (const { type, id, closure, uses } of found) {
      this.#found.add(type)
      this.#foundById.set(id, { type, uses })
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
  uses: string[]
}

/** Stored rows have ids, which must not change with the folders of packages. */
function idOf(type: Function, closure: CapturedClosure): string {
  const hash = createHash('sha256')
    .update(encodeClosure(closure, { withPlaces: false }))
    .digest('hex')
  return `${type.name}#${hash.slice(0, ID_DIGITS)}`
}
