import { hasCode } from '../../../base/errors.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { pathsOf, type Snapshot } from '../log/snapshot.ts'
import { filesBelow, isMissing } from '../log/table-files.ts'
import { loadSnapshot } from '../log/table-log.ts'
import { conflict } from './conflicts.ts'

type Context = AbortOptions & { files: FileResolver }

/**
 * While a write runs, another may replace files that it has yet to read, and VACUUM may remove them. They are then gone
 * for good if the trash is emptied, or if there is none, as in `createLocal()`. A later version does not need them.
 *
 * The error of a task names only a block, so the table decides whether this has happened. If a live file is lost too,
 * the next attempt reports it.
 * @param base The version on which the failed attempt began.
 * @returns a WRITE_CONFLICT if it has happened, and otherwise the given error
 */
export async function asVacuumConflict(
  failure: unknown,
  base: Snapshot | undefined,
  context: Context,
): Promise<unknown> {
  if (base === undefined || !(hasCode(failure, 'NOT_FOUND') || hasCode(failure, 'BLOCK_UNAVAILABLE')))
    return failure
  // A failed check must not hide the error of the write.
  if (!(await hasVacuumedFiles(base, context).catch(() => false))) return failure
  const reason = `VACUUM has removed files that another write replaced after version ${base.version}`
  return conflict(base.path, reason, { cause: failure })
}

/** Whether a file of this version or a later one has been replaced, and no longer exists. */
async function hasVacuumedFiles(base: Snapshot, { files, signal }: Context): Promise<boolean> {
  const { path } = base
  const latest = await loadSnapshot(files, path, { signal })
  if (latest?.metadata.id !== base.metadata.id) return false
  // The check for conflicts also reads the files that others have added since.
  const removedSince = latest.tombstones
    .entries()
    .filter(([key, remove]) => base.tombstones.get(key)?.deletionTimestamp !== remove.deletionTimestamp)
    .map(([, remove]) => remove)
  const used = new Set([...base.files.values(), ...removedSince].flatMap(action => pathsOf(path, action)))
  const live = new Set(latest.files.values().flatMap(add => pathsOf(path, add)))
  const replaced = [...used].filter(file => !live.has(file))
  return await filesBelow(files, path, replaced, { signal }).then(() => false, isMissing)
}
