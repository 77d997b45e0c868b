import type { KeyObject } from 'node:crypto'
import { asPeerId, bodyOf, pack, raceAbort, ShoalError, withDeadline } from '../../base/index.ts'
import type {
  CallOptions,
  Handler,
  Link,
  Logger,
  MeshId,
  MessageType,
  PeerId,
  Reply,
  Transport,
} from '../../base/index.ts'
import { abortConnection } from './abort-connection.ts'
import { asMultiaddr } from '../address-text.ts'
import { RelayFinder } from '../circuit/relay-finder.ts'
import { BODY_WINDOW_BYTES, CHANNEL_LIMITS, TRANSPORT_LIMITS } from '../config.ts'
import type { ChannelLimits, TransportLimits } from '../config.ts'
import { Dispatcher, parseReply } from '../rpc/dispatcher.ts'
import type { FrameChannel } from '../rpc/frame-channel.ts'
import { GossipTopics } from './gossip-topics.ts'
import { FRAME_PROTOCOL, type Role } from '../hello.ts'
import type { KeyRing } from '../security/key-ring.ts'
import { createHost, type Host } from './libp2p-host.ts'
import { localCall } from '../rpc/local-call.ts'
import type { ChannelReply } from '../rpc/outbound-requests.ts'
import { CHANNEL_STREAMS_MAX, PeerChannels, type ConnectedPeer } from './peer-channels.ts'
import { tooLarge } from '../rpc/rpc-errors.ts'
import type { RequestWatcher } from '../rpc/request-watch.ts'
import { NoteSender } from './note-sender.ts'

export interface PeerTransportOptions {
  /** The key that is this peer's identity. */
  key: KeyObject
  /** The mesh key: fixed, or a ring that supports rotation. */
  secret: Uint8Array | KeyRing
  /** Undefined for a new peer: it learns the mesh from the first remote that knows it. */
  meshId?: MeshId | undefined
  /** The display name, at most 64 characters. */
  name: string
  /** Multiaddrs. @default ['/ip4/127.0.0.1/tcp/0'] */
  listen?: readonly string[]
  /** Multiaddrs to advertise. @default the listen addresses */
  announce?: readonly string[]
  /** Local IP address from which this peer dials. @default the system's choice */
  dialFrom?: string
  /** Requests that come before `handlersComplete` is called wait for their handlers. @default false */
  handlersFollow?: boolean
  /** False: this peer neither relays for others nor uses their relays. @default true */
  relay?: boolean | undefined
  logger: Logger
  channelLimits?: Partial<ChannelLimits>
  limits?: Partial<TransportLimits>
}

/** How long `close` waits for libp2p to stop. */
const CLOSE_TIMEOUT_MS = 5_000

/** The transport of peers, over libp2p: one frame channel for each pair of peers, dialled on demand, and gossip. */
export class PeerTransport implements Transport, AsyncDisposable {
  readonly self: PeerId
  /** @internal The package's declarations omit libp2p's types, which need those of the DOM. */
  readonly host: Host
  readonly #refused: Set<string>
  readonly #logger: Logger
  readonly #limits: TransportLimits
  readonly #channelLimits: ChannelLimits
  readonly #dispatcher: Dispatcher
  readonly #channels: PeerChannels
  readonly #relays: RelayFinder | undefined
  #isMember: (peer: PeerId) => boolean = () => false
  readonly #notes: NoteSender
  readonly #gossip: GossipTopics
  readonly #watchers: ((peer: PeerId, state: 'open' | 'closed') => void)[] = []
  readonly #closing = new AbortController()
  readonly #taken = Promise.withResolvers<ShoalError>()

