import { randomBytes } from 'node:crypto'
import { asMeshId, silentLogger } from '../../../src/base/index.ts'
import { PeerTransport } from '../../../src/net/libp2p/peer-transport.ts'
import type { PeerTransportOptions } from '../../../src/net/libp2p/peer-transport.ts'
import { ephemeralIdentity } from '../../../src/net/security/identity.ts'
import { LinkTable } from './link-table.ts'
import { TcpProxy } from './tcp-proxy.ts'

/** Real transports in this process, each behind a proxy and with a loopback address of its own. */
export class LinkedTransports implements AsyncDisposable {
  readonly links = new LinkTable()
  readonly secret = randomBytes(32)
  readonly #stack = new AsyncDisposableStack()
  /** The names of the transports, by source address. */
  readonly #names = new Map<string, string>()
  readonly #proxies = new Map<string, TcpProxy>()
  readonly #options: Partial<PeerTransportOptions>

  constructor(options: Partial<PeerTransportOptions> = {}) {
    this.#options = options
  }

  async start(name: string, options: Partial<PeerTransportOptions> = {}): Promise<PeerTransport> {
    const host = `127.0.9.${this.#names.size + 1}`
    this.#names.set(host, name)
    let port = 0
    const proxy = await this.proxy(name, () => ({ host, port }))
    const transport = await PeerTransport.open({
      key: ephemeralIdentity().key,
      secret: this.secret,
      meshId: asMeshId('0123456789abcdef0123456789abcdef'),
      name,
      logger: silentLogger,
      listen: [`${host}:0`],
      announce: [`127.0.0.1:${proxy.port}`],
      dialFrom: host,
      ...this.#options,
      ...options,
    })
    port = Number(transport.listening()[0]!.split('/')[4])
    return this.#stack.use(transport)
  }

  /** Adds a proxy in front of a transport. Faults refer to it by this name. */
  async proxy(name: string, target: () => { host: string; port: number }): Promise<TcpProxy> {
    const nameOf = (address: string): string | undefined => this.#names.get(address)
    const proxy = await TcpProxy.listen({ host: '127.0.0.1', target, name, nameOf, faults: this.links })
    this.#proxies.set(name, proxy)
    return this.#stack.use(proxy)
  }

  /** The number of open inbound TCP connections of this transport. */
  connectionsTo(name: string): number {
    return this.#proxies.get(name)!.connections
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.links.heal()
    await this.#stack.disposeAsync()
  }
}
