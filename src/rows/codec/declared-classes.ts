/**
 * This thread's registered classes, whose instances keep their prototype through serialization: the user's own on the
 * requester, and deserialized copies on workers. Ids are content hashes, so an id means the same class in all jobs.
 */
const ids = new WeakMap<object, string>()
const prototypes = new Map<string, object>()
/** The ids of the current program's classes, by the name that an id begins with. */
let idsByName = new Map<string, string[]>()
const watchers = new Set<Set<string>>()

/** Registers a class. Instances of an earlier class with this id can still be encoded, but decode as the new one. */
export function declareClass(id: string, type: Function): void {
  const prototype: unknown = type.prototype
  if (typeof prototype !== 'object' || prototype === null)
    throw new TypeError(`${type.name} has no prototype`)
  ids.set(prototype, id)
  prototypes.set(id, prototype)
}

export function isDeclared(id: string): boolean {
  return prototypes.has(id)
}

/** The id of the registered class with this prototype, if any. */
export function declaredId(prototype: object): string | undefined {
  return prototypes.size === 0 ? undefined : ids.get(prototype)
}

/** Undefined if the class is not registered in this thread, where its instances then decode as plain objects. */
export function declaredPrototype(id: string): object | undefined {
  return prototypes.get(id)
}

/** Says which of the registered classes belong to the program that this thread now works for. */
export function useClasses(classes: readonly { id: string }[]): void {
  idsByName = Map.groupBy(
    classes.map(({ id }) => id),
    nameOf,
  )
}

/**
 * The prototype for a decoded row. An id changes with the text, the folder and the compiler of its class, so a stored row
 * falls back to the program's only class of the same name.
 */
export function rowPrototype(id: string): object | undefined {
  const [current = id, other] = prototypes.has(id) ? [] : (idsByName.get(nameOf(id)) ?? [])
  return prototypes.get(other === undefined ? current : id)
}

function nameOf(id: string): string {
  return id.slice(0, id.lastIndexOf('#'))
}

/** The id of a value's registered class. A subclass of a registered class does not count. */
export function classOf(value: object): string | undefined {
  if (prototypes.size === 0) return undefined
  const prototype = Object.getPrototypeOf(value) as object | null
  return prototype === null ? undefined : ids.get(prototype)
}

/** Collects the ids of the classes whose instances this thread encodes, until it is disposed. */
export function watchEncoded(): Disposable & { ids: ReadonlySet<string> } {
  const encoded = new Set<string>()
  watchers.add(encoded)
  return { ids: encoded, [Symbol.dispose]: () => watchers.delete(encoded) }
}

export function noteEncoded(id: string): void {
  for (const encoded of watchers) encoded.add(id)
}
