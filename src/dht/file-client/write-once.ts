import { randomUUID } from 'node:crypto'
import {
  hasCode,
  Retries,
  ShoalError,
  WholeBody,
  withDeadline,
  type ErrorCode,
  type RetryOptions,
} from '../../base/index.ts'
import { NAMESPACE_DEFAULTS } from '../config.ts'
import { fileSettle, type PutReply, type WriteAttempt } from '../messages/file-messages.ts'
import { contentBytes, isRepeatable, type FileContent } from './file-content.ts'
import type { FileRequests } from './file-requests.ts'
import { readAhead } from './read-ahead.ts'

export interface Write<Result> {
  path: string
  content: FileContent
  isAppend: boolean
  /** Its caller resumes it by a token instead. */
  isResumable?: boolean
  signal: AbortSignal | undefined
  /** Given for a write that may take effect twice. It is repeated even if a failed attempt cannot be settled. */
  idempotentRetries?: Retries | undefined
  /** Sends one request. Without `attempt` it cannot be settled. */
  send(body: AsyncIterable<Uint8Array>, attempt?: WriteAttempt): Promise<Result>
  /** Builds the result of an attempt that committed, but whose reply was lost. */
  recover(file: PutReply, sentBytes: number): Result
}

/** Besides the loss of the peer, these errors end an attempt and not the write. */
const TRANSIENT: readonly ErrorCode[] = [
  'NO_QUORUM',
  'NOT_LEADER',
  'UNKNOWN_OUTCOME',
  'TIMEOUT',
  'LEASE_LOST',
  'UNDER_REPLICATED',
]
/** An attempt has waited for a leader already. This is enough if the client has since moved to a peer that has one. */
const LEADERLESS_MS = 2_000

/** The retry policy of all writes of a client: puts, appends, copies and uploads. Only their budgets differ. */
export function writeRetries(options: Omit<RetryOptions, 'alsoRetryOn'>): Retries {
  return new Retries({ ...options, alsoRetryOn: TRANSIENT })
}

/**
 * Performs a put or an append exactly once. A failed attempt is settled in the log: either it has committed, or it never
 * will, and only then are the bytes sent again. A stream gets one attempt.
 */
export async function writeOnce<Result>(requests: FileRequests, write: Write<Result>): Promise<Result> {
  const { path, isAppend, signal, idempotentRetries } = write
  const retries = idempotentRetries ?? writeRetries({ signal })
  const token = randomUUID()
  let { content } = write
  /** A small put takes no lease, and is fenced if it is too slow. Its repetition is streamed, which takes one. */
  let wasFenced = false
  for (;;) {
    using source = new CountedSource(path, content)
    // An append from a stream takes its lease before the stream is read.
    const body =
      wasFenced || (isAppend && !isRepeatable(content)) ? source.bytes : await readAhead(source.bytes)
    if (body instanceof WholeBody) content = body
    if (write.isResumable === true) return await write.send(body)
    if (!isRepeatable(content)) return await write.send(body).catch(error => failStream(path, error))
    using opened = requests.sessions.open()
    const { session } = opened
    try {
      return await write.send(body, { session, token })
    } catch (error) {
      wasFenced ||= hasCode(error, 'LEASE_LOST')
      await retries.after(error)
      const { sentBytes, readAtMs } = source
      using deadline = hasCode(error, 'NO_QUORUM')
        ? withDeadline('a leader', LEADERLESS_MS, signal)
        : undefined
      const settled = await requests
        .ask(fileSettle, { path, session, isAppend, sentBytes }, deadline ?? signal)
        .catch(() => undefined)
      if (settled?.file !== undefined) return write.recover(settled.file, sentBytes)
      signal?.throwIfAborted()
      if (idempotentRetries !== undefined) continue
      // While this machine slept, the mesh may have forgotten the session, and with it the commit.
      if (settled === undefined || Date.now() - readAtMs > NAMESPACE_DEFAULTS.sessionIdleMs / 2) throw error
    }
  }
}

/** One pass over the content. */
class CountedSource implements Disposable {
  readonly bytes: AsyncGenerator<Uint8Array, void>
  sentBytes = 0
  /** By the wall clock, which advances while the machine sleeps. */
  readAtMs = Date.now()

  constructor(path: string, content: FileContent) {
    this.bytes = this.#count(contentBytes(path, content))
  }

  async *#count(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of chunks) {
      this.sentBytes += chunk.length
      this.readAtMs = Date.now()
      yield chunk
    }
  }

  [Symbol.dispose](): void {
    // Not awaited: a source that hangs in `next` would hang in `return` too.
    this.bytes.return().catch(() => undefined)
  }
}

function failStream(path: string, error: unknown): never {
  if (!hasCode(error, 'CONNECTION_LOST')) throw error
  const text = `${error.message}; the write to ${path} is not repeated, because its source is a stream`
  throw new ShoalError(error.code, error.details, text, { cause: error })
}
