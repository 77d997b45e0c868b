import { hasCode, ShoalError, untilAborted, type Incoming, type PeerId } from '../../base/index.ts'
import type { FileOptions } from '../config.ts'

type Upload = Pick<
  Incoming<{ path: string; token?: string | undefined }>,
  'from' | 'head' | 'body' | 'onProgress'
>

/**
 * Keeps upload requests alive while their sources pause. A remote upload counts against this peer's limit on open
 * bodies, so only `pausedUploadsMax` may pause; the transport's idle timeout ends the others. In-process uploads, such
 * as those over HTTP, are exempt.
 */
export class PausedUploads {
  readonly #self: PeerId
  readonly #options: FileOptions
  readonly #onChunk: () => void
  readonly #paused = new Set<Upload>()

  constructor(self: PeerId, options: FileOptions, onChunk: () => void) {
    this.#self = self
    this.#options = options
    this.#onChunk = onChunk
  }

  /** The upload's body. @throws TIMEOUT when a pause lasts too long, BUSY when too many uploads pause */
  async *bodyOf(upload: Upload): AsyncGenerator<Uint8Array, void> {
    const { pauseMs, uploadIdleMs, pausedUploadsMax } = this.#options
    const { path, token } = upload.head
    const idle = new AbortController()
    /** Undefined while the consumer runs. Counted in timer ticks, so that a local pause is not blamed on the source. */
    let pausedMs: number | undefined = 0
    let isRefused = false
    using timer = setInterval(() => {
      if (pausedMs === undefined) return
      pausedMs += pauseMs
      if (pausedMs > uploadIdleMs) return idle.abort(idleTooLong(path, uploadIdleMs))
      if (upload.from !== this.#self && this.#paused.size < pausedUploadsMax) this.#paused.add(upload)
      isRefused = upload.from !== this.#self && !this.#paused.has(upload)
      if (!isRefused) upload.onProgress()
    }, pauseMs)
    try {
      for await (const chunk of untilAborted(upload.body, idle.signal)) {
        pausedMs = undefined
        isRefused = false
        this.#paused.delete(upload)
        // A resumable upload continues at another peer, so it need not delay a stop.
        if (token === undefined) this.#onChunk()
        yield chunk
        pausedMs = 0
        timer.refresh()
      }
    } catch (error) {
      throw isRefused && hasCode(error, 'TIMEOUT') ? tooManyPaused(path, pausedUploadsMax) : error
    } finally {
      this.#paused.delete(upload)
    }
  }
}

function idleTooLong(path: string, timeoutMs: number): ShoalError {
  const what = `the upload to ${path}`
  return new ShoalError('TIMEOUT', { what, timeoutMs }, `${what} sent nothing for ${timeoutMs / 1000} s`)
}

function tooManyPaused(path: string, limit: number): ShoalError {
  const message = `the upload to ${path} paused while ${limit} others were paused at this peer; nothing was stored; spread such uploads over more peers`
  return new ShoalError('BUSY', { what: 'paused uploads', limit }, message)
}
