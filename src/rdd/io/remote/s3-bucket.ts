import { hash } from 'node:crypto'
import { Readable } from 'node:stream'
import type { CreateMultipartUploadRequest, HeadObjectOutput } from '@aws-sdk/client-s3'
import { withDeadline, type AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode, ignoring, invalidPath } from '../../../base/errors.ts'
import { shownPath } from '../../plan/remote-access.ts'
import { REMOTE } from './config.ts'
import { changed, remoteFailure } from './requests.ts'
import type { RangeRequest, RemoteObject } from './response-body.ts'
import type { S3Client } from './s3-client.ts'

export interface S3Object extends RemoteObject {
  key: string
  /** Only in listings. */
  modifiedMs?: number | undefined
}

/** An object with its metadata. */
export interface DescribedObject extends S3Object {
  bucketName: string
  writer: string | undefined
  /** Its writer gave it another key, so it is a copy that has kept the metadata. */
  isRelocated: boolean
  /** If `Bucket.copy` made it: the ETag of the original. Encryption and parts give a copy another one. */
  copyOf: string | undefined
  headers: HeadObjectOutput
}

type ObjectHeaders = Omit<CreateMultipartUploadRequest, 'Bucket' | 'Key'>

interface ListingOptions {
  /** Lists the folders below the prefix, not their objects. */
  isShallow?: boolean
  /** The number of entries after which paging may stop. */
  limit?: number
  /** Follows the prefix. */
  startAfter?: string | undefined
}

export interface Listing {
  objects: S3Object[]
  /** Prefixes that end with a slash. */
  folders: string[]
}

export interface Upload {
  key: string
  uploadId: string
}

/** The metadata by which a save recognizes its own objects. */
const WRITER = 'shoal-writer'
/** The metadata for `isRelocated`. It is a hash, because metadata is short and ASCII. */
const KEY_HASH = 'shoal-key-hash'
const COPY_OF = 'shoal-copy-of'
/** AWS reserves these endings for directory buckets and their access points. */
const DIRECTORY_BUCKET = /--xa?-s3$/

/** Splits `s3://bucket/key`. @throws INVALID_PATH */
export function bucketOf(
  client: S3Client,
  path: string,
  options: AbortOptions,
): { bucket: Bucket; key: string } {
  if (shownPath(path) !== path)
    throw invalidPath(
      shownPath(path),
      'credentials belong in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, not in the path',
    )
  const [, root, name, key = ''] = /^(\w+:\/\/([\w.-]+))(?:\/([^]*))?$/.exec(path) ?? []
  if (root === undefined || name === undefined)
    throw invalidPath(path, 'it must be s3://BUCKET/KEY, with no pattern in the bucket')
  return { bucket: new Bucket(client, root, name, options), key }
}

/**
 * The S3 operations on one bucket that reads and saves need, all under one abort signal; `bucketOf` creates it.
 * Transient failures are retried, and others throw NOT_FOUND or REMOTE_FILE.
 */
export class Bucket {
  readonly #client: S3Client
  readonly #root: string
  readonly #name: string
  readonly #options: AbortOptions

  constructor(client: S3Client, root: string, name: string, { signal }: AbortOptions) {
    this.#client = client
    this.#root = root
    this.#name = name
    this.#options = { signal }
  }

