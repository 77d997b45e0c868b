import type { GossipSub } from '@chainsafe/libp2p-gossipsub'
import type { Connection } from '@libp2p/interface'
import { asPeerId, type Logger, type PeerId } from '../../base/index.ts'
import { checkPrivateMembers } from '../../base/process/private-interfaces.ts'
import { GOSSIP_HEARTBEAT } from '../config.ts'
import type { Host } from './libp2p-host.ts'
import { tooLarge } from '../rpc/rpc-errors.ts'

type Listener = (from: PeerId, data: Uint8Array) => void

/** Gossipsub's class has these members, but the package's interface omits them. */
type Router = GossipSub & {
  getMeshPeers(topic: string): string[]
  heartbeat(): Promise<void>
}

function assertRouter(pubsub: GossipSub): asserts pubsub is Router {
  checkPrivateMembers('@chainsafe/libp2p-gossipsub', pubsub, ['getMeshPeers', 'heartbeat'])
}

/** Offers a connection to gossipsub, unless it has a stream there. Every peer speaks it, so identify need not ask. */
export function startGossip(host: Host, connection: Connection): void {
  const { pubsub, internals } = host.services
  const { protocols } = pubsub
  if (connection.streams.some(each => each.direction === 'outbound' && protocols.includes(each.protocol)))
    return
  for (const topology of internals().registrar.getTopologies(protocols[0] ?? ''))
    void topology.onConnect?.(connection.remotePeer, connection)
}

/** True if gossipsub forwards the messages of some topic to this peer. */
export function isInGossipMesh(host: Host, peer: PeerId): boolean {
  const { pubsub } = host.services
  assertRouter(pubsub)
  return pubsub.getTopics().some(topic => pubsub.getMeshPeers(topic).includes(peer))
}

/**
 * Restarts gossip on this connection after another one to the same peer has closed. Gossipsub has one stream for each
 * peer, and neither replaces it nor resends its subscriptions while libp2p considers the peer connected.
 */
export function restartGossip(host: Host, connection: Connection): void {
  const { pubsub, identify } = host.services
  for (const { streams } of host.getConnections(connection.remotePeer)) {
    for (const stream of streams.filter(({ protocol }) => pubsub.protocols.includes(protocol)))
      stream.abort(new Error('gossip is restarting'))
  }
  // Identify notifies gossipsub of the connection. It fails only if the connection is gone.
  identify.identify(connection).catch(() => undefined)
}

/** Gossip by topic over gossipsub, which checks each message's signature. */
export class GossipTopics {
  readonly #pubsub: Router
  readonly #bytesMax: number
  readonly #logger: Logger
  readonly #listeners = new Map<string, Listener[]>()
  #heartbeatTimer: NodeJS.Timeout | undefined
  #beatsLeft = 0

  constructor(host: Host, bytesMax: number, logger: Logger) {
    const { pubsub } = host.services
    assertRouter(pubsub)
    this.#pubsub = pubsub
    this.#bytesMax = bytesMax
    this.#logger = logger
    pubsub.addEventListener('message', ({ detail: message }) => {
      if (message.type !== 'signed' || message.data.byteLength > bytesMax) return
      this.#deliver(message.topic, asPeerId(message.from.toString()), message.data)
    })
    for (const event of ['message', 'subscription-change', 'gossipsub:prune'] as const)
      pubsub.addEventListener(event, () => this.#wake())
    host.addEventListener('connection:close', () => this.#wake())
    host.addEventListener('stop', () => clearInterval(this.#heartbeatTimer))
  }

  /** @throws TOO_LARGE */
  publish(topic: string, data: Uint8Array): void {
    if (data.byteLength > this.#bytesMax)
      throw tooLarge(`gossip on ${topic}`, data.byteLength, this.#bytesMax)
    this.#wake()
    this.#pubsub
      .publish(topic, data)
      .catch((error: unknown) => this.#logger.debug({ topic, error }, 'gossip not sent'))
  }

  subscribe(topic: string, listener: Listener): void {
    const listeners = this.#listeners.get(topic)
    if (listeners !== undefined) {
      listeners.push(listener)
      return
    }
    this.#pubsub.subscribe(topic)
    this.#listeners.set(topic, [listener])
  }

  /** Gossipsub has one fixed interval, which is set for an idle peer. This adds the heartbeats of an active one. */
  #wake(): void {
    this.#beatsLeft = GOSSIP_HEARTBEAT.activeBeats
    this.#heartbeatTimer ??= setInterval(() => this.#beat(), GOSSIP_HEARTBEAT.activeMs).unref()
  }

  #beat(): void {
    this.#pubsub
      .heartbeat()
      .catch((error: unknown) => this.#logger.debug({ error }, 'gossip heartbeat failed'))
    if (--this.#beatsLeft > 0) return
    clearInterval(this.#heartbeatTimer)
    this.#heartbeatTimer = undefined
  }

  #deliver(topic: string, from: PeerId, data: Uint8Array): void {
    for (const listener of this.#listeners.get(topic) ?? []) {
      try {
        listener(from, data)
      } catch (error) {
        this.#logger.error({ topic, peer: from, error }, 'a gossip listener threw')
      }
    }
  }
}
