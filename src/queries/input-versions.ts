import type { QueryInput } from '../sql/serving.ts'

/** Decides whether a result is still valid. It has no state and does no I/O. */

/** In every time zone, days begin at a multiple of this. */
const QUARTER_HOUR_MS = 900_000

/** What the peer knows at one moment. */
export interface Present {
  /** What `now()` returns to the request, which may be the start of its transaction. */
  nowMs: number
  revisionOf(path: string): string | undefined
}

/** The version that an input had just before a query read it. */
export interface InputVersion {
  input: QueryInput
  version: string
}

/** Undefined if a change could go unnoticed. A missing table, for one, may be created, read and dropped again. */
export function versionOf(input: QueryInput, present: Present): string | undefined {
  if (input.kind === 'directory') return present.revisionOf(input.path)
  if (input.kind === 'candidate') return present.revisionOf(input.path) ?? 'missing'
  return input.kind === 'date' ? String(Math.floor(present.nowMs / QUARTER_HOUR_MS)) : undefined
}

/** It also decides for a query that still runs, because that reads its remaining inputs later than now. */
export function areCurrent(versions: readonly InputVersion[], present: Present): boolean {
  return versions.every(({ input, version }) => versionOf(input, present) === version)
}
