import { circuitRelayServer, circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import type { CircuitRelayServerComponents, CircuitRelayTransportComponents } from '@libp2p/circuit-relay-v2'
import { start, stop } from '@libp2p/interface'
import type { Connection, Listener, Transport, Upgrader } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { asPeerId } from '../../base/index.ts'
import type { PeerId } from '../../base/index.ts'

export type CircuitComponents = CircuitRelayServerComponents & CircuitRelayTransportComponents

export interface CircuitsInit {
  components: CircuitComponents
  /** The direct control connection with a peer. */
  direct(peer: PeerId): Connection | undefined
  isMember(peer: PeerId): boolean
}

/** Circuits over one connection, in each direction. Its muxer needs room for other streams, too. */
const CIRCUITS_MAX = 48
/** A circuit ends with its reservation, so these last about as long as a timer can: 20 days. */
const RESERVATION_MS = 20 * 86_400_000
/** As many as a mesh may have members. */
const RESERVATIONS_MAX = 10_000

/**
 * libp2p's circuit relay, as relay and as either end. It is loaded and started when a pair first needs it, and so is no
 * service of the host. What it carries is a connection like any other, with the mesh's TLS and admission from end to end.
 */
export class Circuits {
  readonly #server: unknown
  readonly #transport: Transport
  readonly #listener: Listener
  readonly #upgrader: Upgrader

  constructor(init: CircuitsInit) {
    const components = confined(init)
    this.#upgrader = components.upgrader
    this.#server = circuitRelayServer({
      maxInboundHopStreams: CIRCUITS_MAX,
      maxOutboundStopStreams: CIRCUITS_MAX,
      // The default limit ends a circuit after 128 KiB or two minutes.
      reservations: {
        applyDefaultLimit: false,
        maxReservations: RESERVATIONS_MAX,
        reservationTtl: RESERVATION_MS,
      },
    })(components)
    this.#transport = circuitRelayTransport({
      maxInboundStopStreams: CIRCUITS_MAX,
      reservationConcurrency: CIRCUITS_MAX,
      // It is told its relays, and looks for none.
      discoveryFilter: { has: () => true, add: () => {}, remove: () => {} },
    })(components)
    this.#listener = this.#transport.createListener({ upgrader: this.#upgrader })
  }

  async start(): Promise<void> {
    await start(this.#server, this.#transport)
  }

  async stop(): Promise<void> {
    await stop(this.#server, this.#transport)
  }

  /** Lets the relay bring connections to this peer, for as long as the two stay connected. */
  async reserve(relay: PeerId): Promise<void> {
    await this.#listener.listen(multiaddr(`/p2p/${relay}/p2p-circuit`))
  }

  async dial(relay: PeerId, peer: PeerId, signal: AbortSignal): Promise<Connection> {
    const address = multiaddr(`/p2p/${relay}/p2p-circuit/p2p/${peer}`)
    return await this.#transport.dial(address, { signal, upgrader: this.#upgrader })
  }
}

/** The host as the relay may see it: it serves members only, dials nobody, and announces no address. */
function confined(init: CircuitsInit): CircuitComponents {
  const { registrar, peerStore, peerId, privateKey, logger, events, upgrader, transportManager, randomWalk } =
    init.components
  const denies = (...peers: object[]): boolean => !peers.every(peer => init.isMember(peerOf(peer)))
  // libp2p would take a peer's first connection, which may be silent, relayed, or one for bulk.
  const getConnections = (peer?: object): Connection[] => {
    const connection = peer === undefined ? undefined : init.direct(peerOf(peer))
    return connection === undefined ? [] : [connection]
  }
  return {
    registrar,
    peerStore,
    peerId,
    privateKey,
    logger,
    events,
    upgrader,
    transportManager,
    randomWalk,
    connectionGater: {
      denyInboundRelayReservation: denies,
      denyOutboundRelayedConnection: denies,
      denyInboundRelayedConnection: denies,
    },
    connectionManager: overriding(init.components.connectionManager, {
      getConnections,
      openConnection: async peer => {
        const [connection] = getConnections(peer)
        if (connection === undefined) throw new Error(`no direct connection with ${peerOf(peer)}`)
        return connection
      },
    }),
    addressManager: overriding(init.components.addressManager, {
      getAddresses: () => [],
      confirmObservedAddr: () => {},
      removeObservedAddr: () => {},
    }),
  }
}

/** Of libp2p's peer id, or of a multiaddr that ends in one. */
function peerOf(target: { toString(): string }): PeerId {
  return asPeerId(target.toString().replace(/^.*\//, ''))
}

function overriding<Whole extends object>(whole: Whole, parts: Partial<Whole>): Whole {
  return new Proxy(whole, { get: (_, key) => Reflect.get(key in parts ? parts : whole, key) })
}
