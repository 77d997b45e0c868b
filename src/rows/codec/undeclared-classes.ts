/** The classes whose instances this thread has encoded as plain objects, for a later warning. */
const seen = new Set<object>()
/** Bounds memory if a program creates a class per row. */
const SEEN_MAX = 16

export function recordUndeclared(prototype: object): void {
  if (seen.size < SEEN_MAX) seen.add(prototype)
}

/** Returns and clears the recorded classes. */
export function takeUndeclared(): Function[] {
  const types: unknown[] = Array.from(
    seen,
    prototype => Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value,
  )
  seen.clear()
  // Object and built-in errors keep their type, even from another realm.
  return types.flatMap(type =>
    typeof type === 'function' && !Function.prototype.toString.call(type).endsWith('[native code] }')
      ? [type]
      : [],
  )
}
