import type { BodyClass } from '../base/index.ts'

const KIB = 1024
const MIB = 1024 * KIB

/** Inbound bodies of one class, over all connections of the process. */
export interface BodyBudgetLimits {
  /**
   * Bodies that share the credit. Further requests queue without credit; further replies have the minimum window.
   */
  bodiesMax: number
  /** The total credit of all these bodies. */
  bytesMax: number
}

/** Limits of one frame channel. */
export const CHANNEL_LIMITS = {
  /** Size limit of the head of a message. Larger data is sent as a body; a larger head fails with TOO_LARGE at the sender. */
  headBytesMax: MIB,
  /** An in-memory body up to this size is inlined in its head's frame, which saves a round trip. */
  inlineBodyBytesMax: 64 * KIB,
  /** Payload of one DATA frame: small enough that control frames get in between. */
  dataBytesMax: 256 * KIB,
  /** Requests in flight in each direction; more are refused with BUSY. */
  requestsMax: 1024,
  /** One-way messages being handled, and waiting to be written; more are dropped. */
  notesMax: 1024,
  /** Bytes queued for a remote that does not read. Above this the channel is aborted. */
  outboundBytesMax: 16 * MIB,
  /** The timeout for the remote's hello. */
  helloTimeoutMs: 5_000,
  /** The ping timeout when the remote is reported dead, or a second process claims its identity. */
  livenessTimeoutMs: 1_000,
  /** A body that neither moves nor waits behind others for this long fails with TIMEOUT and frees its credit. */
  bodyIdleTimeoutMs: 60_000,
  /** The interval of progress reports, which restart the other end's timeouts. */
  progressIntervalMs: 250,
  /** How often a silent remote is pinged while requests are in flight. */
  pingIntervalMs: 1_000,
  /**
   * Silence after which a remote with requests in flight is considered dead. Below 3 s a loaded mesh falls apart
   * (measured).
   */
  idleLimitMs: 5_000,
  /** Silence after which a new connection to a peer is dialled beside the old one. */
  suspectMs: 3_000,
  /** The silence limit for a peer with no request in flight. It may only be starved of CPU. */
  peerRestLimitMs: 30_000,
  /** The silence limit for a client with no request in flight, whose program may compute or wait in a debugger. */
  clientRestLimitMs: 120_000,
  /** Silence after which an idle connection is pinged. */
  keepAliveMs: 30_000,
  /** Bytes of large bodies after which a pair on a slow link opens its bulk connection. */
  bulkAfterBytes: 512 * KIB,
  /** On a faster link, the pair opens it after the bytes that the link carries in this time. */
  bulkAfterMs: 250,
  /** The upper bound of those bytes, which pay for the handshake on any link. */
  bulkAfterBytesMax: 8 * MIB,
  /** Bytes of large bodies after which a client opens its bulk connection, which serves only to move the peer's TLS to a thread. */
  clientBulkAfterBytes: 16 * MIB,
  /** A bulk connection that could not be opened is tried again after this. */
  bulkRetryMs: 10_000,
  /** A bulk connection that has carried nothing for this long, or at most twice as long, is closed. */
  bulkIdleMs: 60_000,
  /** Silence after which a bulk connection counts as gone. On a full link TCP may hold one back for seconds. */
  bulkSilenceLimitMs: 15_000,
}
export type ChannelLimits = typeof CHANNEL_LIMITS

/** The full window of a body: enough to saturate one TLS stream (measured: 1 MiB is a third slower without TLS). */
export const BODY_WINDOW_BYTES = 2 * MIB
/** The guaranteed window of an admitted body. */
export const BODY_WINDOW_BYTES_MIN = 64 * KIB

/** Inbound message bodies by class. Together they limit what remotes can make this process hold to 100 MiB. */
export const BODY_BUDGETS: Record<BodyClass, BodyBudgetLimits> = {
  /** Clients' transfers of files, plans and broadcasts. */
  ingress: { bodiesMax: 64, bytesMax: 16 * MIB },
  /** Blocks with several further peers in their pipeline. Their bytes are held until the next one acknowledges them. */
  'pipeline-head': { bodiesMax: 32, bytesMax: 10 * MIB },
  /** Blocks with one further peer in their pipeline. */
  'pipeline-middle': { bodiesMax: 32, bytesMax: 10 * MIB },
  /** Replicas that this peer stores without forwarding them. */
  replica: { bodiesMax: 64, bytesMax: 16 * MIB },
  /** Blocks and map outputs that this peer reads from others, and bodies without a class. */
  fetch: { bodiesMax: 256, bytesMax: 32 * MIB },
  /** Job results, job events and profiles. */
  result: { bodiesMax: 64, bytesMax: 16 * MIB },
}

