/** The classes whose instances this thread has encoded as plain objects, so that somebody can warn of it. */
const met = new Set<object>()
/** A class that is made for each row must not fill the memory. */
const MET_MAX = 16

export function noteUndeclared(prototype: object): void {
  if (met.size < MET_MAX) met.add(prototype)
}

/** Gives the names of those that were met since the last call. */
export function takeUndeclared(): string[] {
  const types: unknown[] = Array.from(
    met,
    prototype => Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value,
  )
  met.clear()
  // Object and the errors of the language arrive as what they are, also from another realm.
  return types.flatMap(type =>
    typeof type === 'function' && !Function.prototype.toString.call(type).endsWith('[native code] }')
      ? [type.name]
      : [],
  )
}
