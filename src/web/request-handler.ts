import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { ShoalError, toWire, type Logger } from '../base/index.ts'
import { isRead, type AccessControl } from './access-control.ts'
import { HTTP_SERVER } from './config.ts'
import { ConnectionLimits } from './connection-limits.ts'
import { RequestBody } from './request-body.ts'
import { text, type Reply } from './route.ts'
import type { RouteMatch, Router } from './router.ts'
import { errorReply, sendReply } from './send-reply.ts'

/** Validates, authorizes and routes each request, and sends its reply. */
export class RequestHandler {
  readonly connections = new ConnectionLimits(HTTP_SERVER)
  readonly #access: AccessControl
  readonly #router: Router
  readonly #log: Logger
  #stopped: ShoalError | undefined
  /** The unfinished responses of each connection, with their abort controllers. */
  readonly #open = new Map<Socket, Map<ServerResponse, AbortController>>()

  constructor(access: AccessControl, router: Router, log: Logger) {
    this.#access = access
    this.#router = router
    this.#log = log
  }

  pendingResponses(socket: Socket): ServerResponse[] {
    return [...(this.#open.get(socket)?.keys() ?? [])]
  }

  close(): void {
    this.#stopped = new ShoalError('CANCELLED', { what: 'this peer' }, 'this peer is stopping')
    for (const responses of this.#open.values())
      for (const reply of responses.values()) reply.abort(this.#stopped)
  }

  #openOn(socket: Socket): Map<ServerResponse, AbortController> {
    const known = this.#open.get(socket)
    if (known !== undefined) return known
    const responses = new Map<ServerResponse, AbortController>()
    this.#open.set(socket, responses)
    // A pipelined response that is still queued gets no 'close' event of its own.
    socket.once('close', () => {
      this.#open.delete(socket)
      for (const reply of responses.values()) reply.abort(clientGone())
    })
    return responses
  }

  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { socket } = request
    const ended = new AbortController()
    const { signal } = ended
    const waiting = this.#openOn(socket).set(response, ended)
    response.once('close', () => {
      waiting.delete(response)
      ended.abort(clientGone())
    })
    if (this.#stopped !== undefined) ended.abort(this.#stopped)
    try {
      const reply =
        waiting.size > HTTP_SERVER.requestsMax
          ? withConnectionClose(text('Too many requests wait on this connection.', 429))
          : await this.#dispatch(request, response, signal)
      await sendReply(request, response, reply, signal)
    } catch (error) {
      if (!signal.aborted)
        this.#log.debug({ url: pathOf(request), error: toWire(error) }, 'a response was aborted')
      // The status may already be sent, so only a broken connection shows the client that the response is incomplete.
      socket.destroy()
    }
  }

  async #dispatch(request: IncomingMessage, response: ServerResponse, signal: AbortSignal): Promise<Reply> {
    const url = request.url?.startsWith('/') === true ? URL.parse(`http://server${request.url}`) : null
    if (url === null) return withConnectionClose(text('The request names no path.', 400))
    if (!isDecodable(pathOf(request)))
      return withConnectionClose(
        text('The path is not percent-encoded UTF-8: a % in a name is written %25.', 400),
      )
    const found = this.#router.find(request.method ?? '', url.pathname)
    if (isRead(request) && hasBody(request))
      return withConnectionClose(text('A request that reads has no body.', 413))
    const refusal = this.#access.check(request, url, found?.route)
    if (refusal !== undefined) return withConnectionClose(refusal)
    if (found?.route.open !== true && !this.connections.admit(request.socket))
      return withConnectionClose(text('Too many connections are open.', 503))
    if (found === undefined) return text(`There is nothing at ${url.pathname}.`, 404)
    return await this.#runRoute(found, request, response, url, signal)
  }

  async #runRoute(
    { route, params }: RouteMatch,
    request: IncomingMessage,
    response: ServerResponse,
    url: URL,
    signal: AbortSignal,
  ): Promise<Reply> {
    const body = new RequestBody(request, response, signal)
    try {
      const hasToken = (): boolean => this.#access.isAuthenticated(request, url)
      return await route.handle({ request, url, params, hasToken, signal, body })
    } catch (error) {
      const reply = route.onError?.(error, request) ?? errorReply(error)
      if (body.hasTimedOut) return withConnectionClose({ ...reply, status: 408 })
      if (reply.status === 500 && !signal.aborted)
        this.#log.warn({ url: pathOf(request), error: toWire(error) }, 'a request failed')
      return reply
    }
  }
}

function clientGone(): ShoalError {
  return new ShoalError('CANCELLED', { what: 'the answer: its reader is gone' })
}

function withConnectionClose(reply: Reply): Reply {
  return { ...reply, headers: { ...reply.headers, connection: 'close' } }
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
