import { posix } from 'node:path'
import { ignoring } from '../../base/errors.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import type { FileResolver } from '../../rdd/plan/job-runner.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'

/** Lets the queries of a transaction read each table and view as the first of them has found it. */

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
  versions: FixedVersions | undefined,
  latest: Snapshot,
  { signal }: AbortOptions,
): Promise<Snapshot> {
  const { path, metadata, version } = latest
  const fixed = fix(versions, path, { type: 'table', id: metadata.id, version })
  if (fixed.type !== 'table') throw gone(path, fixed)
  const snapshot =
    fixed.version === version
      ? latest
      : await loadSnapshot(files, path, { signal, version: fixed.version }).catch(ignoring('NOT_FOUND'))
  if (snapshot?.metadata.id !== fixed.id) throw gone(path, fixed)
  return snapshot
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
