import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createSecureContext } from 'node:tls'
import { ShoalError, toWire, type Logger } from '../../base/index.ts'
import type { Peer } from '../../node/index.ts'
import type { Door, DoorOptions } from '../../web/door.ts'
import { parseHttpAddress } from '../../web/http-address.ts'

/** How a peer serves HTTP, as the command line says it. */
export interface HttpSettings {
  /** Address, port or both; false: it does not. @default loopback, at the first free port from 4040 on */
  http?: string | false
  /** Readers need no token. */
  httpOpen?: 'read'
  /** Names by which clients may call it, beside its own addresses. */
  httpHost?: string[]
  /** PEM files. */
  httpCert?: string
  httpKey?: string
}

/** In the data directory: the port of the last time. Links and bookmarks lead to it. */
const PORT_FILE = 'http-port'

/**
 * Reads the HTTP settings before the peer starts, so that a mistake is reported at once.
 * @returns undefined when there is to be none. @throws CONFIG_INVALID, LOCAL_FILE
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

/** The HTTP server beside a peer. */
class PeerHttpServer {
  readonly #options: Pick<DoorOptions, 'at' | 'open' | 'tls'> & { hosts: readonly string[] }
  readonly #closing = new AbortController()
  #opening: Promise<Door> | undefined

  constructor(options: Pick<DoorOptions, 'at' | 'open' | 'tls'> & { hosts: readonly string[] }) {
    this.#options = options
  }

  /** Never rejects: a peer serves its mesh even without HTTP. */
  async open(peer: Peer, data: string, log: Logger, onOpen: (url: string) => Promise<void>): Promise<void> {
    this.#opening = this.#open(peer, data, log)
    try {
      const server = await this.#opening
      peer.tellHttp(server.url)
      await onOpen(server.url)
    } catch (error) {
      if (!this.#closing.signal.aborted) log.error({ error: toWire(error) }, 'this peer does not serve HTTP')
    }
  }

  async #open(peer: Peer, data: string, log: Logger): Promise<Door> {
    // Loaded now, so that the peer serves as early as it would without.
    const { openDoor } = await import('../../web/door.ts')
    const file = join(data, PORT_FILE)
    const last = Number(await readFile(file, 'utf8').catch(() => ''))
    const server = await openDoor({
      ...this.#options,
      hosts: [...this.#options.hosts, ...peer.addresses().map(hostOf)],
      mesh: peer.mesh,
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

async function readCertificate(certFile: string, keyFile: string): Promise<{ cert: Buffer; key: Buffer }> {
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
    const reason = error instanceof Error ? error.message : String(error)
    throw new ShoalError('LOCAL_FILE', { path, reason }, `cannot read ${path}: ${reason}`)
  }
}

/** `10.0.0.1` of `/ip4/10.0.0.1/tcp/4001/p2p/…` */
function hostOf(address: string): string {
  return address.split('/')[2] ?? ''
}
