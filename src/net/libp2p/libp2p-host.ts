import type { ConnectionEncrypter, Libp2p } from '@libp2p/interface'
import type { KeyObject } from 'node:crypto'
import { gossipsub, type GossipSub } from '@chainsafe/libp2p-gossipsub'
import { privateKeyFromRaw } from '@libp2p/crypto/keys'
import { identify, type Identify } from '@libp2p/identify'
import type { MulticastDNSComponents } from '@libp2p/mdns'
import { tcp, type TCPSocketOptions } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import type { Multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { messageOf } from '../../base/caught-value.ts'
import { ShoalError, type Logger } from '../../base/index.ts'
import { isLoopback } from '../address-text.ts'
import { GOSSIP_HEARTBEAT } from '../config.ts'
import { withAdmission } from './admission.ts'
import { bulkMuxer, withBulkNegotiation } from './bulk-dial.ts'
import { makeCertificate } from '../security/certificate.ts'
import type { CircuitComponents } from '../circuit/circuits.ts'
import { invitationAcceptor } from './invitation-acceptor.ts'
import { rawKey } from '../security/identity.ts'
import { KeyRing } from '../security/key-ring.ts'
import { limitNegotiation, meshTls } from './mesh-tls.ts'
import { CLIENT_PROTOCOL } from '../hello.ts'
import { soleStream } from './sole-stream.ts'

export interface HostOptions {
  key: KeyObject
  /** Multiaddrs, as `/ip4/127.0.0.1/tcp/0`. */
  listen: readonly string[]
  /** Local IP address of dials. @default the system's choice */
  dialFrom?: string
  /** Connections with these peers are refused in both directions. @default none */
  refuses?: (peer: string) => boolean
  /** The mesh key: fixed, or a ring that supports rotation. */
  secret: Uint8Array | KeyRing
  logger: Logger
}

export type HostServices = {
  /** Used only by `restartGossip`. */
  identify: Identify
  pubsub: GossipSub
  listeners: Listeners
  /** What mDNS needs of libp2p. It starts later, when the mesh is known. */
  discovery: MulticastDNSComponents
  /**
   * Components that the libp2p node does not expose. Wrapped in a function, or libp2p would start and stop them as a
   * service.
   */
  internals: () => CircuitComponents
}

/** The sockets of this peer. Public addresses are among them, which `getMultiaddrs` leaves out until AutoNAT confirms them. */
interface Listeners {
  /** For a wildcard such as 0.0.0.0, the addresses of all interfaces. */
  addresses(): Multiaddr[]
}

/** Passed on to net.connect as they are; libp2p's own type names only some of its options. */
interface DialOptions extends TCPSocketOptions {
  localAddress?: string
}

export type Host = Libp2p<HostServices>

/** Well below a stream's read buffer (4 MiB), whose overflow resets the stream. */
const STREAM_WINDOW_BYTES_MAX = 1 << 20
/** Per connection: one frame channel, gossip, identify, and headroom for streams that are closing. */
const STREAMS_MAX = 64

/** As many as a mesh may have members, and more. */
const CONNECTIONS_MAX = 20_000
/** libp2p's timeouts are fixed. They are set beyond ours, which adapt to overload. */
const BACKSTOP_TIMEOUT_MS = 120_000

/**
 * A started libp2p node: TCP, TLS with the mesh's admission, yamux, gossipsub. Every setting below was measured.
 * @throws PORT_TAKEN when an address is in use, CONFIG_INVALID when it cannot be listened on.
 */
export async function createHost(options: HostOptions): Promise<Host> {
  const listen = [...options.listen]
  const { dialFrom, refuses = () => false } = options
  const dialOpts: DialOptions = dialFrom === undefined ? {} : { localAddress: dialFrom }
  const keys = options.secret instanceof KeyRing ? options.secret : new KeyRing(options.secret)
  const tls = meshTls(makeCertificate(options.key))
  const secured = withAdmission(tls, keys, options.logger)
  let host: Host | undefined
  try {
    host = await createLibp2p<HostServices>({
      start: false,
      // Given with its public half, which libp2p would derive in slow JavaScript.
      privateKey: privateKeyFromRaw(rawKey(options.key)),
      // This filter affects only identify. Peers learn addresses from hellos, gossip and the log.
      addresses: { listen, announceFilter: all => all.filter(address => !isLoopback(address.toString())) },
      transports: [tcp({ listenOpts: { noDelay: true }, dialOpts })],
      connectionEncrypters: [
        withBulkNegotiation(secured),
        clientAcceptor(secured),
        invitationAcceptor(tls, keys),
      ],
      streamMuxers: [
        yamux({
          // Frame channels send their own pings.
          enableKeepAlive: false,
          maxInboundStreams: STREAMS_MAX,
          maxOutboundStreams: STREAMS_MAX,
          streamOptions: { maxStreamWindowSize: STREAM_WINDOW_BYTES_MAX },
        }),
        () => bulkMuxer,
      ],
      connectionManager: {
        // All peers of a local mesh share one host name: the defaults (5 and 10) make its dials fail.
        inboundConnectionThreshold: 10_000,
        maxIncomingPendingConnections: 1_000,
        // The default (300) counts clients and peers alike. Clients have a limit of their own, and peers must come in.
        maxConnections: CONNECTIONS_MAX,
        addressDialTimeout: BACKSTOP_TIMEOUT_MS,
        inboundUpgradeTimeout: BACKSTOP_TIMEOUT_MS,
        inboundStreamProtocolNegotiationTimeout: BACKSTOP_TIMEOUT_MS,
        // Dials are paced by `HandshakeQueue`. In libp2p's queue, dead hosts would hold up the others.
        maxParallelDials: CONNECTIONS_MAX,
        maxDialQueueLength: CONNECTIONS_MAX,
      },
      connectionGater: {
        denyInboundConnection: connection => {
          limitNegotiation(connection)
          return false
        },
        denyDialPeer: peer => refuses(peer.toString()),
        denyInboundEncryptedConnection: peer => refuses(peer.toString()),
        // A dial without a peer id learns the remote's identity only here.
        denyOutboundEncryptedConnection: peer => refuses(peer.toString()),
      },
      // Membership detects failures. libp2p's monitor closes connections of a busy mesh.
      connectionMonitor: { enabled: false },
      services: {
        identify: identify({ runOnConnectionOpen: false, timeout: BACKSTOP_TIMEOUT_MS }),
        pubsub: gossip(),
        discovery: ({ addressManager, logger }) => ({ addressManager, logger }),
        listeners: ({ transportManager }) => ({ addresses: () => transportManager.getAddrs() }),
        internals: (components: CircuitComponents) => () => components,
      },
    })
    await host.start()
    return host
  } catch (error) {
    await host?.stop()
    const reason = messageOf(error)
    const address = listen.join(', ')
    if (reason.includes('EADDRINUSE')) {
      throw new ShoalError('PORT_TAKEN', { address }, `${address} is in use by another process`, {
        cause: error,
      })
    }
    throw new ShoalError(
      'CONFIG_INVALID',
      { option: 'listen', reason },
      `cannot listen on ${address}: ${reason}`,
      {
        cause: error,
      },
    )
  }
}

function gossip() {
  return gossipsub({
    emitSelf: false,
    allowPublishToZeroTopicPeers: true,
    floodPublish: false,
    // `GossipTopics` adds heartbeats while there is work.
    heartbeatInterval: GOSSIP_HEARTBEAT.idleMs,
    // With the default of six, advertisements of a message cost as much as its copies, and are almost never needed.
    Dlazy: 2,
    // Without it, the signature of every duplicate is verified. Only valid messages enter this cache.
    fastMsgIdFn: ({ signature }) => Buffer.from(signature ?? []).toString('base64'),
    // Tags cost a write to the peer store, and only libp2p's connection pruner reads them.
    tagMeshPeers: false,
    scoreParams: {
      // The default counts peers that share an address as an attack: from 16 local peers on, nothing is delivered.
      IPColocationFactorWeight: 0,
      // The default punishes late answers, and so cuts overloaded peers off.
      behaviourPenaltyWeight: 0,
      // No score is left to decay.
      decayInterval: 60_000,
    },
  })
}

/**
 * Accepts clients. The handshakes are those of peers, but the connection then carries one frame channel without a
 * muxer, so that a client need not load libp2p (client-dial.ts).
 */
function clientAcceptor<Components>(
  inner: (components: Components) => ConnectionEncrypter,
): (components: Components) => ConnectionEncrypter {
  return components => {
    const encrypter = inner(components)
    return {
      protocol: CLIENT_PROTOCOL,
      secureInbound: async (connection, options) => ({
        ...(await encrypter.secureInbound(connection, options)),
        streamMuxer: soleStream(CLIENT_PROTOCOL),
      }),
      secureOutbound: () => Promise.reject(new Error('peers do not come in as clients')),
    }
  }
}
