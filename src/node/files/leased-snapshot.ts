import { randomUUID } from 'node:crypto'
import { posix } from 'node:path'
import { hasCode, ShoalError, withDeadline } from '../../base/index.ts'
import type { FileClient } from '../../dht/client.ts'
import { SNAPSHOT_LEASES } from '../config.ts'
import { unlessMissing, walkTree } from './tree.ts'

/**
 * Takes a snapshot that is deleted on disposal, or by the leader if this process dies. Its lease is the directory
 * `/.leases/NAME/DIRECTORY`, which needs no space on a full disk. @throws HAS_SNAPSHOTS if a subdirectory has some
 */
export async function leaseSnapshot(
  files: FileClient,
  directory: string,
  signal: AbortSignal,
): Promise<{ path: string } & AsyncDisposable> {
  const name = `sync-${randomUUID()}`
  const lease = `${SNAPSHOT_LEASES.folder}/${name}`
  await using stack = new AsyncDisposableStack()
  stack.defer(() => release(files, name).catch(() => undefined))
  await files.mkdir(lease + directory, { parents: true, signal })
  const renew = (): void => void files.touch(lease, { create: false, signal }).catch(() => undefined)
  stack.adopt(setInterval(renew, SNAPSHOT_LEASES.renewEveryMs), clearInterval)
  try {
    const { path } = await files.createSnapshot(directory, name, { signal })
    return Object.assign(stack.move(), { path })
  } catch (error) {
    if (!hasCode(error, 'HAS_SNAPSHOTS')) throw error
    // Directories with snapshots cannot be nested, but a snapshot of the outer one serves as well.
    const inner = posix.relative(error.details.path, directory)
    if (inner.split('/')[0] === '..')
      throw new ShoalError(
        'HAS_SNAPSHOTS',
        error.details,
        `${error.message}; delete them, or sync each subdirectory of ${directory}`,
      )
    const outer = await leaseSnapshot(files, error.details.path, signal)
    return Object.assign(outer, { path: `${outer.path}/${inner}` })
  }
}

/** Deletes the snapshots whose leases have expired. */
export async function releaseExpiredSnapshots(files: FileClient, nowMs: number): Promise<void> {
  for (const { name, modifiedMs } of (await unlessMissing(files.ls(SNAPSHOT_LEASES.folder))) ?? [])
    if (nowMs - modifiedMs > SNAPSHOT_LEASES.leaseMs) await release(files, name)
}

async function release(files: FileClient, name: string): Promise<void> {
  using signal = withDeadline('deleting a snapshot', SNAPSHOT_LEASES.releaseTimeoutMs)
  const lease = `${SNAPSHOT_LEASES.folder}/${name}`
  let directory = '/'
  for await (const { path } of walkTree(files, lease, { signal })) directory = path.slice(lease.length)
  await unlessMissing(files.deleteSnapshot(directory, name, { signal }))
  await files.rm(lease, { recursive: true, skipTrash: true, signal })
}
