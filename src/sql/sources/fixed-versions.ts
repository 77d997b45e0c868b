import { posix } from 'node:path'
import { ignoring } from '../../base/errors.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import type { FileResolver } from '../../rdd/plan/ports/job-runner.ts'
import { listingOf, LOG_FOLDER } from '../delta/log/log-files.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'

/** Lets the queries of a transaction read all tables as of one moment, and each view as the first of them has found it. */

/** The definition of a stored view. */
export interface ViewText {
  sql: string
  /** Without it, the text has the meaning that it had up to 0.8.0. */
  sqlVersion?: number | undefined
}

/** What a transaction has read in a directory. It is plain data, since each query may run in another process. */
export type FixedVersion = { type: 'table'; id: string; version: number } | ({ type: 'view' } & ViewText)

/** By directory. The functions below take undefined outside a transaction, where queries read the latest versions. */
export type FixedVersions = Map<string, FixedVersion>

/** The version of a table that is read in place of its latest. @throws SQL_INVALID if that version is gone */
export async function fixedSnapshot(
  files: FileResolver,
  {
    fixedVersions: versions,
    fixedAtMs,
  }: { fixedVersions: FixedVersions | undefined; fixedAtMs?: number | undefined },
  latest: Snapshot,
  { signal }: AbortOptions,
): Promise<Snapshot> {
  const { path, metadata, version } = latest
  const isOpen = fixedAtMs !== undefined && versions?.has(posix.resolve('/', path)) === false
  const first = isOpen ? await versionAt(files, latest, fixedAtMs, { signal }) : version
  const fixed = fix(versions, path, { type: 'table', id: metadata.id, version: first })
  if (fixed.type !== 'table') throw gone(path, fixed)
  const snapshot =
    fixed.version === version
      ? latest
      : await loadSnapshot(files, path, { signal, version: fixed.version }).catch(ignoring('NOT_FOUND'))
  if (snapshot?.metadata.id !== fixed.id) throw gone(path, fixed)
  return snapshot
}

/**
 * The version before the first commit whose file was written after a log time. A commit that was under way then may count as
 * earlier, but one that began after another had ended never counts without that one.
 */
async function versionAt(
  { store }: FileResolver,
  { path, version }: Snapshot,
  atMs: number,
  options: AbortOptions,
): Promise<number> {
  const log = `${path}/${LOG_FOLDER}`
  if (((await store.modifiedMsOf?.(log, options)) ?? Infinity) <= atMs) return version
  const later = (await store.list(log, options)).filter(({ modifiedMs }) => modifiedMs > atMs)
  const { commits } = listingOf(later.map(({ name }) => name))
  const last = commits.values().reduce((least, each) => Math.min(least, each - 1), version)
  if (last >= 0) return last
  throw sqlInvalid(
    `could not serialize access: the table ${posix.basename(path)} was created after this transaction's first query; begin a new one`,
  )
}

/** The query of a view that is read in place of its latest. @throws SQL_INVALID if a table was read at that path */
export function fixedViewText(versions: FixedVersions | undefined, path: string, latest: ViewText): ViewText {
  const fixed = fix(versions, path, { type: 'view', ...latest })
  if (fixed.type !== 'view') throw gone(path, fixed)
  return fixed
}

/** For a path that is neither a table nor a view. @throws SQL_INVALID if the transaction has read one there */
export function checkNotFixed(versions: FixedVersions | undefined, path: string): void {
  const fixed = versions?.get(posix.resolve('/', path))
  if (fixed !== undefined) throw gone(path, fixed)
}

function fix(versions: FixedVersions | undefined, path: string, latest: FixedVersion): FixedVersion {
  return versions === undefined
    ? latest
    : versions.getOrInsertComputed(posix.resolve('/', path), () => latest)
}

function gone(path: string, { type }: FixedVersion): Error {
  return sqlInvalid(
    `could not serialize access: the ${type} ${posix.basename(path)} no longer exists as this transaction has read it; begin a new one`,
  )
}
