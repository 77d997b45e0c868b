import { posix } from 'node:path'
import type { AbortOptions } from '../../../base/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/job-runner.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { isMissing } from '../log/table-files.ts'
import { loadSnapshot } from '../log/table-log.ts'

export interface VersionOptions extends AbortOptions {
  /** The reader has not named a version. */
  isLatest: boolean
}

/** Paths in the trash, by the path below the table. */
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
      // A VACUUM that is under way moves more of them.
      const more = await vacuumed(resolver, snapshot, { signal })
      if (more.size <= trashed.size) throw error
      trashed = more
    }
  }
}

/** A file that the table still has was lost, not vacuumed. */
async function vacuumed(
  resolver: FileResolver,
  { path: table, metadata, files }: Snapshot,
  options: AbortOptions,
): Promise<Trashed> {
  const found = new Map<string, string>()
  const latest = await loadSnapshot(resolver, table, options)
  if (latest?.metadata.id !== metadata.id) return found
  const replaced = [...files.keys()].filter(name => !latest.files.has(name))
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
