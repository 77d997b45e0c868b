const EMPTY: readonly unknown[] = []

/**
 * Makes an empty array that keeps numbers unboxed as long as it gets nothing else. A literal would not: V8 remembers
 * what earlier arrays of the same literal came to hold. Code that all jobs share reads such an array with `at()`, since
 * `[]` converts it to the most general kind that this code has met. Hot code appends by index: V8 stops inlining
 * a `push` that has once changed the kind of its array.
 */
export function freshArray(): unknown[] {
  return EMPTY.slice()
}
