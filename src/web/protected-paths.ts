import { fallingBackTo, ShoalError } from '../base/index.ts'
import { normalisePath } from '../dht/client.ts'
import { isInternalPath } from '../node/files/internal-paths.ts'
import type { Mesh } from '../node/index.ts'
import { describeTable } from '../rdd/plan/tables/table-formats.ts'
import { owningTable } from '../rdd/plan/tables/table-outputs.ts'
import { CHECKPOINTS } from '../sql/streams/checkpoint-record.ts'
import type { RequestContext } from './route.ts'

/** The web UI uploads a file to such a folder before it replaces another with it. */
const STAGED_UPLOADS = '/.sessions/upload-'

/** Whether the path is among the temporary files of running programs, which the web UI's listings leave out. */
export function isTemporary(path: string): boolean {
  return path.startsWith('/.') && (isInternalPath(path) || `${path}/`.startsWith('/.checkpoints/'))
}

/**
 * Keeps a request of the web UI from breaking a table, a stream or a running program by changing these paths. Other clients
 * pass, because Spark and others write their tables through the same routes. @throws ACCESS_DENIED, INVALID_PATH
 */
export async function checkPageChange(
  { fs }: Mesh,
  paths: readonly string[],
  { request, signal }: RequestContext,
): Promise<void> {
  if (request.headers['x-shoal'] !== 'page') return
  for (const path of paths.map(each => normalisePath(each))) {
    const reason = path.startsWith(STAGED_UPLOADS) ? undefined : await refusalOf(fs, path, signal)
    if (reason !== undefined) throw new ShoalError('ACCESS_DENIED', { reason }, reason)
  }
}

/** Why the web UI may not write, move or remove this normalised path, with the remedy. Undefined if it may. */
export async function refusalOf(
  fs: Mesh['fs'],
  path: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (isTemporary(path))
    return `${path} belongs to the mesh, which keeps the files of programs there and removes them itself.`
  if (`${path}/`.startsWith(`${CHECKPOINTS}/`))
    return `${path} belongs to the checkpoints of streams. mesh.removeStream() removes one.`
  const namesIn = async (directory: string, limit: number): Promise<string[]> => {
    const entries = await fs
      .ls(directory, { limit, signal })
      .catch(fallingBackTo([], 'NOT_FOUND', 'NOT_A_DIRECTORY', 'INVALID_PATH'))
    return entries.map(({ name }) => name)
  }
  const table = await owningTable(path, { namesIn }, { signal })
  if (table === undefined) return undefined
  const advice =
    table.format === 'Delta'
      ? 'Change its rows with SQL, and remove old files with VACUUM. To remove the table, use DROP TABLE or move its whole folder to the trash.'
      : 'Change it with the program that writes it, or move its whole folder to the trash.'
  return `${path} is inside ${describeTable(table)}, which a change of its files would break. ${advice}`
}
