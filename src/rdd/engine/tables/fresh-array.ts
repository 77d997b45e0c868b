const EMPTY: readonly unknown[] = []

/**
 * Creates an empty array that stores numbers unboxed until it gets another type. A literal would not, because V8 tracks
 * the elements kind by allocation site. Code that all jobs share must read it with `at()`, since `[]` converts it to
 * the most general kind seen there. Hot code appends by index: V8 stops inlining a `push` that has once changed the
 * kind.
 */
export function freshArray(): unknown[] {
  return EMPTY.slice()
}
