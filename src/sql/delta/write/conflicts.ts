import { isDeepStrictEqual } from 'node:util'
import { ShoalError } from '../../../base/errors.ts'
import type { Add } from '../log/actions.ts'
import type { Snapshot } from '../log/snapshot.ts'

/** The table state that a write depends on, for optimistic conflict detection. */
export interface ReadSet {
  snapshot: Snapshot
  /** Selects the files that the write has read or will replace. Absent for an append, which no data change affects. */
  dependsOn?: (file: Add) => boolean
}

/** @throws WRITE_CONFLICT if the write would undo a change that it has not seen, or no longer fits the table */
export function checkConflicts(
  { snapshot, dependsOn }: ReadSet,
  latest: Snapshot | undefined,
): asserts latest is Snapshot {
  const { path, metadata, protocol } = snapshot
  if (latest?.metadata.id !== metadata.id) throw conflict(path, 'it was dropped')
  if (!isDeepStrictEqual([metadata, protocol].map(defined), [latest.metadata, latest.protocol].map(defined)))
    throw conflict(path, 'another write has changed its columns or properties')
  if (dependsOn === undefined) return
  const hasOwn = (some: Snapshot, other: Snapshot): boolean =>
    some.files.entries().some(([file, add]) => !other.files.has(file) && dependsOn(add))
  if (hasOwn(snapshot, latest) || hasOwn(latest, snapshot))
    throw conflict(
      path,
      `another write has changed rows that this one reads or replaces, after version ${snapshot.version}`,
    )
}

export function conflict(path: string, reason: string): ShoalError<'WRITE_CONFLICT'> {
  return new ShoalError(
    'WRITE_CONFLICT',
    { path, expiresAtMs: Date.now() },
    `nothing was written to ${path}: ${reason}. Run the query and the write again`,
  )
}

/** A checkpoint has fields that are undefined where a commit has none. */
function defined(action: object): unknown {
  return JSON.parse(JSON.stringify(action))
}
