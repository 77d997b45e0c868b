import { createHash, randomBytes } from 'node:crypto'
import { Backoff, hasCode, ShoalError, type ErrorCode } from '../../base/index.ts'
import type { ClientPutOptions, FileClient, PutReply } from '../../dht/index.ts'
import { counted, matchingBytes } from './download.ts'
import type { LocalSource } from './local-file.ts'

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

/** Errors after which another try may succeed: the peer is gone, or the mesh has no leader at the moment. */
const RETRYABLE: readonly ErrorCode[] = [
  'CONNECTION_LOST',
  'UNREACHABLE',
  'CANCELLED',
  'TIMEOUT',
  'NO_QUORUM',
  'NOT_LEADER',
  'UNKNOWN_OUTCOME',
  'UNDER_REPLICATED',
]
/** Attempts without progress. With their backoff they outlast an election. */
const TRIES_MAX = 8
const RETRY_MS = 150
const RETRY_MS_MAX = 5_000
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
  const { openAt } = source
  if (openAt === undefined) {
    if (resume) throw notResumable(source.label)
    return { path, ...(await putFrom(files, path, source.bytes, put, onBytes)) }
  }
  const token = resume ? tokenOf(source, path, put) : randomBytes(16).toString('hex')
  const isResumable = resume || (source.sizeBytes ?? 0) >= RESUMABLE_BYTES_MIN
  let reported = 0
  let furthest = 0
  const backoff = new Backoff({ minMs: RETRY_MS, maxMs: RETRY_MS_MAX })
  const report = (bytes: number, before?: boolean): void => {
    reported += bytes
    onBytes(bytes, before)
  }
  for (let tries = 0; ; tries++) {
    let start = NOTHING
    try {
      if (tries === 0 && failed !== undefined) throw failed
      if (isResumable && (resume || tries > 0)) start = await storedOf(files, path, token, openAt, put.signal)
      if (start.bytes > furthest) {
        furthest = start.bytes
        tries = 0
        backoff.reset()
      }
      report(start.bytes - reported, true)
      const from = start.blocks > 0 ? { from: start.blocks } : {}
      const resumable = isResumable ? { token, keep: resume, ...from } : {}
      const reply = await putFrom(files, path, openAt(start.bytes), { ...put, ...resumable }, bytes =>
        report(bytes),
      )
      return { path, ...reply, ...(start.bytes > 0 && { resumedAt: start.bytes }) }
    } catch (error) {
      put.signal?.throwIfAborted()
      // An earlier try may have succeeded, and only its answer was lost.
      if (hasCode(error, 'ALREADY_EXISTS') && (resume || tries > 0)) {
        const there = await sameContent(files, path, openAt, source.sizeBytes, put.signal)
        if (there !== undefined) {
          report(there.bytes - reported, true)
          return { path, ...there, unchanged: true }
        }
      }
      // The stored blocks may have been dropped meanwhile, or another process may continue them.
      const isRetryable =
        RETRYABLE.some(code => hasCode(error, code)) || (isResumable && hasCode(error, 'LEASE_LOST'))
      if (!isRetryable || tries >= TRIES_MAX) throw error
      onRetry?.(error, furthest)
      await backoff.wait({ signal: put.signal })
    }
  }
}

/** The blocks of an interrupted upload that the mesh has, and that match the local file. */
interface Stored {
  blocks: number
  bytes: number
}

const NOTHING: Stored = { blocks: 0, bytes: 0 }

async function storedOf(
  files: FileClient,
  path: string,
  token: string,
  openAt: NonNullable<LocalSource['openAt']>,
  signal: AbortSignal | undefined,
): Promise<Stored> {
  const [open] = await files.openWrites(path, { token, signal })
  const blocks = (open?.blocks ?? []).toSorted((a, b) => a.index - b.index)
  const gap = blocks.findIndex(({ index }, at) => index !== at)
  const run = (gap === -1 ? blocks : blocks.slice(0, gap)).map(({ sizeBytes, sha256 }) => ({
    bytes: sizeBytes,
    sha256,
  }))
  const bytes = run.reduce((sum, block) => sum + block.bytes, 0)
  if (bytes === 0) return NOTHING
  // All blocks must match, because a difference would shift the boundaries of the later ones.
  const matched = await matchingBytes(openAt(0), run)
  return matched === bytes ? { blocks: run.length, bytes } : NOTHING
}

async function sameContent(
  files: FileClient,
  path: string,
  openAt: NonNullable<LocalSource['openAt']>,
  sizeBytes: number | undefined,
  signal: AbortSignal | undefined,
): Promise<PutReply | undefined> {
  const there = await files.locate(path, { signal })
  if (there.sizeBytes !== sizeBytes) return undefined
  if ((await matchingBytes(openAt(0), there.partitions)) !== sizeBytes) return undefined
  return { fileId: there.fileId, bytes: sizeBytes, partitions: there.partitions.length, index: 0 }
}

async function putFrom(
  files: FileClient,
  path: string,
  source: AsyncIterable<Uint8Array>,
  options: ClientPutOptions,
  onBytes: (bytes: number) => void,
): Promise<PutReply> {
  const failure: { error?: unknown } = {}
  const watched = async function* (): AsyncGenerator<Uint8Array, void> {
    try {
      yield* counted(source, onBytes)
    } catch (error) {
      failure.error = error
      throw error
    }
  }
  return await files.put(path, watched(), options).catch((error: unknown) => {
    // The mesh's error only says that the bytes stopped. The source's own error says why.
    throw failure.error ?? error
  })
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