  private constructor(host: Host, options: PeerTransportOptions, refused: Set<string>) {
    this.host = host
    this.#refused = refused
    this.self = asPeerId(host.peerId.toString())
    this.#logger = options.logger
    this.#dispatcher = new Dispatcher(options.handlersFollow)
    this.#limits = { ...TRANSPORT_LIMITS, ...options.limits }
    this.#channelLimits = { ...CHANNEL_LIMITS, ...options.channelLimits }
    this.#gossip = new GossipTopics(host, this.#limits.gossipBytesMax, options.logger)
    this.#relays =
      options.relay === false
        ? undefined
        : new RelayFinder({
            transport: this,
            components: host.services.internals,
            direct: () => this.#channels.paths.direct(),
            neighboursOf: peer => this.#channels.pathManager.neighboursOf(peer),
            dialDirect: peer => this.#channels.dialler.tryDirect(peer),
            isMember: peer => !refused.has(peer) && this.#isMember(peer),
            limits: this.#limits,
            logger: options.logger,
          })
    this.#channels = new PeerChannels({
      relays: this.#relays,
      host,
      self: this.self,
      name: options.name,
      meshId: options.meshId,
      announce: options.announce,
      limits: this.#limits,
      channelLimits: this.#channelLimits,
      dispatcher: this.#dispatcher,
      logger: options.logger,
      closing: this.#closing.signal,
      onNote: (from, role, type, head) => this.#onNote(from, role, type, head),
      onChange: (peer, state) => this.#notify(peer, state),
      onIdentityTaken: error => this.#taken.resolve(error),
    })
    this.#notes = new NoteSender(this.#channels, this.#limits.notesWaitingMax, options.logger)
  }

  /**
   * Starts listening (a peer) and serving.
   * @throws PORT_TAKEN, CONFIG_INVALID
   */
  static async open(options: PeerTransportOptions): Promise<PeerTransport> {
    const { key, secret, logger, listen = ['/ip4/127.0.0.1/tcp/0'], dialFrom } = options
    const refused = new Set<string>()
    const host = await createHost({
      refuses: peer => refused.has(peer),
      key,
      secret,
      logger,
      listen: listen.map(asMultiaddr),
      ...(dialFrom === undefined ? {} : { dialFrom }),
    })
    const transport = new PeerTransport(host, options, refused)
    await host.handle(
      FRAME_PROTOCOL,
      (stream, connection) => {
        transport.#channels.accept(stream, connection)
      },
      { maxInboundStreams: CHANNEL_STREAMS_MAX, maxOutboundStreams: CHANNEL_STREAMS_MAX },
    )
    return transport
  }

  /** The mesh that this peer belongs to; undefined until it knows. */
  get meshId(): MeshId | undefined {
    return this.#channels.meshId
  }

  /** Resolves when this process has lost an identity conflict with another live one. */
  get taken(): Promise<ShoalError> {
    return this.#taken.promise
  }

  /** The advertised addresses, with this peer's id. */
  addresses(): string[] {
    return this.#channels.ownAddresses()
  }

  /** Where this peer listens, with its id. */
  listening(): string[] {
    return this.#channels.listening()
  }

  /** @internal */
  connections(): ConnectedPeer[] {
    return this.#channels.remotes()
  }

  /** The peers with a channel or a failed dial. Nothing is known of the links to others. */
  linkedPeers(): PeerId[] {
    return [...new Set([...this.#channels.paths.peers(), ...this.#channels.dialler.failures.keys()])]
  }

  /** The known addresses of a peer, the best last. */
  addressesOf(peer: PeerId): string[] {
    return this.#channels.addresses.of(peer)
  }

  forgetAddresses(peer: PeerId, addresses: readonly string[]): void {
    this.#channels.addresses.drop(peer, addresses)
  }

  /** Drops the addresses and failed dials of a peer that is no longer a member. */
  forgetPeer(peer: PeerId): void {
    this.#channels.addresses.forget(peer)
    this.#channels.dialler.forget(peer)
  }

  linkTo(peer: PeerId): Link | undefined {
    return peer === this.self ? { rttMs: 0 } : this.#channels.linkTo(peer)
  }

  /** True when the connection with the peer is silent, or there is none and a recent dial failed. */
  isUnreachable(peer: PeerId): boolean {
    return this.#channels.isUnreachable(peer)
  }

  /** Drops the connections of a peer that is reported dead, unless they answer a ping promptly. */
  disconnect(peer: PeerId): void {
    this.#channels.pathManager.disconnect(peer)
  }

  /** Pings all peers, as after a change of this host's addresses. Connections that stay silent are replaced. */
  checkConnections(): void {
    this.#channels.pathManager.checkAll()
  }

  /** Sets the peers among which neighbours are kept connected. Until then they are all whose addresses are known. */
  setWantedPeers(wanted: () => Iterable<PeerId>): void {
    this.#channels.pathManager.wanted = wanted
    this.#channels.pathManager.wake()
  }

  /** Sets a few peers that stay connected in a mesh of any size. */
  keepConnected(peers: () => Iterable<PeerId>): void {
    this.#channels.pathManager.pinned = peers
    this.#channels.pathManager.wake()
  }

  /** Sets the peers that may relay and be relayed. Initially there are none. */
  setMembers(isMember: (peer: PeerId) => boolean): void {
    this.#isMember = isMember
  }

  // ---- outbound ----

  async call<Request, ReplyHead>(
    to: PeerId,
    type: MessageType<Request, ReplyHead>,
    head: Request,
    options: CallOptions = {},
  ): Promise<Reply<ReplyHead>> {
    const { timeoutMs = 10_000, signal } = options
    if (to === this.self && options.isDirect === true && signal !== undefined) {
      const { body = bodyOf(), onProgress = () => {} } = options
      signal.throwIfAborted()
      return await this.#dispatcher.callDirect(type, {
        from: to,
        fromClient: false,
        head,
        body,
        signal,
        onProgress,
      })
    }
    const encoded = pack(head)
    if (to === this.self) {
      return parseReply(type, await this.#callSelf(type.name, encoded, options))
    }
    const channel =
      this.#channels.live(to) ?? (await this.#dialBefore(to, `${type.name} to ${to}`, timeoutMs, signal))
    const bodyClass = type.bodyClass ?? 'fetch'
    return parseReply(type, await channel.call(type.name, encoded, { ...options, bodyClass, timeoutMs }))
  }

  #callSelf(type: string, head: Uint8Array, options: CallOptions): Promise<ChannelReply> {
    return localCall({
      target: () => this.#dispatcher,
      from: this.self,
      fromClient: false,
      to: this.self,
      type,
      head,
      windowBytes: BODY_WINDOW_BYTES,
      bodyIdleTimeoutMs: this.#channelLimits.bodyIdleTimeoutMs,
      options,
    })
  }

  send<Request>(to: PeerId, type: MessageType<Request, void>, head: Request): void {
    const encoded = pack(head)
    const { headBytesMax } = this.#channelLimits
    // Check here, so that the caller gets the error even without a connection.
    if (encoded.byteLength > headBytesMax)
      throw tooLarge(`head of ${type.name}`, encoded.byteLength, headBytesMax)
    if (to === this.self) {
      setImmediate(() => this.#onNote(this.self, 'peer', type.name, encoded))
      return
    }
    this.#notes.send(to, type.name, encoded)
  }

  /**
   * Connects to the peer at an address. New peers join a mesh this way.
   * @throws UNREACHABLE, NOT_ADMITTED, MESH_MISMATCH
   */
  async dialAddress(address: string, options: { signal?: AbortSignal | undefined } = {}): Promise<PeerId> {
    return this.#channels.dialler.dialAddress(address, options.signal)
  }

  // ---- inbound ----

  handle<Request, ReplyHead>(
    type: MessageType<Request, ReplyHead>,
    handler: Handler<Request, ReplyHead>,
  ): void {
    this.#dispatcher.handle(type, handler)
  }

  /** Observes each request that this peer serves, including its own. */
  watchRequests(watcher: RequestWatcher): void {
    this.#dispatcher.watcher = watcher
  }

  /** All handlers are set. Requests of other types are answered with UNKNOWN_MESSAGE from now on. */
  handlersComplete(): void {
    this.#dispatcher.complete()
  }

  /** @throws TOO_LARGE */
  publish(topic: string, data: Uint8Array): void {
    this.#gossip.publish(topic, data)
  }

  subscribe(topic: string, listener: (from: PeerId, data: Uint8Array) => void): void {
    this.#gossip.subscribe(topic, listener)
  }

  /** A connection is open when its channel is: both ends have said hello. */
  onConnection(listener: (peer: PeerId, state: 'open' | 'closed') => void): void {
    this.#watchers.push(listener)
  }

  addAddresses(peer: PeerId, addresses: readonly string[]): void {
    this.#channels.learn(peer, addresses)
  }

  /**
   * Closes the connections to these peers and allows no new ones, until a later call leaves them out. Makes a
   * partition on purpose.
   */
  refuse(peers: readonly PeerId[]): void {
    this.#refused.clear()
    for (const peer of peers) this.#refused.add(peer)
    for (const connection of this.host.getConnections()) {
      const peer = connection.remotePeer.toString()
      if (this.#refused.has(peer))
        abortConnection(connection, new Error(`connections with ${peer} are refused`))
    }
  }

  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return
    this.#closing.abort(new ShoalError('CANCELLED', { what: 'transport' }, 'the transport is closed'))
    this.#channels.close()
    using deadline = withDeadline('stop of libp2p', CLOSE_TIMEOUT_MS)
    await raceAbort(Promise.all([this.#relays?.close(), this.host.stop()]), deadline)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  async #dialBefore(
    peer: PeerId,
    what: string,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<FrameChannel> {
    const { dialler } = this.#channels
    const dial = dialler.connect(peer, { backsOff: false })
    for (;;) {
      using deadline = withDeadline(what, timeoutMs, signal)
      try {
        return await raceAbort(dial, deadline)
      } catch (error) {
        if (signal?.aborted === true && !(error instanceof ShoalError))
          throw new ShoalError('CANCELLED', { what }, `${what} was cancelled`, { cause: error })
        // A dial that is queued or answered makes progress, and has a deadline of its own.
        if (signal?.aborted === true || !deadline.aborted || dialler.unansweredMs(peer) > timeoutMs / 2)
          throw error
      }
    }
  }

  async #onNote(from: PeerId, role: Role, type: string, head: Uint8Array): Promise<void> {
    try {
      const fromClient = role === 'client'
      // A late one-way message is useless, so it does not wait for its handler to be registered.
      if (this.#dispatcher.typeOf(type) === undefined) return
      await this.#dispatcher.dispatch({
        type,
        head,
        from,
        fromClient,
        body: bodyOf(),
        signal: this.#closing.signal,
      })
    } catch (error) {
      this.#logger.debug({ peer: from, type, error }, 'one-way message refused')
    }
  }

  #notify(peer: PeerId, state: 'open' | 'closed'): void {
    for (const watcher of this.#watchers) {
      try {
        watcher(peer, state)
      } catch (error) {
        this.#logger.error({ peer, state, error }, 'a connection listener threw')
      }
    }
  }
}
