/**
 * The classes of this thread whose instances stay instances when rows travel. Where jobs are called these are the
 * user's own; where tasks run, those that were built from what travelled. The id says what a class is, so one id
 * means the same class in all jobs.
 */
const ids = new WeakMap<object, string>()
const prototypes = new Map<string, object>()

/**
 * Declares a class from now on. Instances of a class that had the same id before are still written, but no longer
 * made.
 */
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

/** Gives the id of the class whose prototype this is; undefined when the class is not declared. */
export function declaredId(prototype: object): string | undefined {
  return prototypes.size === 0 ? undefined : ids.get(prototype)
}

/**
 * Gives the prototype of a declared class; undefined where nobody has declared it: its instances are plain objects
 * there.
 */
export function declaredPrototype(id: string): object | undefined {
  return prototypes.get(id)
}

/**
 * Gives the id of the declared class that made a value; undefined when that class is only derived from a declared
 * one.
 */
export function classOf(value: object): string | undefined {
  if (prototypes.size === 0) return undefined
  const prototype = Object.getPrototypeOf(value) as object | null
  return prototype === null ? undefined : ids.get(prototype)
}
