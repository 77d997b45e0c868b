import { randomBytes } from 'node:crypto'
import type { Connection, Stream } from '@libp2p/interface'
import { asError } from '../../base/caught-value.ts'
import { asPeerId, hasCode, raceAbort, ShoalError, shortPeer, withDeadline } from '../../base/index.ts'
import type { Link, Logger, MeshId, PeerId } from '../../base/index.ts'
import { abortConnection, closeConnection } from './abort-connection.ts'
import { AddressBook, isOfThisHost, parseAddress, withPeer } from './address-book.ts'
import { isLoopback } from '../address-text.ts'
import { newBudgets } from '../rpc/bodies/body-budget.ts'
import { BulkConnection } from '../rpc/bulk-connection.ts'
import { dialBulk } from './bulk-dial.ts'
import { relayOf, type RelayFinder } from '../circuit/relay-finder.ts'
import type { ChannelLimits, TransportLimits } from '../config.ts'
import type { Dispatcher } from '../rpc/dispatcher.ts'
import { FrameChannel } from '../rpc/frame-channel.ts'
import { encodeFrame, FRAME } from '../rpc/frame-codec.ts'
import {
  BULK_PROTOCOL,
  checkMesh,
  CLIENT_PROTOCOL,
  decodeHello,
  encodeHello,
  FRAME_PROTOCOL,
  HELLO_VERSION,
  NAME_CHARS_MAX,
  checkRelease,
  type ProcessInstance,
} from '../hello.ts'
import { restartGossip } from './gossip-topics.ts'
import type { Role } from '../hello.ts'
import type { Host } from './libp2p-host.ts'
import { PathManager } from './path-manager.ts'
import { PeerDialler } from './peer-dialler.ts'
import { PeerPaths, type Path } from './peer-paths.ts'
import { streamPort } from './stream-port.ts'
import { resolveIdentityConflict, conflictingPaths } from './identity-conflict.ts'
import { encodeError } from '../rpc/wire-error.ts'
import { HandshakeQueue } from './tls/handshake-queue.ts'
import { CLOSE_IDLE } from './idle-closer.ts'

/** A remote with an open channel. */
export interface ConnectedPeer {
  peer: PeerId
  role: Role
  name: string
}

export interface PeerChannelsInit {
  host: Host
  self: PeerId
  name: string
  meshId: MeshId | undefined
  /** Addresses to advertise instead of the listen addresses. */
  announce: readonly string[] | undefined
  limits: TransportLimits
  channelLimits: ChannelLimits
  dispatcher: Dispatcher
  /** Undefined when this peer takes no part in relaying. */
  relays: RelayFinder | undefined
  logger: Logger
  /** Aborts when the transport closes. */
  closing: AbortSignal
  onNote: (from: PeerId, role: Role, type: string, head: Uint8Array) => Promise<void>
  onChange: (peer: PeerId, state: 'open' | 'closed') => void
  /** Called when another process has this peer's identity, and this one must stop. */
  onIdentityTaken: (error: ShoalError) => void
}

/** How many streams this peer may have open on one connection: the live channel, and those that are closing. */
export const CHANNEL_STREAMS_MAX = 8

/** Opens, admits and closes the channels to peers and clients. */
export class PeerChannels {
  readonly #init: PeerChannelsInit
  readonly #name: string
  readonly #run: ProcessInstance = { id: randomBytes(8).toString('hex'), startedMs: Date.now() }
  readonly #budgets = newBudgets()
  readonly #bulkDials = new HandshakeQueue()
  readonly paths = new PeerPaths()
  /** All channels with their connections, including those still in the handshake. */
  readonly #channels = new Map<FrameChannel, Connection>()
  #meshId: MeshId | undefined
  readonly addresses: AddressBook
  readonly dialler: PeerDialler
  readonly pathManager: PathManager

