import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { ShoalError, toWire, type Logger } from '../base/index.ts'
import { isRead, type Admission } from './admission.ts'
import { DOOR } from './config.ts'
import { Places } from './places.ts'
import { RequestBody } from './request-body.ts'
import { text, type Answer } from './route.ts'
import type { Found, Router } from './router.ts'
import { errorAnswer, sendAnswer } from './send-answer.ts'

/** Looks at each request, lets it in or not, and answers it. */
export class Visitors {
  readonly places = new Places(DOOR)
  readonly #admission: Admission
  readonly #router: Router
  readonly #log: Logger
  #stopped: ShoalError | undefined
  /** The open answers of each connection, and what calls each off. */
  readonly #open = new Map<Socket, Map<ServerResponse, AbortController>>()

  constructor(admission: Admission, router: Router, log: Logger) {
    this.#admission = admission
    this.#router = router
    this.#log = log
  }

  /** The answers that a connection has not got whole yet. */
  waitingOn(socket: Socket): ServerResponse[] {
    return [...(this.#open.get(socket)?.keys() ?? [])]
  }

  close(): void {
    this.#stopped = new ShoalError('CANCELLED', { what: 'this peer' }, 'this peer is stopping')
    for (const answers of this.#open.values())
      for (const answer of answers.values()) answer.abort(this.#stopped)
  }

  #openOn(socket: Socket): Map<ServerResponse, AbortController> {
    const known = this.#open.get(socket)
    if (known !== undefined) return known
    const answers = new Map<ServerResponse, AbortController>()
    this.#open.set(socket, answers)
    // An answer that waits behind another one hears nothing of the end of its connection.
    socket.once('close', () => {
      this.#open.delete(socket)
      for (const answer of answers.values()) answer.abort(readerGone())
    })
    return answers
  }

  async receive(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { socket } = request
    const ended = new AbortController()
    const { signal } = ended
    const waiting = this.#openOn(socket).set(response, ended)
    response.once('close', () => {
      waiting.delete(response)
      ended.abort(readerGone())
    })
    if (this.#stopped !== undefined) ended.abort(this.#stopped)
    try {
      const answer =
        waiting.size > DOOR.requestsMax
          ? lastly(text('Too many requests wait on this connection.', 429))
          : await this.#answer(request, response, signal)
      await sendAnswer(request, response, answer, signal)
    } catch (error) {
      if (!signal.aborted)
        this.#log.debug({ url: pathOf(request), error: toWire(error) }, 'a response was aborted')
      // What has begun cannot be taken back. The client must see that it is not whole.
      socket.destroy()
    }
  }

  async #answer(request: IncomingMessage, response: ServerResponse, signal: AbortSignal): Promise<Answer> {
    const url = request.url?.startsWith('/') === true ? URL.parse(`http://door${request.url}`) : null
    if (url === null) return lastly(text('The request names no path.', 400))
    if (!isDecodable(pathOf(request)))
      return lastly(text('The path is not percent-encoded UTF-8: a % in a name is written %25.', 400))
    const found = this.#router.find(request.method ?? '', url.pathname)
    if (isRead(request) && hasBody(request)) return lastly(text('A request that reads has no body.', 413))
    const refusal = this.#admission.answer(request, url, found?.route)
    if (refusal !== undefined) return lastly(refusal)
    if (found?.route.open !== true && !this.places.admit(request.socket))
      return lastly(text('Too many connections are open.', 503))
    if (found === undefined) return text(`There is nothing at ${url.pathname}.`, 404)
    return await this.#visit(found, request, response, url, signal)
  }

  async #visit(
    { route, params }: Found,
    request: IncomingMessage,
    response: ServerResponse,
    url: URL,
    signal: AbortSignal,
  ): Promise<Answer> {
    const body = new RequestBody(request, response, signal)
    try {
      const hasToken = (): boolean => this.#admission.knows(request, url)
      return await route.answer({ request, url, params, hasToken, signal, body })
    } catch (error) {
      const answer = route.failure?.(error, request) ?? errorAnswer(error)
      if (body.stoodStill) return lastly({ ...answer, status: 408 })
      if (answer.status === 500 && !signal.aborted)
        this.#log.warn({ url: pathOf(request), error: toWire(error) }, 'a request failed')
      return answer
    }
  }
}

function readerGone(): ShoalError {
  return new ShoalError('CANCELLED', { what: 'the answer: its reader is gone' })
}

/** The connection ends with this answer. */
function lastly(answer: Answer): Answer {
  return { ...answer, headers: { ...answer.headers, connection: 'close' } }
}

function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0
}

function isDecodable(path: string): boolean {
  try {
    decodeURIComponent(path)
    return true
  } catch {
    return false
  }
}

/** Without the query, which may hold the token. */
function pathOf({ url = '' }: IncomingMessage): string {
  return url.replace(/\?.*/, '')
}
