import type { IncomingMessage, ServerResponse } from 'node:http'
import { ShoalError, untilAborted } from '../base/index.ts'
import { HTTP_SERVER } from './config.ts'

/**
 * The body of a request. A client that asks before it sends (`Expect: 100-continue`) is told to go on when somebody begins to
 * read. Reading throws TIMEOUT when nothing comes for a while.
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
    // A reader that gives up must leave the connection open for the answer that says why.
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
 * Reads what is left of a body that nobody wanted, for a while: many clients look at the answer only when they have sent all, and
 * would report a broken connection instead of the cause.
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
