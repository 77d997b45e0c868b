import { hasCode, ShoalError } from '../../base/errors.ts'
import { escapeGlob } from '../../base/paths/glob.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { origin } from '../lineage/builders.ts'
import { builtin, type Lineage } from '../lineage/lineage.ts'
import type { FoundFile } from '../plan/inputs/file-layout.ts'
import type { FileResolver } from '../plan/ports/job-runner.ts'
import type { Plan, StoredFile } from '../plan/plan.ts'

/** Nothing can recompute the part files of a checkpoint or of a query's stored result, so a lost one is an error. */

const CHECKPOINT = 'checkpoint'
export const STORED_RESULT = 'stored result'
const RESTORE = 'Restore it (`shoal fs undelete`), or build the RDD again from its sources'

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
    find: async resolve => ({ files: savedAmong(await resolve().catch(explainLostDirectory), saved) }),
  }
}

function explainLostDirectory(error: unknown): never {
  if (!hasCode(error, 'NOT_FOUND')) throw error
  const message = `a checkpoint is lost, and its lineage was truncated: ${error.message}. ${RESTORE}`
  throw new ShoalError(error.code, error.details, message, { cause: error })
}

function savedAmong(found: readonly FoundFile[], saved: readonly FoundFile[]): FoundFile[] {
  const byPath = new Map(found.map(file => [file.path, file]))
  return saved.map((part, partition) => {
    const file = byPath.get(part.path)
    // An append keeps the file's id.
    if (file?.fileId === part.fileId && sizeOf(file) === sizeOf(part)) return file
    const problem = `${part.path} was ${file === undefined ? 'removed' : 'replaced'}`
    throw new ShoalError(
      'CHECKPOINT_LOST',
      { partition, operator: CHECKPOINT },
      `partition ${partition} of a checkpoint is lost, and its lineage was truncated: ${problem}. ${RESTORE}`,
    )
  })
}

function sizeOf({ blocks }: StoredFile): number {
  return blocks.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** Names the cause if a job has failed because it could not read such a part. The error keeps its code. */
export function explainLostPart(error: unknown, { nodes }: Plan): unknown {
  if (!hasCode(error, 'BLOCK_UNAVAILABLE')) return error
  // The error names the file, or a block, whose id begins with that of its file.
  const named = error.details.path
  for (const node of nodes) {
    if (node.op !== 'files' || (node.label !== CHECKPOINT && node.label !== STORED_RESULT)) continue
    const part = node.files.find(({ path, fileId }) => named === path || named.startsWith(fileId))
    if (part === undefined) continue
    const owner = node.label === CHECKPOINT ? 'a checkpoint' : "a query's stored result"
    const message =
      `a part of ${owner} is lost: ${part.path} cannot be read (${error.message}). ` +
      'If peers are down, start them; otherwise build the dataset again from its sources'
    return new ShoalError(error.code, error.details, message, { cause: error })
  }
  return error
}
