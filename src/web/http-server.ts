/**
 * The HTTP server of a peer: web UI, JSON API, SQL, metrics and WebHDFS. `page/` runs in the browser. Read `route.ts`,
 * `request-handler.ts` and `access-control.ts` first.
 */
import { once } from 'node:events'
import { createServer, type RequestListener, type Server } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import { ShoalError, sleep, toWire, type Logger } from '../base/index.ts'
import type { Mesh } from '../node/index.ts'
import { AccessControl } from './access-control.ts'
import { apiRoutes } from './api/api-routes.ts'
import { pageRoutes } from './api/page-routes.ts'
import { ClientErrorHandler } from './client-error-handler.ts'
import { HTTP_SERVER } from './config.ts'
import { loginTicket, type Grant } from './access-token.ts'
import { healthRoutes } from './health.ts'
import { hostAndPort, type HttpAddress } from './http-address.ts'
import { metricsRoutes } from './metrics/metrics-routes.ts'
import { previewRoutes } from './preview-routes.ts'
import { RequestHandler } from './request-handler.ts'
import type { Route, RouteParts } from './route.ts'
import { Router } from './router.ts'
import { QueryPool } from '../queries/query-pool.ts'
import { sqlRoutes } from './sql-routes.ts'
import { StreamCache } from './stream-cache.ts'
import { webHdfsRoutes } from './webhdfs/webhdfs-routes.ts'
import type { SqlParts } from '../queries/start-query.ts'

export interface HttpServerOptions extends Pick<SqlParts, 'readers' | 'results'> {
  /** Shared with the peer's other servers, which must stop first. @default its own */
  queries?: QueryPool
  mesh: Mesh
  meshId: string
  /** Called at each use, so that the token follows a key rotation. */
  meshKey: () => Uint8Array
  /** Multiaddrs that the peer listens on. The processes that run SQL attach there. */
  addresses: () => string[]
  /** @default loopback, at the first free port from 4040 on */
  at?: Partial<HttpAddress>
  /** The port to try first if `at` has none, such as the last one used. */
  preferredPort?: number | undefined
  /** `read`: reads need no token. @default the token is required */
  open?: 'read'
  /**
   * Allowed Host header values, in addition to the machine's addresses. The first is used in `url` when the server
   * listens on all interfaces.
   */
  hosts?: readonly string[]
  /** PEM. @default plain HTTP */
  tls?: { cert: Buffer; key: Buffer }
  log: Logger
  signal: AbortSignal
}

/** The HTTP server of a peer. */
export interface HttpServer extends AsyncDisposable {
  readonly port: number
  /** `http://127.0.0.1:4040/` */
  readonly url: string
  /** Refuses new requests, waits for the running ones, and cancels those that outlast the deadline. */
  drain(deadline: AbortSignal): Promise<void>
}

/**
 * Starts a peer's HTTP server. An explicitly requested port is retried until it is free.
 * @throws PORT_TAKEN for an address that this machine does not have, or the signal's reason
 */
