import { randomBytes } from 'node:crypto'
import type { Connection, Stream } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { asPeerId, hasCode, raceAbort, ShoalError, shortPeer, withDeadline } from '../../../base/index.ts'
import type { Logger, MeshId, PeerId } from '../../../base/index.ts'
import { abortConnection } from './abort-connection.ts'
import { AddressBook, isLoopback, parseAddress, withoutPeer, withPeer } from './address-book.ts'
import { newBudgets } from '../rpc/body-budget.ts'
import type { ChannelLimits, TransportLimits } from '../config.ts'
import { dialError } from '../dial-error.ts'
import { dialFirst } from '../dial-first.ts'
import type { Dispatcher } from '../rpc/dispatcher.ts'
import { FrameChannel } from '../rpc/frame-channel.ts'
import { encodeFrame, FRAME } from '../rpc/frame-codec.ts'
import {
  checkMesh,
  CLIENT_PROTOCOL,
  decodeHello,
  encodeHello,
  FRAME_PROTOCOL,
  HELLO_VERSION,
  NAME_CHARS_MAX,
} from '../hello.ts'
import type { Hello, Role } from '../hello.ts'
import type { Host } from './libp2p-host.ts'
import { streamPort } from './stream-port.ts'
import { identityTaken, isYounger } from '../twins.ts'
import type { Run } from '../twins.ts'
import { encodeError } from '../rpc/wire-error.ts'

/** A remote with an open channel. */
export interface ConnectedPeer {
  peer: PeerId
  role: Role
  name: string
}

interface Remote {
  hello: Hello
  /** Where its connection goes to. */
  address: string
  /** The newest is last. There are two when both peers dialled at the same time. */
  channels: FrameChannel[]
}

export interface PeerChannelsInit {
  host: Host
  self: PeerId
  name: string
  meshId: MeshId | undefined
  /** What others are told instead of where this peer listens. */
  announce: readonly string[] | undefined
  limits: TransportLimits
  channelLimits: ChannelLimits
  dispatcher: Dispatcher
  logger: Logger
  /** Aborts when the transport closes. */
  closing: AbortSignal
  onNote: (from: PeerId, role: Role, type: string, head: Uint8Array) => Promise<void>
  onChange: (peer: PeerId, state: 'open' | 'closed') => void
  /** Another process has this peer's identity, and this one has to go. */
  onTaken: (error: ShoalError) => void
}

/** How many streams this peer may have open on one connection: the live channel, and those that are closing. */
export const CHANNEL_STREAMS_MAX = 8

/**
 * The open channels to other peers. It dials peers when they are needed, keeps the wanted ones connected, and uses
 * one channel for each.
 */
export class PeerChannels {
  readonly #init: PeerChannelsInit
  readonly #name: string
  readonly #run: Run = { id: randomBytes(8).toString('hex'), startedMs: Date.now() }
  readonly #budgets = newBudgets()
  readonly #remotes = new Map<PeerId, Remote>()
  readonly #channels = new Set<FrameChannel>()
  readonly #dialling = new Map<PeerId, PromiseWithResolvers<FrameChannel>>()
  readonly #redialTimer: NodeJS.Timeout
  #meshId: MeshId | undefined
  readonly #addresses: AddressBook
  /** The peers to keep connected; undefined: all whose addresses are known. */
  wanted: (() => Iterable<PeerId>) | undefined

  constructor(init: PeerChannelsInit) {
    this.#init = init
    this.#name = init.name.slice(0, NAME_CHARS_MAX)
    this.#meshId = init.meshId
    this.#addresses = new AddressBook(init.limits.addressesPerPeerMax)
    this.#redialTimer = setInterval(() => this.#redial(), init.limits.redialIntervalMs).unref()
  }

  /** The mesh that this peer belongs to. A new peer learns it from the first remote that knows it. */
  get meshId(): MeshId | undefined {
    return this.#meshId
  }

  /** What others are told: where this peer listens, unless it was given other addresses. */
  ownAddresses(): string[] {
    const { announce, self } = this.#init
    return announce?.map(address => withPeer(parseAddress(address), self).toString()) ?? this.listening()
  }

