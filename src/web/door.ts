import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import { ShoalError, sleep, toWire, type Logger } from '../base/index.ts'
import type { Mesh } from '../node/index.ts'
import { Admission, isRead } from './admission.ts'
import { DOOR } from './config.ts'
import { doorTicket } from './door-token.ts'
import { hostAndPort, type HttpAddress } from './http-address.ts'
import { Places } from './places.ts'
import { RequestBody } from './request-body.ts'
import { json, text, type Answer, type Route } from './route.ts'
import { Router } from './router.ts'
import { allRoutes } from './routes.ts'
import { sendAnswer, statusOf } from './send-answer.ts'

export interface DoorOptions {
  mesh: Mesh
  meshId: string
  /** The door asks at each use, so that the token follows a new key. */
  meshKey: () => Uint8Array
  /** @default loopback, at the first free port from 4040 on */
  at?: Partial<HttpAddress>
  /** The port to try first where none is given, as that of the last time. */
  likelyPort?: number | undefined
  /** `read`: readers need no token. @default nobody comes in without */
  open?: 'read'
  /**
   * Names and addresses by which clients may call this door, beside its own. The first stands in its `url` where it listens on all
   * addresses.
   */
  hosts?: readonly string[]
  /** PEM. @default plain HTTP */
  tls?: { cert: Buffer; key: Buffer }
  log: Logger
  signal: AbortSignal
}

/** The HTTP server of a peer. */
export interface Door extends AsyncDisposable {
  readonly port: number
  /** `http://127.0.0.1:4040/` */
  readonly url: string
}

/**
 * Serves HTTP beside a peer. A port that was asked for and is taken is tried again until it is free.
 * @throws PORT_TAKEN for an address that this machine does not have; what the signal says
 */
export async function openDoor(options: DoorOptions): Promise<Door> {
  const { tls, at = {}, signal, log } = options
  const host = at.host ?? DOOR.host
  const visitors = new Visitors(options)
  const settings = {
    maxHeaderSize: DOOR.headerBytes,
    headersTimeout: DOOR.headerMs,
    // Files take as long as they take. `RequestBody` sees to those that stand still.
    requestTimeout: 0,
    keepAliveTimeout: DOOR.keepAliveMs,
    connectionsCheckingInterval: 5_000,
  }
  const server =
    tls === undefined
      ? createServer(settings)
      : createSecureServer({ ...settings, ...tls, handshakeTimeout: DOOR.headerMs })
  const onRequest: RequestListener = (request, response) => void visitors.receive(request, response)
  server.on('connection', (socket: Socket) => visitors.places.enter(socket))
  server.on('request', onRequest)
  // Else Node asks for the body before anybody has looked at the request.
  server.on('checkContinue', onRequest)
  for (const port of ports(at.port, options.likelyPort)) {
    signal.throwIfAborted()
    const isOpen = await listen(server, host, port)
    if (isOpen) break
    if (port !== at.port) continue
    log.warn({ address: hostAndPort(host, port) }, 'the port for HTTP is taken; trying again')
    await sleep(DOOR.portAgainMs, { signal })
  }
  server.on('error', error => log.warn({ error: toWire(error) }, 'a connection could not be accepted'))
  // It must not keep a process that has nothing else to do.
  server.unref()
  const { port } = server.address() as AddressInfo
  const name = host === '0.0.0.0' || host === '::' ? (options.hosts?.[0] ?? DOOR.host) : host
  const url = `${tls === undefined ? 'http' : 'https'}://${hostAndPort(name, port)}/`
  log.info({ url }, 'serves HTTP')
  return {
    port,
    url,
    async [Symbol.asyncDispose]() {
      visitors.close()
      server.close()
      server.closeIdleConnections()
      const timer = setTimeout(() => server.closeAllConnections(), DOOR.closeMs)
      if (server.listening || visitors.places.count > 0) await new Promise(done => server.once('close', done))
      clearTimeout(timer)
    },
  }
}

/** A port that was asked for comes again and again. */
function* ports(asked: number | undefined, likely: number | undefined): Generator<number> {
  if (asked !== undefined) for (;;) yield asked
  if (likely !== undefined) yield likely
  for (let port: number = DOOR.port; port < DOOR.port + DOOR.portTries; port++) yield port
  yield 0
}

/** @returns false when the port is taken */
async function listen(server: Server, host: string, port: number): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>()
  const onError = (error: NodeJS.ErrnoException): void => {
    if (error.code === 'EADDRINUSE') resolve(false)
    else {
      const address = hostAndPort(host, port)
      reject(new ShoalError('PORT_TAKEN', { address }, `cannot serve HTTP at ${address}: ${error.message}`))
    }
  }
  server.once('error', onError)
  const onListening = (): void => resolve(true)
  server.once('listening', onListening).listen({ host, port })
  try {
    return await promise
  } finally {
    server.off('error', onError).off('listening', onListening)
  }
}

/** Looks at each request, lets it in or not, and answers it. */
class Visitors {
  readonly places = new Places(DOOR)
  readonly #admission: Admission
  readonly #router: Router
  readonly #log: Logger
  readonly #closing = new AbortController()
  /** Requests of each connection that wait for an answer. */
  readonly #open = new WeakMap<Socket, number>()

  constructor({ mesh, meshId, meshKey, open, hosts = [], tls, log }: DoorOptions) {
    this.#log = log
    this.#router = new Router(allRoutes({ mesh, ticket: () => doorTicket(meshKey(), Date.now()) }))
    this.#admission = new Admission({
      meshKey,
      meshId,
      ...(open === undefined ? {} : { open }),
      hosts: hosts.map(host => host.toLowerCase()),
      isSecure: tls !== undefined,
    })
  }

  close(): void {
    this.#closing.abort(new ShoalError('CANCELLED', { what: 'this peer, which is stopping' }))
  }

  async receive(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { socket } = request
    const gone = new AbortController()
    const waiting = (this.#open.get(socket) ?? 0) + 1
    this.#open.set(socket, waiting)
    response.once('close', () => {
      this.#open.set(socket, (this.#open.get(socket) ?? 1) - 1)
      gone.abort(new ShoalError('CANCELLED', { what: 'the answer: its reader is gone' }))
    })
    const signal = AbortSignal.any([gone.signal, this.#closing.signal])
    try {
      const answer =
        waiting > DOOR.requestsMax
          ? lastly(text('Too many requests wait on this connection.', 429))
          : await this.#answer(request, response, signal)
      await sendAnswer(request, response, answer, signal)
    } catch (error) {
      if (!gone.signal.aborted)
        this.#log.debug({ url: pathOf(request), error: toWire(error) }, 'an answer broke off')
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
    { route, params }: { route: Route; params: Record<string, string | undefined> },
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
      const { code, message, details } = toWire(error)
      const answer = route.failure?.(error) ?? json({ error: { code, message, details } }, statusOf(error))
      if (body.stoodStill) return lastly({ ...answer, status: 408 })
      if (answer.status === 500 && !signal.aborted)
        this.#log.warn({ url: pathOf(request), error: toWire(error) }, 'a request failed')
      return answer
    }
  }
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
