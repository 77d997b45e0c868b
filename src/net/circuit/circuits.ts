import { circuitRelayServer, circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import type { CircuitRelayServerComponents, CircuitRelayTransportComponents } from '@libp2p/circuit-relay-v2'
import { start, stop, type Connection, type Listener, type Transport, type Upgrader } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { asPeerId, type PeerId } from '../../base/index.ts'

export type CircuitComponents = CircuitRelayServerComponents & CircuitRelayTransportComponents

export interface CircuitsInit {
  components: CircuitComponents
  /** The direct control connection with a peer. */
  direct(peer: PeerId): Connection | undefined
  isMember(peer: PeerId): boolean
}

/** The limit of circuits over one connection in each direction. It leaves muxer streams for other protocols. */
const CIRCUITS_MAX = 48
/** A circuit ends with its reservation, so these last about as long as a timer can: 20 days. */
const RESERVATION_MS = 20 * 86_400_000
/** As many as a mesh may have members. */
const RESERVATIONS_MAX = 10_000

/**
 * Wraps libp2p's circuit relay, as relay and as endpoint. It is loaded on first use, and so is not a host service. A
 * relayed connection has end-to-end TLS and admission like any other.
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
      // Disable relay discovery: `RelayFinder` chooses the relays.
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

/** A restricted view of the host, in which the relay serves only members, never dials, and announces no address. */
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

/** Accepts a libp2p peer id, or a multiaddr that ends in one. */
function peerOf(target: { toString(): string }): PeerId {
  return asPeerId(target.toString().replace(/^.*\//, ''))
}

function overriding<Whole extends object>(whole: Whole, parts: Partial<Whole>): Whole {
  return new Proxy(whole, { get: (_, key) => Reflect.get(key in parts ? parts : whole, key) })
}
