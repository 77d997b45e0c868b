import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { cachedSnapshot, loadSnapshot } from '../log/table-log.ts'

/** The latest version of a table, and the revision that its directory had before that was loaded. */
export interface KnownTable {
  snapshot: Snapshot
  revision: string
}

/** A revision never recurs. While a directory has it, the snapshot that was loaded after it is the latest. */
const revisions = new WeakMap<Snapshot, string>()

/**
 * Revalidates a table of the mesh that this process has read before, with a single request unless it has changed.
 * @returns undefined if the path has to be looked up in full
 */
export async function knownTable(
  files: FileResolver,
  path: string,
  { signal }: AbortOptions,
): Promise<KnownTable | undefined> {
  const cached = cachedSnapshot(files, path)
  if (cached === undefined) return undefined
  const revision = await files.store.revisionOf?.(path, { signal })
  if (revision === undefined) return undefined
  const snapshot = revisions.get(cached) === revision ? cached : await loadSnapshot(files, path, { signal })
  if (snapshot === undefined) return undefined
  revisions.set(snapshot, revision)
  return { snapshot, revision }
}
