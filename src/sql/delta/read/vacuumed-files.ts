import { posix } from 'node:path'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { pathsOf, type Snapshot } from '../log/snapshot.ts'
import { isMissing } from '../log/table-files.ts'
import { loadSnapshot } from '../log/table-log.ts'

export interface VersionOptions extends AbortOptions {
  /** The reader has not named a version. */
  isLatest: boolean
}

/** Maps a path relative to the table to its path in the trash. */
type Trashed = ReadonlyMap<string, string>

/**
 * A query that began on the latest version opens its files later, perhaps after other steps have run. If a write has replaced
 * some in between, and VACUUM has removed them, `attempt` is repeated with their paths in the trash.
 */
export async function withTrashFallback<T>(
  resolver: FileResolver,
  snapshot: Snapshot,
  { isLatest, signal }: VersionOptions,
  attempt: (trashed: Trashed) => Promise<T>,
): Promise<T> {
  for (let trashed: Trashed = new Map(); ;) {
    try {
      return await attempt(trashed)
    } catch (error) {
      if (!isLatest || !isMissing(error) || !snapshot.path.startsWith('/')) throw error
      // A running VACUUM may have moved more files since the last attempt.
      const more = await vacuumed(resolver, snapshot, { signal })
      if (more.size <= trashed.size) throw error
      trashed = more
    }
  }
}

/** Finds the snapshot's files in the trash. Files that are still live are excluded: they were lost, not vacuumed. */
async function vacuumed(
  resolver: FileResolver,
  { path: table, metadata, files }: Snapshot,
  options: AbortOptions,
): Promise<Trashed> {
  const found = new Map<string, string>()
  const latest = await loadSnapshot(resolver, table, options)
  if (latest?.metadata.id !== metadata.id) return found
  const live = new Set(latest.files.values().flatMap(add => pathsOf(table, add)))
  const replaced = [...files.values()].flatMap(add => pathsOf(table, add)).filter(name => !live.has(name))
  if (replaced.length === 0) return found
  const removals = (await resolver.store.trash?.(options)) ?? []
  const places = new Map(removals.map(({ path, trashPath }) => [path, trashPath]))
  const root = posix.resolve(table)
  for (const name of replaced) {
    const file = `${root}/${name}`
    let removed = file
    while (removed.length > root.length && !places.has(removed)) removed = posix.dirname(removed)
    if (removed.length > root.length) found.set(name, places.get(removed)! + file.slice(removed.length))
  }
  return found
}
