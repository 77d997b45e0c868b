import { ShoalError } from '../../base/errors.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import type { FileResolver } from '../../rdd/plan/ports/job-runner.ts'
import { listingOf, LOG_FOLDER, paddedVersion } from '../delta/log/log-files.ts'
import type { CheckpointHead, TablePosition } from './checkpoint-record.ts'

/** The position of a checkpoint that is to take all versions of a table that does not exist yet. */
export const BEFORE_CREATION: TablePosition = { version: 0, doneFiles: 0 }

export function awaitsTable({ doneFiles, digest }: TablePosition): boolean {
  return doneFiles === 0 && digest === undefined
}

/** The versions that a table's checkpoint has yet to process. The initial content counts as one. @throws NOT_FOUND */
export async function waitingVersions(
  files: FileResolver,
  { source: { name: path }, position, unfinished }: CheckpointHead,
  { signal }: AbortOptions,
): Promise<number> {
  const version = (position ?? unfinished?.position)?.version
  const startAfter = paddedVersion(version ?? 0)
  const names = await files.namesIn?.(`${path}/${LOG_FOLDER}`, Infinity, { signal, startAfter })
  const { latest } = listingOf(names ?? [])
  if (version === undefined) return latest === undefined ? 0 : 1
  if (latest === undefined && position !== undefined && awaitsTable(position)) return 0
  if (latest === undefined) throw new ShoalError('NOT_FOUND', { path }, `${path} was dropped or replaced`)
  return latest - version + (position === undefined || position.doneFiles !== undefined ? 1 : 0)
}