export async function startHttpServer(options: HttpServerOptions): Promise<HttpServer> {
  const { tls, at = {}, signal, log } = options
  const host = at.host ?? HTTP_SERVER.host
  const { queries = new QueryPool() } = options
  const handler = createHandler(options, queries)
  const settings = {
    maxHeaderSize: HTTP_SERVER.headerBytes,
    headersTimeout: HTTP_SERVER.headerMs,
    // Uploads may take any time. `RequestBody` enforces an idle timeout instead.
    requestTimeout: 0,
    keepAlive: true,
    keepAliveInitialDelay: HTTP_SERVER.probeAfterMs,
    keepAliveTimeout: HTTP_SERVER.keepAliveMs,
    connectionsCheckingInterval: HTTP_SERVER.headerMs / 10,
  }
  const server =
    tls === undefined
      ? createServer(settings)
      : createSecureServer({ ...settings, ...tls, handshakeTimeout: HTTP_SERVER.headerMs })
  const onRequest: RequestListener = (request, response) => void handler.handle(request, response)
  server.on('connection', (socket: Socket) => handler.connections.add(socket))
  server.on('request', onRequest)
  // Otherwise Node sends 100 Continue before the request is authorized.
  server.on('checkContinue', onRequest)
  const unparsed = new ClientErrorHandler(onRequest)
  server.on('clientError', (error: Error, socket: Socket) =>
    unparsed.handle(error, socket, handler.pendingResponses(socket)),
  )
  for (const port of ports(at.port, options.preferredPort)) {
    signal.throwIfAborted()
    const isOpen = await listen(server, host, port)
    if (isOpen) break
    if (port !== at.port) continue
    log.warn({ address: hostAndPort(host, port) }, 'the port for HTTP is taken; trying again')
    await sleep(HTTP_SERVER.portRetryMs, { signal })
  }
  server.on('error', error => log.warn({ error: toWire(error) }, 'a connection could not be accepted'))
  // The server alone must not keep the process alive.
  server.unref()
  const { port } = server.address() as AddressInfo
  const name = host === '0.0.0.0' || host === '::' ? (options.hosts?.[0] ?? HTTP_SERVER.host) : host
  const url = `${tls === undefined ? 'http' : 'https'}://${hostAndPort(name, port)}/`
  log.info({ url }, 'serves HTTP')
  return {
    port,
    url,
    drain: deadline => handler.drain(deadline),
    async [Symbol.asyncDispose]() {
      handler.close()
      server.close()
      server.closeIdleConnections()
      const timer = setTimeout(() => server.closeAllConnections(), HTTP_SERVER.closeMs)
      if (server.listening || handler.connections.count > 0)
        await new Promise(done => server.once('close', done))
      clearTimeout(timer)
      await queries[Symbol.asyncDispose]()
    },
  }
}

function createHandler(options: HttpServerOptions, queries: QueryPool): RequestHandler {
  const { mesh, meshId, meshKey, addresses, open, hosts = [], tls, readers, results, log } = options
  const ticket = (grant: Grant): string => loginTicket(meshKey(), Date.now(), grant)
  const router = new Router(allRoutes({ mesh, ticket, queries, results, addresses, meshKey, readers, log }))
  const access = new AccessControl({
    meshKey,
    meshId,
    ...(open === undefined ? {} : { open }),
    hosts: hosts.map(host => host.toLowerCase()),
    readers,
    isSecure: tls !== undefined,
  })
  return new RequestHandler(access, router, log)
}

/** Browsers and `fetch` refuse to connect to it. */
const BLOCKED_PORT = 4045

/** The ports to try, in order. A requested port repeats forever. */
function* ports(requested: number | undefined, preferred: number | undefined): Generator<number> {
  if (requested !== undefined) for (;;) yield requested
  if (preferred !== undefined) yield preferred
  for (let port: number = HTTP_SERVER.port; port < HTTP_SERVER.port + HTTP_SERVER.portTries; port++)
    if (port !== BLOCKED_PORT) yield port
  yield 0
}

/** @returns false when the port is taken */
async function listen(server: Server, host: string, port: number): Promise<boolean> {
  try {
    await once(server.listen({ host, port }), 'listening')
    return true
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'EADDRINUSE') return false
    const address = hostAndPort(host, port)
    throw new ShoalError(
      'PORT_TAKEN',
      { address },
      `cannot serve HTTP at ${address}: ${toWire(error).message}`,
    )
  }
}

export function allRoutes(parts: RouteParts & SqlParts): Route[] {
  const streams = new StreamCache()
  return [
    ...healthRoutes(parts),
    ...metricsRoutes(parts, streams),
    ...webHdfsRoutes(parts),
    ...apiRoutes(parts, streams),
    ...sqlRoutes(parts),
    ...previewRoutes(parts),
    ...pageRoutes(),
  ]
}
