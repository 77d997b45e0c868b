import type { Readable } from 'node:stream'
import { raceAbort, withDeadline, type AbortOptions } from '../../../base/time/deadline.ts'
import { REMOTE } from './config.ts'
import { RequestAttempts, changed, networkFailure, remoteFailure, TransientError } from './requests.ts'

/** One version of an object that can be read by ranges. */
export interface RemoteObject {
  /** Without secrets. */
  path: string
  /** Its ETag, or its Last-Modified. */
  version: string
  sizeBytes: number
}

export interface RangeResponse {
  body: Readable
  version: string | undefined
  contentRange: string | undefined
}

/** Requests a `Range` once. @throws TransientError, ShoalError */
export type RangeRequest = (range: string, signal: AbortSignal) => Promise<RangeResponse>

/** Reads and closes a body. The idle timeout runs only while the reader waits. */
export async function* bodyChunks(
  path: string,
  body: Readable,
  { signal }: AbortOptions,
): AsyncGenerator<Uint8Array, void> {
  const chunks: AsyncIterator<Uint8Array> = body[Symbol.asyncIterator]()
  try {
    for (;;) {
      let next: IteratorResult<Uint8Array>
      try {
        using deadline = withDeadline(path, REMOTE.idleTimeoutMs, signal)
        next = await raceAbort(chunks.next(), deadline)
      } catch (error) {
        signal?.throwIfAborted()
        throw networkFailure(path, error)
      }
      if (next.done === true) return
      yield next.value
    }
  } finally {
    body.destroy()
  }
}

/** Bytes [start, end) in chunks that each have their own memory. */
export async function* rangeChunks(
  object: RemoteObject,
  request: RangeRequest,
  { start, end }: { start: number; end: number },
  options: AbortOptions,
): AsyncGenerator<Uint8Array, void> {
  let left = Math.min(end, object.sizeBytes) - start
  if (left <= 0) return
  let chunk = new Uint8Array(Math.min(left, REMOTE.chunkBytes))
  let filled = 0
  for await (let piece of resumed(object, request, start, start + left, options)) {
    while (piece.length > 0) {
      const taken = piece.subarray(0, chunk.length - filled)
      chunk.set(taken, filled)
      filled += taken.length
      piece = piece.subarray(taken.length)
      if (filled < chunk.length) break
      left -= filled
      filled = 0
      yield chunk
      chunk = new Uint8Array(Math.min(left, REMOTE.chunkBytes))
    }
  }
}

/** Resumes an interrupted body at the first missing byte. */
async function* resumed(
  object: RemoteObject,
  request: RangeRequest,
  start: number,
  end: number,
  options: AbortOptions,
): AsyncGenerator<Uint8Array, void> {
  const { path } = object
  const attempts = new RequestAttempts(path, options)
  for (let at = start; at < end;) {
    try {
      const body = await opened(object, request, at, end, options)
      for await (const piece of bodyChunks(path, body, options)) {
        if (at + piece.length > end) throw remoteFailure(path, 'the server sent more bytes than it announced')
        at += piece.length
        attempts.reset()
        yield piece
      }
      if (at < end) throw new TransientError('the response ended early')
    } catch (error) {
      if (at < end) await attempts.after(error)
    }
  }
}

async function opened(
  { path, version, sizeBytes }: RemoteObject,
  request: RangeRequest,
  start: number,
  end: number,
  { signal }: AbortOptions,
): Promise<Readable> {
  using deadline = withDeadline(path, REMOTE.idleTimeoutMs, signal)
  const response = await request(`bytes=${start}-${end - 1}`, deadline).catch((error: unknown) =>
    Promise.reject(deadline.reason ?? error),
  )
  // Without a range it is the whole object. Its length is checked as it comes.
  const [, first = 0, total = sizeBytes] = /^bytes (\d+)-\d+\/(\d+)$/.exec(response.contentRange ?? '') ?? []
  // Some servers ignore If-Match.
  const isSame = (response.version ?? version) === version && Number(total) === sizeBytes
  const isRange = Number(first) === start && (response.contentRange !== undefined || end === sizeBytes)
  if (isSame && isRange) return response.body
  response.body.destroy()
  throw isSame ? remoteFailure(path, 'the server did not send the requested range') : changed(path)
}
