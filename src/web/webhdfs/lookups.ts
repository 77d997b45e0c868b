import { ignoring } from '../../base/index.ts'
import { FILE_DEFAULTS, REPLICATION, type FileEntry } from '../../dht/index.ts'
import { WEBHDFS } from '../config.ts'
import { json, type Reply } from '../route.ts'
import type { Call } from './call.ts'
import { fileStatus, DEFAULT_OWNER } from './file-status.ts'
import { remoteException } from './remote-exception.ts'

/** Read-only metadata operations. */

const NO_QUOTA = -1

export async function getFileStatus({ fs, path, signal }: Call): Promise<Reply> {
  return json({ FileStatus: fileStatus(await fs.stat(path, { signal })) })
}

/** A large directory is sent page by page, so that it neither fills the memory nor holds up the peer. */
export async function listStatus({ fs, path, signal }: Call): Promise<Reply> {
  const limit = WEBHDFS.listedMax
  let page = await fs.ls(path, { limit, signal })
  if (page.length < limit) return json(fileStatuses(path, page))
  async function* pieces(): AsyncGenerator<string, void> {
    let before = '{"FileStatuses":{"FileStatus":['
    for (let last = page.at(-1); last !== undefined; last = page.at(-1)) {
      yield before + page.map(entry => JSON.stringify(fileStatus(entry, entry.name))).join(',')
      before = ','
      page = await fs.ls(path, { startAfter: last.name, limit, signal })
    }
    yield ']}}\n'
  }
  return { ...json({}), body: pieces() }
}

export async function listStatusBatch({ fs, path, query, signal }: Call): Promise<Reply> {
  const { listedMax } = WEBHDFS
  const entries = await fs.ls(path, { startAfter: query.text('startafter'), limit: listedMax + 1, signal })
  // Clients only ask whether any remain. To count them would cost each batch a walk of the directory.
  const remainingEntries = entries.splice(listedMax).length
  return json({ DirectoryListing: { partialListing: fileStatuses(path, entries), remainingEntries } })
}

function fileStatuses(path: string, entries: readonly FileEntry[]): object {
  const statuses = entries.map(entry => fileStatus(entry, entry.path === path ? '' : entry.name))
  return { FileStatuses: { FileStatus: statuses } }
}

export async function getContentSummary(call: Call): Promise<Reply> {
  return json({ ContentSummary: await summaryOf(call) })
}

export async function getQuotaUsage(call: Call): Promise<Reply> {
  const { directoryCount, fileCount, length: _, ...quotas } = await summaryOf(call)
  return json({ QuotaUsage: { fileAndDirectoryCount: directoryCount + fileCount, ...quotas } })
}

type Summed = 'directoryCount' | 'fileCount' | 'length' | 'quota' | 'spaceConsumed' | 'spaceQuota'

async function summaryOf({
  fs,
  path,
  signal,
}: Call): Promise<Record<Summed, number> & { typeQuota: object }> {
  const [{ type }, usage] = await Promise.all([fs.stat(path, { signal }), fs.usage(path, { signal })])
  // Paths inside a snapshot have no quota.
  const quota =
    type === 'directory' ? await fs.quota(path, { signal }).catch(ignoring('NOT_FOUND')) : undefined
  return {
    // HDFS counts the directory itself.
    directoryCount: usage.directories + (type === 'directory' ? 1 : 0),
    fileCount: usage.files,
    length: usage.sizeBytes,
    quota: quota?.names.limit ?? NO_QUOTA,
    // Quotas count the full replication factor, and clients subtract this value from them.
    spaceConsumed: quota?.bytes.used ?? usage.storedBytes,
    spaceQuota: quota?.bytes.limit ?? NO_QUOTA,
    typeQuota: {},
  }
}

export async function getStatus({ mesh, signal }: Call): Promise<Reply> {
  const { peers } = await mesh.report({ signal })
  // Peers that share a disk share its free bytes.
  const free = new Map(
    peers.map(({ peerId, vitals }) => [vitals?.store.disk ?? peerId, vitals?.store.freeBytes ?? 0]),
  )
  const remaining = free.values().reduce((sum, bytes) => sum + bytes, 0)
  const used = peers.reduce((sum, { vitals }) => sum + (vitals?.store.usedBytes ?? 0), 0)
  return json({ FsStatus: { used, remaining, capacity: used + remaining } })
}

export function getHomeDirectory(call: Call): Reply {
  return json({ Path: homeOf(call) })
}

/** For clients that implement their own trash. To the mesh it is an ordinary directory. */
export function getTrashRoot(call: Call): Reply {
  return json({ Path: `${homeOf(call)}/.Trash` })
}

function homeOf({ query }: Call): string {
  return `/user/${query.name('user.name') ?? DEFAULT_OWNER}`
}

/** Permission modes are not enforced; only the token grants access. */
export async function checkAccess({ fs, path, query, signal, context }: Call): Promise<Reply> {
  const action = query.matching('fsaction', /^[r-][w-][x-]$/, 'an action such as r-x')
  await fs.stat(path, { signal })
  if (action?.includes('w') !== true || context.grant()?.scope === 'full') return {}
  return remoteException('AccessControlException', `Writing to ${path} needs the full token of the mesh.`)
}

export function getServerDefaults(): Reply {
  const { partitionBytes: blockSize } = FILE_DEFAULTS
  // Hadoop's client needs a type of checksum; 2 is CRC32C.
  const checksums = { bytesPerChecksum: 512, checksumType: 2 }
  return json({
    FsServerDefaults: {
      blockSize,
      replication: REPLICATION,
      ...checksums,
      // As in HDFS. Hadoop's FileContext sizes its buffers by these.
      fileBufferSize: 4096,
      writePacketSize: 65_536,
      trashInterval: 0,
      keyProviderUri: '',
    },
  })
}

/**
 * HDFS without Kerberos issues no tokens either. Jobs request one at start-up, and continue with the credentials that
 * they have.
 */
export function getDelegationToken(): Reply {
  return json({ Token: null })
}