  /** Where this peer listens. */
  listening(): string[] {
    const { host, self } = this.#init
    const addresses = host.services.listeners.addresses().map(address => withPeer(address, self).toString())
    return [...new Set(addresses)]
  }

  /** Adds addresses at which a peer may be dialled. */
  learn(peer: PeerId, addresses: readonly string[]): void {
    if (peer !== this.#init.self) this.#addresses.add(peer, addresses)
  }

  addressesOf(peer: PeerId): string[] {
    return this.#addresses.of(peer)
  }

  remotes(): ConnectedPeer[] {
    return [...this.#remotes].map(([peer, { hello }]) => ({ peer, role: hello.role, name: hello.name }))
  }

  close(): void {
    clearInterval(this.#redialTimer)
    for (const channel of this.#channels) channel.close()
  }

  /** The newest open channel to a peer. An older one may belong to a process that is gone. */
  live(peer: PeerId): FrameChannel | undefined {
    return this.#remotes.get(peer)?.channels.findLast(channel => channel.open)
  }

  /** Dials an address. @returns the id of the peer that answers there */
  async dialAddress(address: string, options: { signal?: AbortSignal | undefined }): Promise<PeerId> {
    using deadline = withDeadline(`dial of ${address}`, this.#init.limits.dialTimeoutMs, options.signal)
    try {
      const connection = await raceAbort(
        this.#init.host.dial(parseAddress(address), { signal: deadline }),
        deadline,
      )
      await this.#openChannel(connection, deadline)
      const peer = asPeerId(connection.remotePeer.toString())
      this.learn(peer, [withPeer(parseAddress(address), peer).toString()])
      return peer
    } catch (error) {
      throw dialError(address, [address], error)
    }
  }

  /**
   * Resolves with a channel to the peer. It joins a dial that is under way, and takes a channel that the peer opens
   * meanwhile.
   */
  connect(peer: PeerId): Promise<FrameChannel> {
    const present = this.#dialling.get(peer)
    if (present !== undefined) return present.promise
    const dialling = Promise.withResolvers<FrameChannel>()
    this.#dialling.set(peer, dialling)
    const settle = (): void => {
      if (this.#dialling.get(peer) === dialling) this.#dialling.delete(peer)
    }
    dialling.promise.then(settle, settle)
    this.#dial(peer).then(dialling.resolve, error => {
      const live = this.live(peer)
      if (live === undefined) dialling.reject(error)
      else dialling.resolve(live)
    })
    return dialling.promise
  }

  async #dial(peer: PeerId): Promise<FrameChannel> {
    using deadline = withDeadline(`dial of ${peer}`, this.#init.limits.dialTimeoutMs, this.#init.closing)
    // The newest first.
    const addresses = this.addressesOf(peer).toReversed()
    try {
      const id = peerIdFromString(peer)
      const present = this.#init.host.getConnections(id).find(connection => connection.status === 'open')
      if (present === undefined && addresses.length === 0) throw new Error('no address of it is known')
      const connection = present ?? (await this.#dialAny(peer, addresses, deadline))
      return await this.#openChannel(connection, deadline)
    } catch (error) {
      throw dialError(peer, addresses, error)
    }
  }

  async #dialAny(peer: PeerId, addresses: readonly string[], signal: AbortSignal): Promise<Connection> {
    const { host, limits } = this.#init
    const dial = async (address: string, ends: AbortSignal): Promise<Connection> => {
      // Without the peer's id: libp2p makes one dial, address after address, of all that name the same peer.
      const target = withoutPeer(parseAddress(address))
      const connection = await raceAbort(host.dial(target, { signal: ends }), ends)
      const answering = connection.remotePeer.toString()
      if (answering === peer) return connection
      this.#addresses.drop(peer, address)
      connection.close().catch((error: unknown) => abortConnection(connection, asError(error)))
      throw new Error(`${answering} answers at ${target.toString()}`)
    }
    return await dialFirst(addresses, dial, { signal, nextAfterMs: limits.nextAddressMs })
  }

  async #openChannel(connection: Connection, signal: AbortSignal): Promise<FrameChannel> {
    const stream = await raceAbort(
      connection.newStream(FRAME_PROTOCOL, { signal, maxOutboundStreams: CHANNEL_STREAMS_MAX }),
      signal,
    )
    const channel = this.#adopt(stream, connection, true)
    await raceAbort(channel.opened, signal)
    return channel
  }

  /** Serves a stream that a remote opened, unless a client is one too many. */
  take(stream: Stream, connection: Connection): void {
    const refusal = connection.multiplexer === CLIENT_PROTOCOL ? this.#tooManyClients() : undefined
    if (refusal === undefined) {
      this.#adopt(stream, connection)
      return
    }
    // In place of a hello, after which the client would take itself for attached.
    const port = streamPort(stream)
    port.send(encodeFrame(FRAME.refuse, 0, encodeError(refusal)))
    port.close()
  }

  /** @param dialler true when this peer opened the stream */
  #adopt(stream: Stream, connection: Connection, dialler = false): FrameChannel {
    const peer = asPeerId(connection.remotePeer.toString())
    let theirs: Hello | undefined
    /** Until then it is not known which of two processes is this peer. */
    let judged: Promise<void> | undefined
    const { dispatcher, onNote } = this.#init
    const channel = new FrameChannel({
      port: streamPort(stream),
      dialler,
      remote: peer,
      hello: encodeHello({
        version: HELLO_VERSION,
        role: 'peer',
        name: this.#name,
        meshId: this.#meshId,
        addresses: this.ownAddresses(),
        run: this.#run,
      }),
      onHello: (payload, opened) => {
        theirs = decodeHello(payload)
        checkMesh(this.#meshId, theirs.meshId)
        this.#meshId ??= theirs.meshId
        const rival = this.#rivalOf(peer, theirs)
        if (rival === undefined) this.#onOpen(peer, theirs, opened, connection)
        else judged = this.#judge(peer, rival, { hello: theirs, channel: opened, connection })
      },
      onRequest: async request => {
        if (judged !== undefined) await judged
        return await dispatcher.dispatch({
          type: request.type,
          head: request.head,
          from: peer,
          fromClient: theirs?.role !== 'peer',
          body: request.body,
          get signal() {
            return request.signal
          },
        })
      },
      onNote: async (type, head) => {
        if (judged !== undefined) await judged
        await onNote(peer, theirs?.role ?? 'client', type, head)
      },
      classOf: type => dispatcher.typeOf(type)?.bodyClass ?? 'fetch',
      budgets: this.#budgets,
      limits: this.#init.channelLimits,
      onClose: (reason, closed) => this.#onClosed(peer, closed, connection, reason),
    })
    // The first write may have failed already.
    if (!channel.closed) this.#channels.add(channel)
    return channel
  }

  /** Undefined when there is room for one more client. */
  #tooManyClients(): ShoalError | undefined {
    const { clientsMax } = this.#init.limits
    const clients = [...this.#remotes.values()].filter(({ hello }) => hello.role === 'client').length
    if (clients < clientsMax) return undefined
    return new ShoalError(
      'BUSY',
      { what: 'clients', limit: clientsMax },
      `${this.#name} has ${clientsMax} clients, the most that it takes: attach to another peer (--peer), or close some programs`,
    )
  }

  /** The same peer as another process, with an open channel. */
  #rivalOf(peer: PeerId, { run }: Hello): Remote | undefined {
    const present = this.#remotes.get(peer)
    const known = present?.hello.run
    return run === undefined || known === undefined || known.id === run.id ? undefined : present
  }

  /**
   * A second process says that it is this peer. As a rule the first one has just died, and its connection does not know it
   * yet. When it lives, somebody has copied a data directory: then the younger process has to go, or each would undo what
   * the other one promised.
   */
  async #judge(
    peer: PeerId,
    rival: Remote,
    { hello, channel, connection }: { hello: Hello; channel: FrameChannel; connection: Connection },
  ): Promise<void> {
    const alive = await Promise.all(
      rival.channels.map(each => each.isAlive(this.#init.channelLimits.twinTimeoutMs)),
    )
    const address = connection.remoteAddr.toString()
    if (alive.includes(true)) {
      const isNewcomer = isYounger(hello.run!, rival.hello.run!)
      const [staying, going] = isNewcomer ? [rival.address, address] : [address, rival.address]
      this.#init.logger.warn(
        { peer, name: hello.name, staying, going },
        `two processes have the same identity, that of ${hello.name}: the one at ${going} is turned away. Is its data directory a copy?`,
      )
      const error = identityTaken(peer, staying)
      if (isNewcomer) return channel.refuse(error)
      for (const each of rival.channels) each.refuse(error)
    } else {
      for (const each of rival.channels) each.close()
    }
    if (channel.open) this.#onOpen(peer, hello, channel, connection)
  }

  #onOpen(peer: PeerId, hello: Hello, channel: FrameChannel, connection: Connection): void {
    const present = this.#remotes.get(peer)
    const address = connection.remoteAddr.toString()
    this.#remotes.set(peer, { hello, address, channels: [...(present?.channels ?? []), channel] })
    if (hello.role === 'peer') {
      const remoteIsLocal = isLoopback(address)
      // The loopback addresses of another machine lead nowhere from here.
      const reachable = hello.addresses.filter(address => remoteIsLocal || !isLoopback(address))
      this.learn(peer, reachable)
    }
    this.#dialling.get(peer)?.resolve(channel)
    if (present === undefined) this.#init.onChange(peer, 'open')
  }

  #onClosed(peer: PeerId, channel: FrameChannel, connection: Connection, reason: Error | undefined): void {
    this.#channels.delete(channel)
    if (hasCode(reason, 'IDENTITY_TAKEN')) {
      // Said by the remote of this peer, or by this peer of the remote.
      const abort = (): void => abortConnection(connection, reason)
      if (reason.details.peer === this.#init.self) {
        this.#init.onTaken(reason)
        abort()
      } else {
        // An abort would discard the refusal before the remote has read it. The remote ends the connection when it has.
        setTimeout(abort, this.#init.channelLimits.twinTimeoutMs).unref()
      }
    } else if (hasCode(reason, 'MESH_MISMATCH')) {
      this.#init.logger.warn({ peer, reason: reason.message }, `${shortPeer(peer)} is of another mesh`)
      // The remote belongs to another mesh with the same secret, so gossip already runs between the two. All of its
      // connections are closed, and it is not dialled again.
      this.#addresses.forget(peer)
      connection.close().catch((error: unknown) => abortConnection(connection, asError(error)))
    } else if (hasCode(reason, 'TIMEOUT') || hasCode(reason, 'TOO_LARGE')) {
      this.#init.logger.warn({ peer, reason: reason.message }, `gave up the connection to ${shortPeer(peer)}`)
      abortConnection(connection, reason)
    } else if (hasCode(reason, 'BAD_MESSAGE')) {
      this.#init.logger.warn(
        { peer, reason: reason.message },
        `closed a channel of ${shortPeer(peer)}: protocol broken`,
      )
    }
    const remote = this.#remotes.get(peer)
    if (remote === undefined || !remote.channels.includes(channel)) return
    const channels = remote.channels.filter(other => other !== channel)
    if (channels.length > 0) {
      this.#remotes.set(peer, { ...remote, channels })
      return
    }
    this.#remotes.delete(peer)
    if (!this.#init.closing.aborted) this.#init.onChange(peer, 'closed')
  }

  #redial(): void {
    const wanted = this.wanted?.() ?? this.#addresses.peers()
    for (const peer of wanted) {
      if (this.#remotes.size + this.#dialling.size >= this.#init.limits.redialConnectionsMax) return
      if (peer === this.#init.self || this.#remotes.has(peer) || this.#dialling.has(peer)) continue
      if (!this.#addresses.has(peer)) continue
      this.connect(peer).catch((error: unknown) =>
        this.#init.logger.debug({ peer, error }, 'peer not reached'),
      )
    }
  }
}

function asError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error))
}
