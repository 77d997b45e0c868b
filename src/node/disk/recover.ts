import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { ShoalError, type MeshId, type PeerId } from '../../base/index.ts'
import { markRestored, salvageLog, forceSoleVoter, setAside } from '../../gossip/index.ts'
import { DataDirectory, readMeshRecord, type MeshRecord } from './data-directory.ts'
import { isSameLineage, loadIdentity, nextGeneration } from '../../net/index.ts'
import { lockHolder } from './process-lock.ts'

/** What `shoal recover` could read of a peer's data directory. Reading changes nothing. */
export interface DirectoryReport {
  directory: string
  meshId: MeshId
  name: string
  peerId: PeerId
  /** The process that has the directory locked, if any. */
  pid?: number
  term: number
  votedFor?: PeerId
  lastIndex: number
  lastTerm: number
  /** Entries up to this index are known to be committed. Later ones may be. */
  committedAtLeast: number
  voters: readonly PeerId[]
  isDamaged: boolean
  /** True if the peer lost its log and has not yet recovered, so its entries may be stale. */
  forgot: boolean
  /** Set for a temporary peer, from which no mesh can be recovered. */
  temporary?: boolean
}

/** @throws DATA_DIR_INVALID when it is not a peer's directory */
export async function inspectDirectory(path: string): Promise<DirectoryReport> {
  const { meshId, name, temporary } = await meshOf(path)
  const { id } = await loadIdentity(path)
  const log = await salvageLog(join(path, 'meta'))
  const holder = await lockHolder(path)
  const votedFor = log.hardState?.votedFor
  return {
    directory: path,
    meshId,
    name,
    peerId: id,
    ...(holder !== undefined && { pid: holder.pid }),
    term: log.hardState?.term ?? 0,
    ...(votedFor !== undefined && { votedFor }),
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
    committedAtLeast: log.snapshot?.index ?? 0,
    voters: log.voters,
    isDamaged: log.isDamaged,
    forgot: log.forgot,
    ...(temporary === true && { temporary }),
  }
}

/**
 * Recovers from the permanent loss of a majority, like etcd's `--force-new-cluster`. This peer becomes the only voter
 * of a new mesh generation, with the readable part of its log. Peers of the old generation are then refused, and
 * entries that only the lost peers had acknowledged are gone. It is safe to rerun after an interruption.
 * @throws DATA_DIR_LOCKED while the peer runs, DATA_DIR_INVALID
 */
export async function recoverMesh(
  path: string,
  wallMs = Date.now(),
): Promise<{ meshId: MeshId; was: MeshId }> {
  const before = await meshOf(path)
  checkRecoverable(before)
  await using directory = await DataDirectory.open(path)
  const { id } = await loadIdentity(path)
  const meshId = nextGeneration(before.meshId)
  // This comes first. Else a crash could leave a peer that leads alone in the old generation of the mesh.
  await directory.writeMesh({ ...before, meshId, recoveredFrom: before.meshId })
  await forceSoleVoter(directory.metaPath, id, wallMs)
  return { meshId, was: before.meshId }
}

/** @throws CONFIG_INVALID for a temporary peer, which must not become a voter */
export function checkRecoverable({ name, temporary }: Pick<MeshRecord, 'name' | 'temporary'>): void {
  if (temporary !== true) return
  const reason = `${name} is a temporary peer, which cannot found a mesh: use the directory of a permanent peer`
  throw new ShoalError('CONFIG_INVALID', { option: 'recover', reason }, reason)
}

/**
 * Moves a surviving peer into the recovered generation. It keeps its id and blocks, and fetches the log again.
 * @throws DATA_DIR_LOCKED, MESH_MISMATCH if `meshId` is not another generation of its mesh
 */
export async function rejoinMesh(path: string, meshId: MeshId, wallMs = Date.now()): Promise<void> {
  const before = await meshOf(path)
  if (!isSameLineage(before.meshId, meshId) || before.meshId === meshId) {
    const text = `${path} belongs to mesh ${before.meshId}, of which ${meshId} is not another generation`
    throw new ShoalError('MESH_MISMATCH', { mine: before.meshId, theirs: meshId }, text)
  }
  await using directory = await DataDirectory.open(path)
  await setAside(directory.metaPath, `of generation ${before.meshId}, which was given up`, wallMs)
  await directory.writeMesh({ ...before, meshId, recoveredFrom: before.meshId })
}

/**
 * Marks a directory as restored from a backup, before its peer starts. The peer cannot vote until it has caught up.
 * @throws DATA_DIR_LOCKED, DATA_DIR_INVALID
 */
export async function noteRestored(path: string, wallMs = Date.now()): Promise<void> {
  await meshOf(path)
  await using directory = await DataDirectory.open(path)
  await markRestored(directory.metaPath, wallMs)
}

async function meshOf(path: string): Promise<MeshRecord> {
  const record = existsSync(path) ? await readMeshRecord(path) : undefined
  if (record !== undefined) return record
  const reason = 'it belongs to no mesh'
  throw new ShoalError(
    'DATA_DIR_INVALID',
    { directory: path, reason },
    `${path} is not a peer's directory: ${reason}. Name the one that \`shoal peer --data\` was given, or .shoal/peers/NAME`,
  )
}
