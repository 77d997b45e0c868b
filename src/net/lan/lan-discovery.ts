import { createHash } from 'node:crypto'
import { Socket } from 'node:dgram'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { isStartable, stop, type PeerDiscovery } from '@libp2p/interface'
import { exponentialBackoff, sleep, toWire, type Logger, type MeshId } from '../../base/index.ts'
import { MDNS } from '../config.ts'
import { DiscoveredAddresses, privateIpv4 } from './discovered-addresses.ts'
import type { PeerTransport } from '../libp2p/peer-transport.ts'

export interface LanDiscoveryInit {
  transport: PeerTransport
  meshId: MeshId
  /** True while this peer is out of touch with its mesh. */
  isLost: () => boolean
  log: Logger
}

/** The mDNS service of one mesh. It comes from the mesh's id, so it says nothing of the key and outlasts its rotation. */
export function serviceTag(meshId: MeshId): string {
  // A service name has at most 15 characters (RFC 6335).
  return `_shoal-${createHash('sha256').update(`mdns ${meshId}`).digest('hex').slice(0, 9)}._udp.local`
}

/**
 * Finds the members on this LAN by mDNS, for when no known address answers any more. Every member answers every query,
 * so a peer asks only when it starts, moves or is lost. Without a private IPv4 address it opens no socket.
 */
export class LanDiscovery implements AsyncDisposable {
  readonly #init: LanDiscoveryInit
  readonly #discovered: DiscoveredAddresses
  readonly #stopped = new AbortController()
  readonly #running: Promise<void>
  readonly #responders: PeerDiscovery[] = []
  #hasWarned = false

  constructor(init: LanDiscoveryInit) {
    this.#init = init
    this.#discovered = new DiscoveredAddresses(init.transport)
    this.#running = this.#run()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped.abort()
    await this.#running
  }

  async #run(): Promise<void> {
    const { transport, isLost } = this.#init
    const { signal } = this.#stopped
    let known = ''
    let retries = 0
    let askAtMs = 0
    while (!signal.aborted) {
      const own = [...new Set(transport.listening().flatMap(address => privateIpv4(address) ?? []))]
      const hasMoved = own.join() !== known
      if (hasMoved || !isLost()) retries = 0
      const pauseMs = exponentialBackoff(MDNS.queryRetryMs, retries, MDNS.queryRetryMaxMs)
      if (hasMoved || (isLost() && performance.now() >= askAtMs)) {
        known = own.join()
        askAtMs = performance.now() + pauseMs
        retries += 1
        await this.#query(own.slice(0, MDNS.addressesMax)).catch((error: unknown) => this.#warn(error))
      } else askAtMs = Math.min(askAtMs, performance.now() + pauseMs)
      await sleep(isLost() ? MDNS.lostCheckMs : MDNS.checkMs, { signal }).catch(() => {})
    }
    await stop(...this.#responders)
  }

  /** The library asks once when it starts, and has no other way to ask on demand. */
  async #query(interfaces: readonly string[]): Promise<void> {
    await stop(...this.#responders.splice(0))
    if (interfaces.length === 0) return
    const { mdns } = await import('@libp2p/mdns')
    const { transport, meshId } = this.#init
    const create = mdns({ serviceTag: serviceTag(meshId), interval: MDNS.queryIntervalMs })
    for (const address of interfaces) {
      const responder = create(transport.host.services.discovery)
      responder.addEventListener('peer', ({ detail }) =>
        this.#discovered.take(detail.id.toString(), detail.multiaddrs.map(String)),
      )
      this.#responders.push(responder)
      await this.#startAt(responder, address)
    }
  }

  /**
   * The library sends by the default route: an isolated switch has none, and that of a VPN leads elsewhere. It has no
   * option for the interface, so its socket is caught when it is made, and pinned.
   */
  async #startAt(responder: PeerDiscovery, address: string): Promise<void> {
    const pin = (message: unknown): void => {
      const socket = typeof message === 'object' && message !== null && 'socket' in message && message.socket
      if (!(socket instanceof Socket)) return
      socket.setMulticastInterface = () => Socket.prototype.setMulticastInterface.call(socket, address)
      socket.on('error', error => this.#warn(error))
    }
    subscribe('udp.socket', pin)
    // Intercept only the synchronous part, so that no other socket of this process is affected.
    const started = isStartable(responder) ? responder.start() : undefined
    unsubscribe('udp.socket', pin)
    await started
  }

  #warn(error: unknown): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#init.log.warn({ reason: toWire(error).message }, 'mDNS does not work here; --no-mdns turns it off')
  }
}
