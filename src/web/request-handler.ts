import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { ShoalError, sleep, succeeds, toWire, type Logger } from '../base/index.ts'
import { isRead, type AccessControl } from './access-control.ts'
import type { Grant } from './access-token.ts'
import { HTTP_SERVER } from './config.ts'
import { ConnectionLimits } from './connection-limits.ts'
import { RequestBody } from './request-body.ts'
import { text, type Reply, type Route } from './route.ts'
import type { RouteMatch, Router } from './router.ts'
import { errorReply, sendReply } from './send-reply.ts'

const DRAIN_POLL_MS = 25

/** Validates, authorizes and routes each request, and sends its reply. */
export class RequestHandler {
  readonly connections = new ConnectionLimits(HTTP_SERVER)
  readonly #access: AccessControl
  readonly #router: Router
  readonly #log: Logger
  #state: 'serving' | 'draining' | 'closed' = 'serving'
  /** The admitted requests whose responses are unfinished. */
  readonly #running = new Map<AbortController, Route>()
  /** The end of the last request that another may continue. */
  #lastEndMs = -Infinity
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

  async drain(deadline: AbortSignal): Promise<void> {
    this.#state = 'draining'
    for (const [ended, { isEndless }] of this.#running) if (isEndless) ended.abort(stopping())
    const isBusy = (): boolean =>
      this.#running.size > 0 || performance.now() < this.#lastEndMs + HTTP_SERVER.lingerMs
    while (isBusy() && !deadline.aborted) await sleep(DRAIN_POLL_MS)
    this.close()
  }

  close(): void {
    this.#state = 'closed'
    for (const ended of this.#running.keys()) ended.abort(stopping())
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
    try {
      const reply =
        waiting.size > HTTP_SERVER.requestsMax
          ? withConnectionClose(text('Too many requests wait on this connection.', 429))
          : await this.#dispatch(request, response, ended)
      await sendReply(request, response, reply, signal)
    } catch (error) {
      if (!signal.aborted)
        this.#log.debug({ url: pathOf(request), error: toWire(error) }, 'a response was aborted')
      // The status may already be sent, so only a broken connection shows the client that the response is incomplete.
      socket.destroy()
    }
  }

  async #dispatch(
    request: IncomingMessage,
    response: ServerResponse,
    ended: AbortController,
  ): Promise<Reply> {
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
    const { route } = found
    const isContinued = this.#state === 'draining' && route.isContinuation?.(url) === true
    if (this.#state !== 'serving' && !isContinued) return stopRefusal(route, request)
    this.#track(ended, route)
    return await this.#runRoute(found, request, response, url, ended.signal)
  }

  #track(ended: AbortController, route: Route): void {
    this.#running.set(ended, route)
    ended.signal.addEventListener('abort', () => {
      this.#running.delete(ended)
      if (route.isContinuation !== undefined) this.#lastEndMs = performance.now()
    })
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
      const grant = (): Grant | undefined => this.#access.grantOf(request, url)
      const reader = this.#access.readerOf(request)
      const isRestricted = reader !== undefined || this.#access.isRestricted(request, url)
      return await route.handle({ request, url, params, grant, isRestricted, reader, signal, body })
    } catch (error) {
      const reply = route.onError?.(error, request) ?? errorReply(error)
      if (body.hasTimedOut) return withConnectionClose({ ...reply, status: 408 })
      if (reply.status === 500 && !signal.aborted)
        this.#log.warn({ url: pathOf(request), error: toWire(error) }, 'a request failed')
      return reply
    }
  }
}

function stopping(): ShoalError {
  return new ShoalError('CANCELLED', { what: 'this peer' }, 'this peer is stopping')
}

/** Not a redirect: clients drop `Authorization` when they follow one to another server, which they may not even reach. */
function stopRefusal(route: Route, request: IncomingMessage): Reply {
  const message = 'this peer is stopping, and has not run the request; send it again, or to another peer'
  const error = new ShoalError('UNREACHABLE', { peer: 'this peer', reason: 'stopping' }, message)
  const reply = route.onError?.(error, request) ?? errorReply(error)
  return withConnectionClose({ ...reply, status: 503, headers: { ...reply.headers, 'retry-after': '5' } })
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
  return succeeds(() => decodeURIComponent(path))
}

/** Without the query, which may hold the token. */
function pathOf({ url = '' }: IncomingMessage): string {
  return url.replace(/\?.*/, '')
}