  /** The same bucket under another signal. */
  withSignal(options: AbortOptions): Bucket {
    return new Bucket(this.#client, this.#root, this.#name, options)
  }

  pathOf(key: string): string {
    return `${this.#root}/${key}`
  }

  async head(Key: string): Promise<DescribedObject | undefined> {
    try {
      const headers = await this.#client.send(this.pathOf(Key), this.#options, (s3, how) =>
        s3.headObject({ Bucket: this.#name, Key }, how),
      )
      const { ETag, ContentLength, Metadata = {} } = headers
      return {
        ...this.#object(Key, ETag, ContentLength),
        bucketName: this.#name,
        writer: Metadata[WRITER],
        isRelocated: KEY_HASH in Metadata && Metadata[KEY_HASH] !== hash('sha256', Key),
        copyOf: Metadata[COPY_OF] && quoted(Metadata[COPY_OF]),
        headers,
      }
    } catch (error) {
      if (hasCode(error, 'NOT_FOUND')) return undefined
      throw error
    }
  }

  /** @param prefix A folder, unless the listing is shallow. */
  async list(prefix: string, options: ListingOptions = {}): Promise<Listing> {
    const { isShallow, startAfter } = options
    if (!isShallow || !DIRECTORY_BUCKET.test(this.#name)) return await this.#list(prefix, options)
    // A directory bucket lists only whole folders, and in no order.
    const { objects, folders } = await this.#list(prefix.slice(0, prefix.lastIndexOf('/') + 1), { isShallow })
    const isWanted = (key: string): boolean =>
      key.startsWith(prefix) && (startAfter === undefined || key > prefix + startAfter)
    return { objects: objects.filter(({ key }) => isWanted(key)), folders: folders.filter(isWanted) }
  }

  async #list(
    Prefix: string,
    { isShallow = false, limit = Infinity, startAfter }: ListingOptions,
  ): Promise<Listing> {
    const path = this.pathOf(Prefix)
    const listing: Listing = { objects: [], folders: [] }
    const request = {
      Bucket: this.#name,
      Prefix,
      MaxKeys: Math.min(limit, REMOTE.listedPerPage),
      ...(isShallow && { Delimiter: '/' }),
      ...(startAfter !== undefined && { StartAfter: Prefix + startAfter }),
    }
    for (let ContinuationToken: string | undefined; ;) {
      const page = await this.#client.send(path, this.#options, (s3, how) =>
        s3.listObjectsV2({ ...request, ContinuationToken }, how),
      )
      for (const { Key = '', ETag, Size, LastModified } of page.Contents ?? [])
        listing.objects.push({ ...this.#object(Key, ETag, Size), modifiedMs: LastModified?.getTime() })
      for (const folder of page.CommonPrefixes ?? []) listing.folders.push(folder.Prefix ?? '')
      const count = listing.objects.length + listing.folders.length
      if (count > REMOTE.objectsMax) throw tooMany(path)
      if (page.IsTruncated !== true || count >= limit) return listing
      if (!page.NextContinuationToken || page.NextContinuationToken === ContinuationToken)
        throw remoteFailure(path, 'the server cut the listing short and did not say where it continues')
      ContinuationToken = page.NextContinuationToken
    }
  }

  ranges(Key: string, { path, version }: RemoteObject): RangeRequest {
    return async (Range, signal) => {
      const { Body, ETag, ContentRange } = await this.#client
        .sendOnce(path, signal, (s3, how) =>
          s3.getObject({ Bucket: this.#name, Key, Range, IfMatch: version }, how),
        )
        .catch((error: unknown) => Promise.reject(hasCode(error, 'NOT_FOUND') ? changed(path) : error))
      if (!(Body instanceof Readable)) throw remoteFailure(path, 'the response has no body')
      return { body: Body, version: ETag && quoted(ETag), contentRange: ContentRange }
    }
  }

  async putEmpty(Key: string, writer: string): Promise<void> {
    const body = withDigest(new Uint8Array())
    await this.#client.send(this.pathOf(Key), this.#options, (s3, how) =>
      s3.putObject({ Bucket: this.#name, Key, ...body, Metadata: { [WRITER]: writer } }, how),
    )
  }

  async delete(Key: string): Promise<void> {
    await this.#client
      .send(this.pathOf(Key), this.#options, (s3, how) => s3.deleteObject({ Bucket: this.#name, Key }, how))
      .catch(ignoring('NOT_FOUND'))
  }

  /** Some servers ignore the condition. @returns false if the object has another version now */
  async deleteVersion({ key: Key, path, version }: S3Object): Promise<boolean> {
    try {
      await this.#client.send(path, this.#options, (s3, how) =>
        ifSupported(version, IfMatch => s3.deleteObject({ Bucket: this.#name, Key, IfMatch }, how)),
      )
      return true
    } catch (error) {
      if (hasCode(error, 'NOT_FOUND')) return error.details.replaced !== true
      throw error
    }
  }

  /**
   * Copies one version of an object of any bucket, within the server.
   * @throws NOT_FOUND if that version is gone, or if the key is taken, which some servers do not check
   */
  async copy(source: DescribedObject, Key: string): Promise<void> {
    if (source.sizeBytes > REMOTE.copiedBytesMax) return await this.#copyInParts(source, Key)
    const request = { Bucket: this.#name, Key, ...copySource(source), ...copiedHeaders(source, this.#name) }
    await this.#client.send(this.pathOf(Key), this.#writing, (s3, how) =>
      ifSupported('*', IfNoneMatch =>
        s3.copyObject({ ...request, MetadataDirective: 'REPLACE', IfNoneMatch }, how),
      ),
    )
  }

  async #copyInParts(source: DescribedObject, key: string): Promise<void> {
    const upload = await this.#beginUpload(key, copiedHeaders(source, this.#name))
    const named = this.#named(upload)
    const Parts: { ETag: string | undefined; PartNumber: number }[] = []
    try {
      for (let start = 0; start < source.sizeBytes; start += REMOTE.copiedBytesMax) {
        const CopySourceRange = `bytes=${start}-${Math.min(start + REMOTE.copiedBytesMax, source.sizeBytes) - 1}`
        const PartNumber = Parts.length + 1
        const { CopyPartResult } = await this.#client.send(this.pathOf(key), this.#writing, (s3, how) =>
          s3.uploadPartCopy({ ...named, ...copySource(source), CopySourceRange, PartNumber }, how),
        )
        Parts.push({ ETag: CopyPartResult?.ETag, PartNumber })
      }
      await this.#client.send(this.pathOf(key), this.#writing, (s3, how) =>
        ifSupported('*', IfNoneMatch =>
          s3.completeMultipartUpload({ ...named, MultipartUpload: { Parts }, IfNoneMatch }, how),
        ),
      )
    } catch (error) {
      using signal = withDeadline('aborting a copy', REMOTE.abortTimeoutMs)
      await this.withSignal({ signal })
        .abortUpload(upload)
        .catch(() => undefined)
      throw error
    }
  }

  async beginUpload(key: string, writer: string): Promise<Upload> {
    return await this.#beginUpload(key, { Metadata: { [WRITER]: writer, [KEY_HASH]: hash('sha256', key) } })
  }

  async #beginUpload(Key: string, headers: ObjectHeaders): Promise<Upload> {
    const { UploadId } = await this.#client.send(this.pathOf(Key), this.#options, (s3, how) =>
      s3.createMultipartUpload({ Bucket: this.#name, Key, ...headers }, how),
    )
    if (UploadId === undefined) throw remoteFailure(this.pathOf(Key), 'the server began no upload')
    return { key: Key, uploadId: UploadId }
  }

  /** @returns the part's ETag */
  async uploadPart(upload: Upload, PartNumber: number, bytes: Uint8Array): Promise<string> {
    const body = withDigest(bytes)
    const { ETag = '' } = await this.#client
      .send(this.pathOf(upload.key), this.#writing, (s3, how) =>
        s3.uploadPart({ ...this.#named(upload), PartNumber, ...body }, how),
      )
      .catch((error: unknown) => Promise.reject(hasCode(error, 'NOT_FOUND') ? this.#aborted(upload) : error))
    return ETag
  }

  /** Idempotent: the writer metadata shows whether an earlier request succeeded. */
  async completeUpload(upload: Upload, tags: readonly string[], writer: string): Promise<void> {
    const MultipartUpload = { Parts: tags.map((ETag, index) => ({ ETag, PartNumber: index + 1 })) }
    try {
      await this.#client.send(this.pathOf(upload.key), this.#writing, (s3, how) =>
        s3.completeMultipartUpload({ ...this.#named(upload), MultipartUpload }, how),
      )
    } catch (error) {
      if ((await this.head(upload.key).catch(() => undefined))?.writer === writer) return
      throw hasCode(error, 'NOT_FOUND') ? this.#aborted(upload) : error
    }
  }

  async abortUpload(upload: Upload): Promise<void> {
    await this.#client
      .send(this.pathOf(upload.key), this.#options, (s3, how) =>
        s3.abortMultipartUpload(this.#named(upload), how),
      )
      .catch(ignoring('NOT_FOUND'))
  }

  /** Lists the multipart uploads in progress. MinIO adds those of other buckets, which cannot be aborted in this one. */
  async uploads(prefix: string): Promise<Upload[]> {
    // MinIO takes a prefix for a whole key.
    const Prefix = this.#client.place.endpoint === undefined ? prefix : undefined
    const uploads: Upload[] = []
    for (let KeyMarker: string | undefined, UploadIdMarker: string | undefined; ;) {
      const page = await this.#client.send(this.pathOf(prefix), this.#options, (s3, how) =>
        s3.listMultipartUploads({ Bucket: this.#name, Prefix, KeyMarker, UploadIdMarker }, how),
      )
      for (const { Key = '', UploadId = '' } of page.Uploads ?? [])
        if (Key.startsWith(prefix)) uploads.push({ key: Key, uploadId: UploadId })
      if (page.IsTruncated !== true || page.NextUploadIdMarker === UploadIdMarker) return uploads
      KeyMarker = page.NextKeyMarker
      UploadIdMarker = page.NextUploadIdMarker
    }
  }

  get #writing(): AbortOptions & { timeoutMs: number } {
    return { ...this.#options, timeoutMs: REMOTE.writeTimeoutMs }
  }

  #named({ key, uploadId }: Upload): { Bucket: string; Key: string; UploadId: string } {
    return { Bucket: this.#name, Key: key, UploadId: uploadId }
  }

  #aborted({ key }: Upload): Error {
    return remoteFailure(this.pathOf(key), 'its upload was aborted, perhaps by another save to the same path')
  }

  #object(key: string, tag = '', sizeBytes = 0): S3Object {
    return { key, path: this.pathOf(key), version: quoted(tag), sizeBytes }
  }
}

export function tooMany(path: string): Error {
  return remoteFailure(
    path,
    `it has more than ${REMOTE.objectsMax} objects: name a narrower prefix or pattern`,
  )
}

/** Sends a conditional request, and repeats it without the condition if the server does not implement that. */
async function ifSupported<T>(condition: string, send: (condition?: string) => Promise<T>): Promise<T> {
  try {
    return await send(condition)
  } catch (error) {
    if (error instanceof Error && error.name === 'NotImplemented') return await send()
    throw error
  }
}

function copySource({ bucketName, key, version }: DescribedObject): {
  CopySource: string
  CopySourceIfMatch: string
} {
  return {
    CopySource: [bucketName, ...key.split('/')].map(encodeURIComponent).join('/'),
    CopySourceIfMatch: version,
  }
}

/** A copy belongs to no save. In another bucket it gets that bucket's encryption, since the KMS key may not work there. */
function copiedHeaders(
  { bucketName, version, headers }: DescribedObject,
  targetBucket: string,
): ObjectHeaders {
  const { [WRITER]: _writer, [KEY_HASH]: _keyHash, ...metadata } = headers.Metadata ?? {}
  const { ContentType, ContentEncoding, ServerSideEncryption, SSEKMSKeyId } = headers
  return {
    ContentType,
    ContentEncoding,
    Metadata: { ...metadata, [COPY_OF]: version.slice(1, -1) },
    ...(bucketName === targetBucket && { ServerSideEncryption, SSEKMSKeyId }),
  }
}

/** A bucket with Object Lock requires a digest, and MD5 is the one that other servers accept too. */
function withDigest(Body: Uint8Array): { Body: Uint8Array; ContentMD5: string } {
  return { Body, ContentMD5: hash('md5', Body, 'base64') }
}

/** Some servers quote an ETag in headers, but not in listings. */
function quoted(tag: string): string {
  return `"${tag.replace(/^(?:W\/)?"|"$/g, '')}"`
}