/** The codes of `shoal invite`, and joining with them. */
export const INVITATIONS = {
  /** How long the code of `shoal invite` works, in log time. */
  validMs: 3_600_000,
  /** Addresses of the inviter that a code holds, unless they are given. Each IPv4 address adds ten characters. */
  addressesMax: 8,
  /** Failed attempts that a peer allows one IP address within `windowMs`. */
  attemptsMax: 10,
  /** The window of that rate limit. */
  windowMs: 60_000,
  /** IP addresses that are counted separately. Further ones share one count. */
  sourcesMax: 256,
  /** How long the log may take to validate a code before the joiner is asked to retry. */
  checkMs: 6_000,
  /** The maximum lifetime of an invitation connection. */
  connectionMs: 10_000,
  /** How long a joiner waits at one address, from the dial to the answer. */
  dialMs: 12_000,
} as const

/** The pacing of handshakes. All of these times are extended under overload. */
export const HANDSHAKES = {
  /** Handshakes at a time, separately for dials, bulk dials, inbound peers and inbound clients. More wait in order. */
  concurrency: 4,
  /** A handshake that has only waited for its remote this long lets the next one begin. */
  waitMs: 50,
  /** The longest time that one handshake holds up the next. */
  holdMaxMs: 2_000,
  /** The timeout of protocol negotiation on an inbound connection, and that of TLS. */
  stepTimeoutMs: 10_000,
  /** A dial may take this many times as long once the remote has answered, since it may be in the remote's queue. */
  answeredTimeoutFactor: 3,
  /** The first pause after a failed dial, before one-way messages cause another. It doubles. */
  retryMinMs: 25,
  /** The longest such pause. */
  retryMaxMs: 200,
  /** The pause is this many times as long if the failed dial has cost a handshake. */
  costlyRetryFactor: 10,
  /** How long a peer counts as unreachable after a failed dial. */
  failureExpiryMs: 30_000,
} as const

/** Dialling, relays and idle connections. */
export const TRANSPORT_LIMITS = {
  /** The timeout of one dial, including TLS and admission. */
  dialTimeoutMs: 5_000,
  /** The dial timeout of a bulk connection, which is opened in the background on a saturated link. */
  bulkDialTimeoutMs: 10_000,
  /** The delay before the next address of a peer is dialled in parallel (RFC 8305). */
  nextAddressMs: 250,
  /** How often missing neighbours are redialled at first. It grows to five times this. */
  redialIntervalMs: 1_000,
  /** The delay before a relay is sought in parallel with a direct dial. */
  relayAfterMs: 2_000,
  /** How long a member may take to say whether it reaches a peer. */
  relayAskMs: 3_000,
  /** The timeout for finding a relay and dialling through it. */
  relayDialTimeoutMs: 15_000,
  /** The pause after a failed search doubles up to this. */
  relayPauseMaxMs: 8_000,
  /** How often a relayed pair tries a direct connection. */
  directRetryMs: 10_000,
  /** A mesh of up to this many peers stays fully connected. In a larger one, a peer keeps six neighbours. */
  fullMeshMax: 10,
  /** Without relays, a mesh of up to this many peers stays fully connected, because a peer that cannot be dialled is reached only over its own connections. */
  fullMeshWithoutRelaysMax: 50,
  /** A connection is idle after this long without a request or one-way message. */
  idleAfterMs: 120_000,
  /** Idle connections that stay, besides those of neighbours, voters, gossip and relays. Each costs a ping in 30 s. */
  idleConnectionsMax: 128,
  /** One-way messages that wait for a dial, per target; the oldest are dropped. */
  notesWaitingMax: 64,
  /** Connected clients. More are refused with BUSY, so that they cannot lock out other peers. */
  clientsMax: 1_000,
  /** Addresses remembered per peer; the oldest are dropped. */
  addressesPerPeerMax: 16,
  /** The largest gossip message, sent or received. */
  gossipBytesMax: 64 * KIB,
}
export type TransportLimits = typeof TRANSPORT_LIMITS

/** Gossipsub's heartbeat repairs its mesh, and advertises recent messages to the peers outside it. */
export const GOSSIP_HEARTBEAT = {
  /** The interval after a message or a change of peers. */
  activeMs: 1_000,
  /** Heartbeats at that interval. Gossipsub caches a message for as many. */
  activeBeats: 5,
  /** The interval at other times. */
  idleMs: 10_000,
} as const

/** Discovery of members on the LAN by multicast DNS. */
export const MDNS = {
  /** How often a peer checks whether its address has changed or it has lost its mesh. */
  checkMs: 3_000,
  /** How often a peer that has lost its mesh looks for it. */
  lostCheckMs: 1_000,
  /** The first interval between the queries of a peer that has lost its mesh. It doubles. */
  queryRetryMs: 2_000,
  /** The longest interval between such queries. */
  queryRetryMaxMs: 30_000,
  /** The query interval of a connected peer. It is long because all members reply. */
  queryIntervalMs: 3_600_000,
  /** Interfaces on which a peer asks and answers, and addresses taken from one answer. */
  addressesMax: 4,
} as const
