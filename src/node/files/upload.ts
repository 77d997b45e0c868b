import { createHash, randomBytes } from 'node:crypto'
import { hasCode, ShoalError } from '../../base/index.ts'
import {
  FileClient,
  RepeatableContent,
  writeRetries,
  type ClientPutOptions,
  type PutReply,
} from '../../dht/client.ts'
import { matchingBytes } from './download.ts'
import type { LocalSource } from './local/local-file.ts'

/** The options of `fs.upload`. */
export interface UploadOptions extends ClientPutOptions {
  /**
   * Retains an interrupted upload for a day. Uploading the same file to the same path then verifies the stored part and
   * continues, or does nothing if the target already has the same content.
   * @default false
   */
  resume?: boolean
  /** Called with the size of each chunk, or a negative count if bytes must be resent. `before` marks an earlier attempt. */
  onBytes?: (bytes: number, before?: boolean) => void
  /** Called when the upload continues on another peer, with the offset at which it resumes. */
  onRetry?: (error: unknown, resumedAt: number) => void
}

/** A file that was uploaded. */
export interface Uploaded extends PutReply {
  /** Its path in the mesh. */
  path: string
  /** Bytes that were stored by an earlier attempt. */
  resumedAt?: number
  /** True if the mesh already had identical content, so nothing was written. */
  unchanged?: true
}

/** Attempts without progress. With their backoff they outlast an election. */
const TRIES_MAX = 9
/** Smaller files are sent again as a whole. */
const RESUMABLE_BYTES_MIN = 2 ** 20

/**
 * Uploads a local file, which becomes visible atomically. If the receiving peer dies or the mesh briefly has no leader,
 * the upload resumes at the first missing block. A source that can be read only once is not retried.
 * @param failed The error of a first attempt that the caller has made.
 * @throws as `FileClient.put` does, LOCAL_FILE
 */
export async function uploadFile(
  files: FileClient,
  source: LocalSource,
  path: string,
  options: UploadOptions = {},
  failed?: unknown,
): Promise<Uploaded> {
  const { resume = false, onBytes = () => {}, onRetry, ...put } = options
  const { signal } = put
  const { openAt, sizeBytes = 0 } = source
  if (openAt === undefined && resume) throw notResumable(source.label)
  const reader = new ReportingReader(onBytes)
  /** Whether an earlier attempt, or an earlier call, may have stored blocks or the whole file. */
  let isRepeated = resume
  let furthestBytes = 0
  const retries = writeRetries({
    signal,
    triesMax: TRIES_MAX,
    onRetry: error => {
      isRepeated = true
      onRetry?.(error, furthestBytes)
    },
  })

  const putResumable = async (open: OpenAt): Promise<Omit<Uploaded, 'path'>> => {
    const token = resume ? tokenOf(source, path, put) : randomBytes(16).toString('hex')
    for (;;) {
      try {
        const { blocks, bytes } = isRepeated ? await storedOf(files, path, token, open, signal) : NOTHING
        if (bytes > furthestBytes) retries.reset()
        furthestBytes = Math.max(bytes, furthestBytes)
        const rest = { ...put, token, keep: resume, ...(blocks > 0 && { from: blocks }) }
        const reply = await files.put(path, reader.read(open(bytes), bytes), rest)
        return { ...reply, ...(bytes > 0 && { resumedAt: bytes }) }
      } catch (error) {
        await retries.after(error)
      }
    }
  }

  try {
    if (failed !== undefined) await retries.after(failed)
    if (openAt === undefined) return { path, ...(await files.put(path, reader.read(source.bytes, 0), put)) }
    if (resume || sizeBytes >= RESUMABLE_BYTES_MIN) return { path, ...(await putResumable(openAt)) }
    const content = new RepeatableContent(() => reader.read(openAt(0), 0))
    return { path, ...(await FileClient.putIdempotent(files, path, content, put, retries)) }
  } catch (error) {
    signal?.throwIfAborted()
    // An earlier attempt may have succeeded, and only its reply was lost.
    const mayBeOwn = hasCode(error, 'ALREADY_EXISTS') && isRepeated
    const there = mayBeOwn ? await sameContent(files, path, source, signal) : undefined
    if (there === undefined) throw reader.failure ?? error
    reader.skipTo(there.bytes)
    return { path, ...there, unchanged: true }
  }
}

/** Reports the progress of all attempts at one upload, so that the reported bytes add up to the file's size. */
class ReportingReader {
  /** The source's own error in the latest attempt. The mesh's error only says that the bytes stopped. */
  failure: unknown
  readonly #onBytes: NonNullable<UploadOptions['onBytes']>
  #reportedBytes = 0

  constructor(onBytes: NonNullable<UploadOptions['onBytes']>) {
    this.#onBytes = onBytes
  }

  skipTo(offset: number): void {
    this.#onBytes(offset - this.#reportedBytes, true)
    this.#reportedBytes = offset
  }

  /** Passes on the chunks of an attempt that begins at `offset` of the file. */
  async *read(chunks: AsyncIterable<Uint8Array>, offset: number): AsyncGenerator<Uint8Array, void> {
    this.failure = undefined
    this.skipTo(offset)
    try {
      for await (const chunk of chunks) {
        this.#reportedBytes += chunk.length
        this.#onBytes(chunk.length)
        yield chunk
      }
    } catch (error) {
      this.failure = error
      throw error
    }
  }
}

type OpenAt = NonNullable<LocalSource['openAt']>

const NOTHING = { blocks: 0, bytes: 0 }

/** Counts the blocks of an interrupted upload that the mesh has, if they match the local file. */
async function storedOf(
  files: FileClient,
  path: string,
  token: string,
  openAt: OpenAt,
  signal: AbortSignal | undefined,
): Promise<{ blocks: number; bytes: number }> {
  const [open] = await files.openWrites(path, { token, signal })
  const blocks = (open?.blocks ?? []).toSorted((a, b) => a.index - b.index)
  // After a gap, no block's index equals its position.
  const run = blocks
    .filter(({ index }, at) => index === at)
    .map(({ sizeBytes, sha256 }) => ({ bytes: sizeBytes, sha256 }))
  const bytes = run.reduce((sum, block) => sum + block.bytes, 0)
  if (bytes === 0) return NOTHING
  // All blocks must match, because a difference would shift the boundaries of the later ones.
  const matched = await matchingBytes(openAt(0), run)
  return matched === bytes ? { blocks: run.length, bytes } : NOTHING
}

async function sameContent(
  files: FileClient,
  path: string,
  { openAt, sizeBytes }: LocalSource,
  signal: AbortSignal | undefined,
): Promise<PutReply | undefined> {
  const { fileId, sizeBytes: bytes, partitions: blocks } = await files.locate(path, { signal })
  if (openAt === undefined || bytes !== sizeBytes) return undefined
  if ((await matchingBytes(openAt(0), blocks)) !== bytes) return undefined
  return { fileId, bytes, partitions: blocks.length, index: 0 }
}

/** The resume token. It depends on the target path, the layout options, and the file's size and modification time. */
function tokenOf(source: LocalSource, path: string, options: ClientPutOptions): string {
  const { format, partitionBytes, replication } = options
  const named = [path, source.sizeBytes, source.modifiedMs, format, partitionBytes, replication]
  return createHash('sha256').update(JSON.stringify(named)).digest('hex')
}

function notResumable(label: string): ShoalError {
  return new ShoalError(
    'LOCAL_FILE',
    { path: label, reason: 'it can be read only once' },
    `${label} can be read only once, so its upload cannot be resumed: put it without --resume, or from a file`,
  )
}
