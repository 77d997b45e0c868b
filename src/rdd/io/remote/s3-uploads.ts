import { withDeadline } from '../../../base/time/deadline.ts'
import { humanBytes } from '../../../base/units.ts'
import type { SinkChunk } from '../../plan/inputs/sink-chunks.ts'
import { REMOTE } from './config.ts'
import { mapRequests, remoteFailure } from './requests.ts'
import type { Bucket, Upload } from './s3-bucket.ts'

/** A multipart upload with all parts sent. The object is invisible until the upload is completed. */
export interface StagedObject extends Upload {
  /** The ETags of its parts. */
  tags: string[]
  writer: string
}

/**
 * Uploads the files of a stream, each of which begins with a marker. After a failure it aborts them.
 * @param writer Unique for this call.
 * @param sizeBytes The size of the largest file, if it is known.
 */
export async function stageObjects(
  bucket: Bucket,
  prefix: string,
  pieces: AsyncIterable<SinkChunk>,
  writer: string,
  sizeBytes = 0,
): Promise<StagedObject[]> {
  const partBytes = Math.max(REMOTE.partBytes, Math.ceil(sizeBytes / REMOTE.partsMax))
  const uploader = new Uploader(bucket, writer, partBytes)
  try {
    for await (const piece of pieces) {
      if (piece instanceof Uint8Array) await uploader.write(piece)
      else await uploader.begin(prefix + piece.file)
    }
    return await uploader.end()
  } catch (error) {
    await abortUploads(bucket, await uploader.begun())
    throw error
  }
}

/** Best effort, and also when the bucket's signal has aborted: the caller has a more important error. */
export async function abortUploads(bucket: Bucket, uploads: readonly Upload[]): Promise<void> {
  using signal = withDeadline('aborting uploads', REMOTE.abortTimeoutMs)
  const cleanup = bucket.withSignal({ signal })
  await mapRequests(uploads, upload => cleanup.abortUpload(upload)).catch(() => undefined)
}

interface OpenFile {
  key: string
  /** Begun with the first part. */
  upload: Promise<StagedObject> | undefined
  parts: number
}

/** Sends parts while the next bytes are computed, within bounds of requests and bytes. */
class Uploader {
  readonly #bucket: Bucket
  readonly #writer: string
  /** Cloudflare R2 completes an upload only if all parts but the last have one size. */
  readonly #partBytes: number
  readonly #staged: StagedObject[] = []
  /** These never reject. */
  readonly #sending = new Set<Promise<void>>()
  readonly #errors: unknown[] = []
  #sendingBytes = 0
  #file: OpenFile | undefined
  #held: Uint8Array[] = []
  #heldBytes = 0

  constructor(bucket: Bucket, writer: string, partBytes: number) {
    this.#bucket = bucket
    this.#writer = writer
    this.#partBytes = partBytes
  }

  async begin(key: string): Promise<void> {
    await this.#endFile()
    this.#file = { key, upload: undefined, parts: 0 }
  }

  async write(bytes: Uint8Array): Promise<void> {
    const file = this.#file!
    for (let rest = bytes; rest.length > 0;) {
      const taken = rest.subarray(0, this.#partBytes - this.#heldBytes)
      rest = rest.subarray(taken.length)
      // A copy, because the user's function may fill the same buffer with the next file.
      this.#held.push(new Uint8Array(taken))
      this.#heldBytes += taken.length
      if (this.#heldBytes === this.#partBytes) await this.#sendPart(file)
    }
  }

  async end(): Promise<StagedObject[]> {
    await this.#endFile()
    const staged = await this.begun()
    if (this.#errors.length > 0) throw this.#errors[0]
    return staged
  }

  /** All uploads, once no request is under way. */
  async begun(): Promise<StagedObject[]> {
    await Promise.all(this.#sending)
    return this.#staged
  }

  async #endFile(): Promise<void> {
    // An empty file has one empty part.
    if (this.#file !== undefined && (this.#heldBytes > 0 || this.#file.parts === 0))
      await this.#sendPart(this.#file)
  }

  async #sendPart(file: OpenFile): Promise<void> {
    const isFull = (): boolean =>
      this.#sending.size >= REMOTE.requestsAtOnce ||
      this.#sendingBytes + this.#heldBytes > REMOTE.uploadingBytesMax
    while (this.#sending.size > 0 && isFull()) await Promise.race(this.#sending)
    if (this.#errors.length > 0) throw this.#errors[0]
    if (file.parts === REMOTE.partsMax)
      throw remoteFailure(
        this.#bucket.pathOf(file.key),
        `it exceeds ${humanBytes(file.parts * this.#partBytes)}, the limit for a file that a task writes to S3: ` +
          'use more partitions, or save it in the mesh and copy it with `shoal fs get`',
      )
    const body = Buffer.concat(this.#held)
    this.#held = []
    this.#heldBytes = 0
    this.#sendingBytes += body.length
    const sent = this.#upload(file, file.parts++, body)
      .catch((error: unknown) => void this.#errors.push(error))
      .finally(() => {
        this.#sendingBytes -= body.length
        this.#sending.delete(sent)
      })
    this.#sending.add(sent)
  }

  async #upload(file: OpenFile, part: number, body: Uint8Array): Promise<void> {
    const upload = await (file.upload ??= this.#beginUpload(file.key))
    upload.tags[part] = await this.#bucket.uploadPart(upload, part + 1, body)
  }

  async #beginUpload(key: string): Promise<StagedObject> {
    const staged = { ...(await this.#bucket.beginUpload(key, this.#writer)), tags: [], writer: this.#writer }
    this.#staged.push(staged)
    return staged
  }
}
