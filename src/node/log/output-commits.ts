import { randomBytes } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { asFileId, fromWire, type AbortOptions, type FileId, type Transport } from '../../base/index.ts'
import type { OutputMerge } from '../../base/paths/output-layout.ts'
import type { FileEntry } from '../../dht/client.ts'
import { checkSparesTables, storedFilesBelow, type FolderEntry } from '../../rdd/index.ts'
import { isInternalPath } from '../files/internal-paths.ts'
import { attemptOf } from '../run-identity.ts'
import { mergeOutput } from '../messages/log-messages.ts'
import type { MeshLog } from './mesh-log.ts'

const FILE_ID_BYTES = 16
/** Entries that are listed between two turns of the event loop, so that a large directory does not delay heartbeats. */
const PAGE_MAX = 2_000

/** What the peer adds to a client's commit. */
function commitFields({ winner }: { winner: string }): { marker: FileId; writer?: string } {
  const marker = asFileId(randomBytes(FILE_ID_BYTES).toString('hex'))
  // The log fences the commits of a submitted program's old attempts. A commit's id begins with its client's session.
  return attemptOf(winner) === undefined ? { marker } : { marker, writer: winner }
}

/** Publishes the staged files of a client's save atomically, with one log entry. */
export function serveOutputCommits(transport: Transport, meshLog: MeshLog): void {
  transport.handle(mergeOutput, async ({ head, signal }) => {
    await checkCommitSparesTables(meshLog, head, { signal })
    const result = await meshLog.proposeDht(
      { type: 'merge-output', ...head, ...commitFields(head), setsTimes: true },
      { signal },
    )
    if (!result.ok) throw fromWire(result.error)
    return {}
  })
}

/**
 * The last step before the commit of a save is proposed. It finds the tables that were created while the job ran.
 * @param directory Where the files are staged.
 * @throws as `checkSparesTables` does
 */
export async function checkCommitSparesTables(
  meshLog: MeshLog,
  { path, directory, merge }: { path: string; directory: string; merge: OutputMerge },
  { signal }: AbortOptions,
): Promise<void> {
  if (merge.sparesTables !== true || isInternalPath(path)) return
  await meshLog.readBarrier({ signal })
  const { namespace } = meshLog.state
  // A repeated commit has moved its files already.
  if (!namespace.exists(directory)) return
  const page = (folder: string, limit: number, startAfter = ''): FileEntry[] =>
    // The listing of a file is the file itself.
    namespace.exists(folder)
      ? namespace.list(folder, { limit, startAfter }).filter(each => each.path !== folder)
      : []
  const list = async (folder: string): Promise<FolderEntry[]> => {
    const entries: FolderEntry[] = []
    for (;;) {
      await setImmediate(undefined, { signal })
      const listed = page(folder, PAGE_MAX, entries.at(-1)?.name)
      for (const { name, type } of listed) entries.push({ name, isDirectory: type !== 'file' })
      if (listed.length < PAGE_MAX) return entries
    }
  }
  await checkSparesTables(
    { path, mode: merge.mode },
    {
      namesIn: async (folder, limit) => page(folder, limit).map(({ name }) => name),
      filesBelow: (root, options) => storedFilesBelow({ list }, root, options),
    },
    { signal },
  )
}
