import type { IncomingMessage, ServerResponse } from 'node:http'
import { ShoalError, untilAborted } from '../base/index.ts'
import { HTTP_SERVER } from './config.ts'

/**
 * A request body with an idle timeout, after which reading throws TIMEOUT. For `Expect: 100-continue`, the interim
 * response is sent when reading starts.
 */
export class RequestBody implements AsyncIterable<Uint8Array> {
  readonly #request: IncomingMessage
  readonly #response: ServerResponse
  readonly #signal: AbortSignal
  readonly #idle = new AbortController()

  constructor(request: IncomingMessage, response: ServerResponse, signal: AbortSignal) {
    this.#request = request
    this.#response = response
    this.#signal = signal
  }

  get hasTimedOut(): boolean {
    return this.#idle.signal.aborted
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void> {
    if (this.#request.headers.expect !== undefined) this.#response.writeContinue()
    let isWaiting = true
    const timer = setTimeout(() => {
      if (isWaiting) this.#idle.abort(timeout())
    }, HTTP_SERVER.bodyIdleMs)
    // If the consumer stops early, the connection must stay open for the error response.
    const chunks = this.#request.iterator({ destroyOnReturn: false })
    try {
      for await (const chunk of untilAborted<Uint8Array>(
        chunks,
        AbortSignal.any([this.#signal, this.#idle.signal]),
      )) {
        isWaiting = false
        yield chunk
        isWaiting = true
        timer.refresh()
      }
    } finally {
      clearTimeout(timer)
    }
  }
}

/**
 * Drains an unread body for a limited time. Many clients read the response only after sending everything, and would
 * otherwise report a broken connection instead of the error.
 */
export function discardBody(request: IncomingMessage): void {
  if (request.destroyed) return
  request.on('data', () => {}).on('error', () => {})
  if (request.complete) return
  const timer = setTimeout(() => request.destroy(), HTTP_SERVER.discardMs).unref()
  request.once('close', () => clearTimeout(timer))
}

function timeout(): ShoalError {
  const details = { what: 'the body of the request', timeoutMs: HTTP_SERVER.bodyIdleMs }
  return new ShoalError('TIMEOUT', details, `nothing of the body came for ${HTTP_SERVER.bodyIdleMs / 1000} s`)
}
