import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createSecureContext } from 'node:tls'
import { messageOf } from '../../base/caught-value.ts'
import { ShoalError, toWire, type Logger } from '../../base/index.ts'
import type { Peer } from '../../node/index.ts'
import type { HttpServer, HttpServerOptions } from '../../web/index.ts'
import { parseHttpAddress } from '../../web/http-address.ts'
import type { QueryService } from '../../queries/index.ts'

/** The HTTP options of `shoal peer`. */
export interface HttpSettings {
  /** Host, port or both; false disables HTTP. @default loopback, at the first free port from 4040 */
  http?: string | false
  /** Readers need no token. */
  httpOpen?: 'read'
  /** Allowed Host header values, in addition to the machine's addresses. */
  httpHost?: string[]
  /** PEM files. */
  httpCert?: string
  httpKey?: string
}

/** File in the data directory with the last port used. Reusing the port keeps links and bookmarks valid. */
const PORT_FILE = 'http-port'

/**
 * Validates the HTTP settings before the peer starts, to fail fast.
 * @returns undefined if HTTP is disabled. @throws CONFIG_INVALID, LOCAL_FILE
 */
export async function prepareHttpServer(settings: HttpSettings): Promise<PeerHttpServer | undefined> {
  const { http, httpOpen: open, httpHost: hosts = [], httpCert, httpKey } = settings
  if (http === false) return undefined
  const at = http === undefined ? {} : parseHttpAddress(http)
  if ((httpCert === undefined) !== (httpKey === undefined)) {
    const reason = '--http-cert and --http-key belong together'
    throw new ShoalError('CONFIG_INVALID', { option: '--http-cert', reason }, reason)
  }
  return new PeerHttpServer({
    at,
    hosts,
    ...(open === undefined ? {} : { open }),
    ...(httpCert === undefined || httpKey === undefined
      ? {}
      : { tls: await readCertificate(httpCert, httpKey) }),
  })
}

/** Starts and stops the HTTP server of a peer process. */
class PeerHttpServer {
  readonly #options: Pick<HttpServerOptions, 'at' | 'open' | 'tls'> & { hosts: readonly string[] }
  readonly #closing = new AbortController()
  #opening: Promise<HttpServer> | undefined

  constructor(options: Pick<HttpServerOptions, 'at' | 'open' | 'tls'> & { hosts: readonly string[] }) {
    this.#options = options
  }

  /** Never rejects: a peer serves its mesh even without HTTP. */
  async open(
    peer: Peer,
    data: string,
    service: QueryService,
    log: Logger,
    onOpen: (url: string) => Promise<void>,
  ): Promise<void> {
    this.#opening = this.#open(peer, data, service, log)
    try {
      const server = await this.#opening
      peer.beforeStop(deadline => server.drain(deadline))
      peer.tellHttp(server.url)
      await onOpen(server.url)
    } catch (error) {
      if (!this.#closing.signal.aborted) log.error({ error: toWire(error) }, 'this peer does not serve HTTP')
    }
  }

  async #open(peer: Peer, data: string, service: QueryService, log: Logger): Promise<HttpServer> {
    // Loaded lazily, so that it does not delay the peer's start.
    const { startHttpServer } = await import('../../web/index.ts')
    const file = join(data, PORT_FILE)
    const last = Number(await readFile(file, 'utf8').catch(() => ''))
    const server = await startHttpServer({
      ...this.#options,
      hosts: [...this.#options.hosts, ...peer.addresses().map(hostOf)],
      mesh: peer.mesh,
      ...service,
      readers: peer.readers,
      meshId: peer.meshId,
      meshKey: () => peer.meshKey(),
      addresses: () => peer.listening(),
      ...(last > 0 && last < 65_536 ? { preferredPort: last } : {}),
      log: log.child({ part: 'http' }),
      signal: this.#closing.signal,
    })
    await writeFile(file, `${server.port}\n`)
    return server
  }

  async close(): Promise<void> {
    this.#closing.abort(new ShoalError('CANCELLED', { what: 'the HTTP server of a peer that stops' }))
    const server = await this.#opening?.catch(() => undefined)
    await server?.[Symbol.asyncDispose]()
  }
}

export async function readCertificate(
  certFile: string,
  keyFile: string,
): Promise<{ cert: Buffer; key: Buffer }> {
  const pair = { cert: await readPem(certFile), key: await readPem(keyFile) }
  try {
    createSecureContext(pair)
    return pair
  } catch (error) {
    const reason = `${certFile} and ${keyFile} are not a certificate and its key in PEM (${toWire(error).message})`
    throw new ShoalError('CONFIG_INVALID', { option: '--http-cert', reason }, reason)
  }
}

async function readPem(path: string): Promise<Buffer> {
  try {
    return await readFile(path)
  } catch (error) {
    const reason = messageOf(error)
    throw new ShoalError('LOCAL_FILE', { path, reason }, `cannot read ${path}: ${reason}`)
  }
}

/** `10.0.0.1` of `/ip4/10.0.0.1/tcp/4001/p2p/…` */
export function hostOf(address: string): string {
  return address.split('/')[2] ?? ''
}
