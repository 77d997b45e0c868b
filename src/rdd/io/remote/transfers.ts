import { posix } from 'node:path'
import { messageOf } from '../../../base/caught-value.ts'
import { orUndefined } from '../../../base/fallbacks.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { invalidPath, ShoalError } from '../../../base/errors.ts'
import type { SinkChunk } from '../../plan/inputs/sink-chunks.ts'
import { isS3Path, shownPath } from '../../plan/remote-access.ts'
import { blockIdOf, readRemote } from './remote-blocks.ts'
import { remoteFailure, TransientError } from './requests.ts'
import type { RemoteObject } from './response-body.ts'
import { bucketOf, type Bucket } from './s3-bucket.ts'
import { S3Client } from './s3-client.ts'
import { matchesOf } from './s3-matches.ts'
import { abortUploads, stageObjects } from './s3-uploads.ts'
import { openWebFile } from './web-source.ts'

/** Whole objects as streams, for `shoal fs put`, `get` and `sync`. */

export interface RemoteSource {
  /** Its path, without secrets. */
  label: string
  sizeBytes?: number
  modifiedMs?: number
  /** Undefined when it can be read only once. */
  openAt: ((start: number) => AsyncIterable<Uint8Array>) | undefined
  bytes: AsyncIterable<Uint8Array>
}

/** An object, or a directory with the objects below it. */
export interface RemoteTree {
  name: string
  isFolder: boolean
  /** `relative` begins with the tree's name. */
  files: { relative: string; source: RemoteSource }[]
}

/** Expands a path or glob, including hidden names. @throws NOT_FOUND, REMOTE_FILE */
export async function remoteTrees(path: string, options: AbortOptions): Promise<RemoteTree[]> {
  if (!isS3Path(path)) {
    const opened = await openWebFile(path, options)
    const label = shownPath(path)
    const name = webName(label)
    const source =
      'object' in opened
        ? sourceOf(opened.object, path, options)
        : { label, openAt: undefined, bytes: once(label, opened.chunks) }
    return [{ name, isFolder: false, files: [{ relative: name, source }] }]
  }
  const { bucket, key } = bucketOf(await S3Client.own(), path, options)
  return Array.from(
    Map.groupBy(await matchesOf(bucket, key), ({ named }) => named),
    ([named, all]) => {
      const inside = all.filter(match => match.key !== named)
      const name = posix.basename(bucket.pathOf(named))
      const matches = inside.length > 0 ? inside : all
      const files = matches.map(match => ({
        relative: named === '' ? `${name}/${match.key}` : name + match.key.slice(named.length),
        source: sourceOf(match, match.path, options),
      }))
      return { name, isFolder: inside.length > 0, files }
    },
  )
}

function webName(url: string): string {
  const name = posix.basename(url)
  return orUndefined(() => posix.basename(decodeURIComponent(name))) ?? name
}

function sourceOf(object: RemoteObject, url: string, options: AbortOptions): RemoteSource {
  const { path: label, sizeBytes } = object
  const blockId = blockIdOf(object, url)
  const openAt = (start: number): AsyncIterable<Uint8Array> =>
    readRemote(blockId, { start, end: sizeBytes }, { urls: { [blockId]: url } }, options)
  return { label, sizeBytes, openAt, bytes: openAt(0) }
}

async function* once(path: string, chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  try {
    yield* chunks
  } catch (error) {
    const reason = messageOf(error)
    throw error instanceof TransientError
      ? remoteFailure(path, `${reason}, and the server cannot resume`)
      : error
  }
}

/** A place in S3 to copy to. */
export class S3Target {
  readonly key: string
  readonly #bucket: Bucket
  readonly #options: AbortOptions

  private constructor({ bucket, key }: { bucket: Bucket; key: string }, options: AbortOptions) {
    this.#options = options
    this.#bucket = bucket
    this.key = key
  }

  static async of(path: string, options: AbortOptions): Promise<S3Target> {
    if (!isS3Path(path)) throw invalidPath(shownPath(path), 'a web address can only be read')
    return new S3Target(bucketOf(await S3Client.own(), path, options), options)
  }

  /** Whether the path ends with a slash, or has objects below it. */
  async isDirectory(): Promise<boolean> {
    if (this.key === '' || this.key.endsWith('/')) return true
    return (await this.#bucket.list(`${this.key}/`, { limit: 1 })).objects.length > 0
  }

  /** The objects whose keys begin with this one, by the rest of their keys. */
  async list(): Promise<Map<string, RemoteSource>> {
    const { objects } = await this.#bucket.list(this.key)
    return new Map(
      objects.map(({ modifiedMs, ...object }) => [
        object.key.slice(this.key.length),
        { ...sourceOf(object, object.path, this.#options), ...(modifiedMs !== undefined && { modifiedMs }) },
      ]),
    )
  }

  /** The one that the object got from `put`. */
  async fingerprint(key: string): Promise<string | undefined> {
    return (await this.#bucket.head(key))?.writer
  }

  async delete(key: string): Promise<void> {
    await this.#bucket.delete(key)
  }

  /**
   * The object appears whole or not at all.
   * @param options.fingerprint Identifies the content. It is stored in the object's metadata.
   * @throws ALREADY_EXISTS, REMOTE_FILE
   */
  async put(
    key: string,
    bytes: AsyncIterable<Uint8Array>,
    options: AbortOptions & { overwrite: boolean; fingerprint: string; sizeBytes: number },
  ): Promise<void> {
    const { overwrite, fingerprint, sizeBytes, signal } = options
    const bucket = this.#bucket.withSignal({ signal })
    const path = bucket.pathOf(key)
    if (!overwrite && (await bucket.head(key)) !== undefined)
      throw new ShoalError('ALREADY_EXISTS', { path }, `${path} exists already; replace it with --overwrite`)
    async function* pieces(): AsyncGenerator<SinkChunk, void> {
      yield { file: key }
      yield* bytes
    }
    const staged = await stageObjects(bucket, '', pieces(), fingerprint, sizeBytes)
    try {
      for (const object of staged) await bucket.completeUpload(object, object.tags, object.writer)
    } catch (error) {
      await abortUploads(bucket, staged)
      throw error
    }
  }
}
