import { hasCode, ShoalError } from '../../base/errors.ts'
import { escapeGlob } from '../../base/glob.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { origin } from '../lineage/builders.ts'
import { builtin, type Lineage } from '../lineage/lineage.ts'
import type { FoundFile } from '../plan/inputs/file-layout.ts'
import type { FileResolver } from '../plan/job-runner.ts'
import type { Plan, StoredFile } from '../plan/plan.ts'

/** Nothing can recompute the part files of a checkpoint or of a query's stored result, so a lost one is an error. */

const CHECKPOINT = 'checkpoint'
export const STORED_RESULT = 'stored result'

/**
 * Reads the checkpoint that has just been saved in a directory. Like any source, it finds its files at the first read. It
 * then takes only those that were saved, and needs all of them.
 */
export async function checkpointSource(
  files: FileResolver,
  directory: string,
  { signal }: AbortOptions,
): Promise<Lineage & { op: 'files' }> {
  const paths = [escapeGlob(directory)]
  const saved = await files.resolveFiles(paths, { signal })
  return {
    op: 'files',
    ...origin(CHECKPOINT),
    paths,
    layout: { by: 'file' },
    read: builtin('readObjects'),
    find: async resolve => ({ files: savedAmong(await resolve().catch(noneIfGone), saved) }),
  }
}

function noneIfGone(error: unknown): FoundFile[] {
  if (hasCode(error, 'NOT_FOUND')) return []
  throw error
}

function savedAmong(found: readonly FoundFile[], saved: readonly FoundFile[]): FoundFile[] {
  const byPath = new Map(found.map(file => [file.path, file]))
  return saved.map((part, partition) => {
    const file = byPath.get(part.path)
    // A file that was restored from a copy has another id, so only the size is compared.
    if (file !== undefined && sizeOf(file) === sizeOf(part)) return file
    throw checkpointLost(
      partition,
      `${part.path} was ${file === undefined ? 'removed' : 'replaced'}`,
      'Restore the file (`shoal fs undelete`), or build the RDD again from its sources',
    )
  })
}

function sizeOf({ blocks }: StoredFile): number {
  return blocks.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Names the cause if a job has failed because it could not read such a part. Otherwise it returns the same error. */
export function explainLostPart(error: unknown, { nodes }: Plan): unknown {
  if (!hasCode(error, 'BLOCK_UNAVAILABLE')) return error
  // The error names the file, or a block, whose id begins with that of its file.
  const named = error.details.path
  for (const node of nodes) {
    if (node.op !== 'files' || (node.label !== CHECKPOINT && node.label !== STORED_RESULT)) continue
    const partition = node.files.findIndex(({ path, fileId }) => named === path || named.startsWith(fileId))
    if (partition < 0) continue
    const problem = `${node.files[partition]!.path} cannot be read (${error.message})`
    const remedy = 'If peers are down, start them; otherwise build'
    if (node.label === CHECKPOINT)
      return checkpointLost(partition, problem, `${remedy} the RDD again from its sources`, { cause: error })
    const message = `a part of a query's stored result is lost: ${problem}. ${remedy} the query again`
    return new ShoalError(error.code, error.details, message, { cause: error })
  }
  return error
}

function checkpointLost(
  partition: number,
  problem: string,
  remedy: string,
  options?: ErrorOptions,
): ShoalError<'CHECKPOINT_LOST'> {
  return new ShoalError(
    'CHECKPOINT_LOST',
    { partition, operator: CHECKPOINT },
    `partition ${partition} of a checkpoint is lost, and its lineage was truncated: ${problem}. ${remedy}`,
    options,
  )
}