  constructor(init: PeerChannelsInit) {
    this.#init = init
    this.#name = init.name.slice(0, NAME_CHARS_MAX)
    this.#meshId = init.meshId
    this.addresses = new AddressBook(init.limits.addressesPerPeerMax)
    this.dialler = new PeerDialler({
      ...init,
      addresses: this.addresses,
      unused: peer => this.#unused(peer),
      isCurrent: (peer, connection) => this.#isCurrent(peer, connection),
      open: (connection, signal) => this.#openChannel(connection, signal),
    })
    this.pathManager = new PathManager({
      ...init,
      usesRelays: init.relays !== undefined,
      paths: this.paths,
      addresses: this.addresses,
      dialler: this.dialler,
    })
  }

  /** The mesh that this peer belongs to. A new peer learns it from the first remote that knows it. */
  get meshId(): MeshId | undefined {
    return this.#meshId
  }

  /** The advertised addresses: `announce`, or else the listen addresses. */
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
    if (peer === this.#init.self) return this.addresses.addOwn(addresses)
    this.addresses.add(peer, addresses)
    this.dialler.onAddresses(peer)
    this.pathManager.wake()
  }

  remotes(): ConnectedPeer[] {
    return this.paths.newest().map(({ peer, hello }) => ({ peer, role: hello.role, name: hello.name }))
  }

  close(): void {
    this.pathManager.close()
    for (const channel of this.#channels.keys()) channel.close()
  }

  /** The channel for a message to a peer. It counts as used. */
  live(peer: PeerId): FrameChannel | undefined {
    const path = this.paths.best(peer)
    if (path !== undefined) path.usedMs = performance.now()
    return path?.channel
  }

  linkTo(peer: PeerId): Link | undefined {
    const path = this.paths.best(peer)
    if (path === undefined || path.channel.isSuspect) return undefined
    return path.relay === undefined ? path.channel.link : { ...path.channel.link, relay: path.relay }
  }

  isUnreachable(peer: PeerId): boolean {
    return this.paths.best(peer)?.channel.isSuspect ?? this.dialler.hasFailed(peer)
  }

  #isCurrent(peer: PeerId, connection: Connection): boolean {
    const path = this.paths.best(peer)
    // A seed that was still joining names its mesh only in a new hello.
    return path?.connection === connection && !path.channel.isSuspect && path.hello.meshId !== undefined
  }

  #unused(peer: PeerId): Connection | undefined {
    const used = new Set(this.#channels.values())
    return this.#init.host
      .getConnections()
      .filter(each => each.multiplexer !== BULK_PROTOCOL && !this.pathManager.idle.isRetired(each))
      .find(each => each.status === 'open' && !used.has(each) && each.remotePeer.toString() === peer)
  }

