import { posix } from 'node:path'
import type { JobLabels } from '../../../rdd/plan/ports/job-runner.ts'
import type { Snapshot } from '../log/snapshot.ts'

/** A source keeps its version of a table, which surprises a program that has written to the table since. */

/** The newest version of each table that a connection has committed. */
export type CommittedVersions = Map<string, number>

type Check = (versions: ReadonlyMap<string, number> | undefined) => void

interface Watch {
  /** What was committed when the action began. A write that overtakes an action does not make it stale. */
  before: ReadonlyMap<string, number>
  /** One for each table that the action reads. */
  checks: Set<Check>
}

const watches = new WeakMap<object, Watch>()

/** All steps of an action have the same labels, if it has any. */
interface ActionOptions {
  labels?: JobLabels
}

/** Call before an action looks up its sources. @returns a function that checks them again, for later actions */
export function watchReads(committed: CommittedVersions, action: ActionOptions): () => void {
  const newWatch = (): Watch => ({ before: new Map(committed), checks: new Set() })
  const { checks } = watches.getOrInsertComputed(action.labels ?? action, newWatch)
  return () => {
    for (const check of checks) check(committed)
  }
}

export function recordCommit(committed: CommittedVersions, table: Snapshot, version: number): void {
  const key = keyOf(table)
  committed.set(key, Math.max(version, committed.get(key) ?? 0))
}

/** Returns a function that warns, at most once, if a watched action follows a commit of a later version. */
export function staleReadCheck(
  table: Snapshot,
  warn: (text: string) => void,
): (action: ActionOptions) => void {
  const { path, version } = table
  let hasWarned = false
  const check: Check = versions => {
    const written = versions?.get(keyOf(table)) ?? version
    if (hasWarned || written <= version) return
    hasWarned = true
    warn(
      `${path} is read at version ${version}, although this connection has since written version ${written}, because a ` +
        `DataFrame keeps the version that its first action found: call mesh.read or mesh.sql() again after ` +
        `the write, or keep these rows without this warning with mesh.read.table(name, { version: ${version} })`,
    )
  }
  return action => {
    const watch = watches.get(action.labels ?? action)
    watch?.checks.add(check)
    check(watch?.before)
  }
}

/** A copy of a table has the same id, and a table that is created again has the same path. */
function keyOf({ path, metadata }: Snapshot): string {
  return posix.join(path, metadata.id)
}
