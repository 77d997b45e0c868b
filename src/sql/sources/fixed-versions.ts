import { posix } from 'node:path'
import { ignoring } from '../../base/errors.ts'
import { getOrInsert } from '../../base/maps.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import type { FileResolver } from '../../rdd/plan/job-runner.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'

/** Lets the queries of a transaction read each table and view as the first of them has found it. */

/** It is JSON, because each query may run in another process. */
export type FixedVersion = { type: 'table'; id: string; version: number } | { type: 'view'; sql: string }

/** By the resolver of a context, and then by directory. The queries of other contexts read the latest versions. */
export const fixedVersions = new WeakMap<FileResolver, Map<string, FixedVersion>>()

/** The version of a table that is read in place of its latest. @throws SQL_INVALID if that version is gone */
export async function fixedSnapshot(
  files: FileResolver,
  latest: Snapshot,
  { signal }: AbortOptions,
): Promise<Snapshot> {
  const { path, metadata, version } = latest
  const fixed = fix(files, path, { type: 'table', id: metadata.id, version })
  if (fixed.type !== 'table') throw gone(path, fixed)
  const snapshot =
    fixed.version === version
      ? latest
      : await loadSnapshot(files, path, { signal, version: fixed.version }).catch(ignoring('NOT_FOUND'))
  if (snapshot?.metadata.id !== fixed.id) throw gone(path, fixed)
  return snapshot
}

/** The same for the query of a view. */
export function fixedViewSql(files: FileResolver, path: string, latest: string): string {
  const fixed = fix(files, path, { type: 'view', sql: latest })
  if (fixed.type !== 'view') throw gone(path, fixed)
  return fixed.sql
}

/** For a path that is neither a table nor a view. @throws SQL_INVALID if the transaction has read one there */
export function checkNotFixed(files: FileResolver, path: string): void {
  const fixed = fixedVersions.get(files)?.get(posix.resolve('/', path))
  if (fixed !== undefined) throw gone(path, fixed)
}

function fix(files: FileResolver, path: string, latest: FixedVersion): FixedVersion {
  const versions = fixedVersions.get(files)
  return versions === undefined ? latest : getOrInsert(versions, posix.resolve('/', path), () => latest)
}

function gone(path: string, { type }: FixedVersion): Error {
  return sqlInvalid(
    `could not serialize access: the ${type} ${posix.basename(path)} no longer exists as this transaction has read it; begin a new one`,
  )
}
