import { hash } from 'node:crypto'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { ShoalError } from '../../../base/errors.ts'
import { isRemoteBlock, isS3Path, REMOTE_BLOCK, type RemoteAccess } from '../../plan/remote-access.ts'
import type { TaskPorts } from '../../plan/task.ts'
import { rangeChunks, type RangeRequest, type RemoteObject } from './response-body.ts'
import { bucketOf } from './s3-bucket.ts'
import { S3Client } from './s3-client.ts'
import { webRanges } from './web-source.ts'

/** The engine sees an object as one block whose id includes the version, so caches never mix versions. */

/** How often a task that waits for a server checks whether it should stop. */
const CANCEL_POLL_MS = 100

/**
 * @param url Hashed into the id if it differs from the path: two query strings may return different files with equal
 * versions.
 */
export function blockIdOf({ path, version, sizeBytes }: RemoteObject, url = path): string {
  return (
    REMOTE_BLOCK + JSON.stringify([path, version, sizeBytes, ...(url === path ? [] : [hash('sha256', url)])])
  )
}

function objectOf(blockId: string): RemoteObject {
  const [path, version, sizeBytes]: unknown[] = JSON.parse(blockId.slice(REMOTE_BLOCK.length))
  if (typeof path === 'string' && typeof version === 'string' && typeof sizeBytes === 'number')
    return { path, version, sizeBytes }
  throw new ShoalError('PLAN_INVALID', { reason: `${blockId} names no object` })
}

/** Reads with the settings of this process where `access` has none. */
export async function* readRemote(
  blockId: string,
  range: { start: number; end: number },
  { s3, urls }: RemoteAccess,
  options: AbortOptions,
): AsyncGenerator<Uint8Array, void> {
  const object = objectOf(blockId)
  let request: RangeRequest
  if (isS3Path(object.path)) {
    const { bucket, key } = bucketOf(
      s3 === undefined ? await S3Client.own() : S3Client.of(s3),
      object.path,
      options,
    )
    request = bucket.ranges(key, object)
  } else request = webRanges(urls[blockId] ?? object.path, object)
  yield* rangeChunks(object, request, range, options)
}

/** The ports of one attempt that also read remote blocks. Disposing of them ends their requests. */
export function withRemoteBlocks(ports: TaskPorts, access: RemoteAccess): TaskPorts & Disposable {
  const stop = new AbortController()
  const end = (): void => {
    clearInterval(watch)
    stop.abort(new ShoalError('CANCELLED', { what: 'a task' }, 'the task was cancelled'))
  }
  const watch = setInterval(() => ports.cancelled() && end(), CANCEL_POLL_MS).unref()
  return {
    ...ports,
    readBlock: (blockId, start, stopAt, holders) =>
      isRemoteBlock(blockId)
        ? readRemote(blockId, { start, end: stopAt }, access, { signal: stop.signal })
        : ports.readBlock(blockId, start, stopAt, holders),
    [Symbol.dispose]: end,
  }
}
