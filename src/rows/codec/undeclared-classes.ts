/** The classes whose instances this thread has encoded as plain objects, for a later warning. */
const met = new Set<object>()
/** Bounds memory if a program creates a class per row. */
const MET_MAX = 16

export function noteUndeclared(prototype: object): void {
  if (met.size < MET_MAX) met.add(prototype)
}

/** Returns and clears the names of the recorded classes. */
export function takeUndeclared(): string[] {
  const types: unknown[] = Array.from(
    met,
    prototype => Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value,
  )
  met.clear()
  // Object and built-in errors keep their type, even from another realm.
  return types.flatMap(type =>
    typeof type === 'function' && !Function.prototype.toString.call(type).endsWith('[native code] }')
      ? [type.name]
      : [],
  )
}