  async #openChannel(connection: Connection, signal: AbortSignal): Promise<FrameChannel> {
    const stream = await raceAbort(
      connection.newStream(FRAME_PROTOCOL, { signal, maxOutboundStreams: CHANNEL_STREAMS_MAX }),
      signal,
    ).catch((error: unknown) => {
      // Else the next dial would take the same dead connection.
      if (![...this.#channels.values()].includes(connection)) abortConnection(connection, asError(error))
      throw error
    })
    const channel = this.#adopt(stream, connection, true)
    await raceAbort(channel.opened, signal)
    return channel
  }

  /** Accepts an inbound stream, unless it exceeds the client limit. */
  accept(stream: Stream, connection: Connection): void {
    if (connection.multiplexer === BULK_PROTOCOL) {
      // The dialler has taken its end already.
      if (connection.direction === 'inbound')
        this.#adoptBulk(asPeerId(connection.remotePeer.toString()), stream)
      return
    }
    const refusal = connection.multiplexer === CLIENT_PROTOCOL ? this.#tooManyClients() : undefined
    if (refusal === undefined) {
      this.#adopt(stream, connection)
      return
    }
    // Refuse before the hello, after which the client would consider itself attached.
    const port = streamPort(stream)
    port.send(encodeFrame(FRAME.refuse, 0, encodeError(refusal)))
    port.close()
  }

  /** @param dialler true when this peer opened the stream */
  #adopt(stream: Stream, connection: Connection, dialler = false): FrameChannel {
    const peer = asPeerId(connection.remotePeer.toString())
    let role: Role = 'client'
    const toClient = connection.multiplexer === CLIENT_PROTOCOL
    const token = randomBytes(8).toString('hex')
    const relay = relayOf(connection)
    const isLocal = relay === undefined ? isOfThisHost(connection.remoteAddr.toString()) : undefined
    /** Pending while an identity conflict between two processes is being resolved. */
    let conflict: Promise<void> | undefined
    /** Set by the remote's hello, which precedes all messages. */
    let path: Path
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
        addresses: this.ownAddresses().filter(address => isLocal === true || !isLoopback(address)),
        run: this.#run,
        // A second circuit would share the relay's connections with the first. The send window keeps their queues short.
        bulk: relay === undefined ? token : undefined,
        relays: this.#init.relays !== undefined,
      }),
      onHello: (payload, opened) => {
        const hello = decodeHello(payload)
        checkMesh(this.#meshId, hello.meshId)
        checkRelease(hello)
        this.#meshId ??= hello.meshId
        role = hello.role
        const openedMs = performance.now()
        path = { peer, hello, channel: opened, connection, token, relay, openedMs, usedMs: openedMs }
        conflict = this.#admit(path, isLocal)
      },
      onRequest: async request => {
        if (conflict !== undefined) await conflict
        if (request.type === CLOSE_IDLE) return this.pathManager.idle.onProposal(path)
        path.usedMs = performance.now()
        return await dispatcher.dispatch({
          type: request.type,
          head: request.head,
          from: peer,
          fromClient: role !== 'peer',
          body: request.body,
          onProgress: request.onProgress,
          get signal() {
            return request.signal
          },
        })
      },
      onNote: async (type, head) => {
        if (conflict !== undefined) await conflict
        path.usedMs = performance.now()
        await onNote(peer, role, type, head)
      },
      classOf: (type, head) => dispatcher.classOf(type, head),
      budgets: this.#budgets,
      limits: this.#init.channelLimits,
      toClient,
      paced: !toClient,
      onSuspect: (isSuspect, silent) => {
        if (role !== 'peer') return
        if (isSuspect) this.pathManager.onSuspect(peer, silent)
        else this.dialler.onRecovered(peer, silent)
      },
      onClose: (reason, closed) => this.#onClosed(peer, closed, connection, reason),
    })
    // The first write may have failed already.
    if (!channel.closed) this.#channels.set(channel, connection)
    return channel
  }

  /** Without it, bodies stay on the control connection. */
  async #dialBulk(path: Path, isThreaded: boolean): Promise<void> {
    const { host, limits, closing, logger } = this.#init
    using permit = await this.#bulkDials.acquire()
    if (path.channel.closed) return
    permit.onAnswer()
    using deadline = withDeadline(`bulk connection to ${path.peer}`, limits.bulkDialTimeoutMs, closing)
    try {
      const { transportManager } = host.services.internals()
      const stream = await dialBulk(transportManager, path.connection, deadline, isThreaded)
      this.#adoptBulk(path.peer, stream, path, isThreaded)
    } catch (error) {
      logger.debug({ peer: path.peer, error }, 'no bulk connection')
    }
  }

  /** @param dialled the path that this peer has dialled it for */
  #adoptBulk(peer: PeerId, stream: Stream, dialled?: Path, isThreaded = false): BulkConnection {
    return new BulkConnection({
      port: streamPort(stream),
      remote: peer,
      limits: this.#init.channelLimits,
      token: dialled?.hello.bulk,
      isThreaded,
      ownerOf: token => (dialled ?? this.paths.of(peer).find(path => path.token === token))?.channel.bulk,
    })
  }

  /** Undefined while the number of clients is below the limit. */
  #tooManyClients(): ShoalError | undefined {
    const { clientsMax } = this.#init.limits
    const clients = this.paths.newest().filter(({ hello }) => hello.role === 'client').length
    if (clients < clientsMax) return undefined
    return new ShoalError(
      'BUSY',
      { what: 'clients', limit: clientsMax },
      `${this.#name} has ${clientsMax} clients, the most that it takes: attach to another peer (--peer), or close some programs`,
    )
  }

  /** Makes a path usable. @returns a promise if an identity conflict must be resolved first */
  #admit(path: Path, isLocal: boolean | undefined): Promise<void> | undefined {
    const rivals = conflictingPaths(path, this.paths.of(path.peer))
    if (rivals.length === 0) {
      this.#onOpen(path, isLocal)
      return undefined
    }
    const { channelLimits, logger } = this.#init
    return resolveIdentityConflict(path, rivals, { timeoutMs: channelLimits.livenessTimeoutMs, logger }).then(
      () => (path.channel.open ? this.#onOpen(path, isLocal) : undefined),
    )
  }

  #onOpen(path: Path, isLocal: boolean | undefined): void {
    const { peer, hello, channel, relay } = path
    if (relay !== undefined) this.#init.logger.info({ peer, relay }, `reaches ${hello.name} through a relay`)
    const isFirst = this.paths.add(path)
    // Pinging measures the new path, and detects a dead older one, which may be why the remote dialled.
    this.pathManager.check(peer)
    if (hello.role === 'peer') this.addresses.announced(peer, hello.addresses, isLocal)
    if (hello.bulk !== undefined)
      channel.bulk.enable(
        path.connection.direction === 'outbound'
          ? isThreaded => void this.#dialBulk(path, isThreaded)
          : undefined,
        hello.role,
      )
    this.dialler.onOpen(peer, channel, relay !== undefined)
    if (hello.role === 'peer') this.pathManager.onOpen(path)
    // Listeners rely on `closed` to learn that a process has lost its state, such as running tasks.
    if (this.pathManager.idle.noticeRestart(path) && isFirst) this.#init.onChange(peer, 'closed')
    if (isFirst) this.#init.onChange(peer, 'open')
  }

  #onClosed(peer: PeerId, channel: FrameChannel, connection: Connection, reason: Error | undefined): void {
    this.#channels.delete(channel)
    if (hasCode(reason, 'IDENTITY_TAKEN')) {
      // Either end may be the one that was refused.
      const abort = (): void => abortConnection(connection, reason)
      if (reason.details.peer === this.#init.self) {
        this.#init.onIdentityTaken(reason)
        abort()
      } else {
        // An abort would discard the refusal before the remote has read it. The remote ends the connection when it has.
        setTimeout(abort, this.#init.channelLimits.livenessTimeoutMs).unref()
      }
    } else if (hasCode(reason, 'MESH_MISMATCH')) {
      this.#init.logger.warn({ peer, reason: reason.message }, `${shortPeer(peer)} is of another mesh`)
      // The remote belongs to another mesh with the same secret. All of its
      // connections are closed, and it is not dialled again.
      this.addresses.forget(peer)
      closeConnection(connection)
    } else if (hasCode(reason, 'TOO_OLD')) {
      this.#init.logger.warn({ peer }, reason.message)
      // Gossip would go on over the connection. The addresses stay, for the time after the upgrade.
      closeConnection(connection)
    } else if (hasCode(reason, 'TIMEOUT') || hasCode(reason, 'TOO_LARGE')) {
      this.#init.logger.warn({ peer, reason: reason.message }, `gave up the connection to ${shortPeer(peer)}`)
      abortConnection(connection, reason)
    } else if (hasCode(reason, 'BAD_MESSAGE')) {
      this.#init.logger.warn(
        { peer, reason: reason.message },
        `closed a channel of ${shortPeer(peer)}: protocol broken`,
      )
    }
    const wasLast = this.paths.remove(peer, channel)
    if (this.#init.closing.aborted) return
    if (this.pathManager.idle.isRetired(connection) && ![...this.#channels.values()].includes(connection))
      closeConnection(connection)
    if (connection.multiplexer !== CLIENT_PROTOCOL) this.pathManager.wake()
    if (wasLast) return this.#init.onChange(peer, 'closed')
    const rest = this.paths.best(peer)
    if (rest?.hello.role === 'peer' && rest.connection !== connection)
      restartGossip(this.#init.host, rest.connection)
  }
}
