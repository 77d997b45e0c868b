import { once } from 'node:events'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { bodyOf, pack, ShoalError, withDeadline, withStallTimeout } from '../../base/index.ts'
import type {
  CallOptions,
  Handler,
  Link,
  Logger,
  MeshId,
  MessageType,
  PeerId,
  Reply,
} from '../../base/index.ts'
import { newBudgets } from '../rpc/bodies/body-budget.ts'
import { BulkConnection, type BulkOwner } from '../rpc/bulk-connection.ts'
import { dialAsClient, dialBulkAsClient } from './client-dial.ts'
import { CHANNEL_LIMITS, TRANSPORT_LIMITS } from '../config.ts'
import { dialError } from '../dial-error.ts'
import { Dispatcher, parseReply } from '../rpc/dispatcher.ts'
import { FrameChannel } from '../rpc/frame-channel.ts'
import { checkMesh, decodeHello, encodeHello, HELLO_VERSION, NAME_CHARS_MAX, checkRelease } from '../hello.ts'
import { ephemeralIdentity } from '../security/identity.ts'
import { readMeshKeyFile } from '../security/mesh-key.ts'
import type { DuplexPort } from '../rpc/frame-writer.ts'
import { flushAndDestroy, readRecords, writeCorked } from '../rpc/tls-records.ts'

export interface ClientTransportOptions {
  /** The mesh's secret. */
  secret: Uint8Array
  /** Read again at each reattach, to pick up a rotated secret. */
  keyFile?: string | undefined
  /** The display name, truncated to 64 characters. */
  name: string
  logger: Logger
}

interface BulkTarget {
  peer: PeerId
  address: string
  /** From the peer's hello. It names the channel that the connection serves. */
  token: string
}

/**
 * A client's end of the network: a frame channel to the peer that it is attached to, over a connection of its own. It listens
 * nowhere and takes no part in gossip. libp2p is not loaded.
 */
export class ClientTransport implements AsyncDisposable {
  readonly #identity = ephemeralIdentity()
  readonly #options: ClientTransportOptions
  readonly #dispatcher = new Dispatcher()
  readonly #budgets = newBudgets()
  readonly #channels = new Map<PeerId, FrameChannel>()
  /** All connections: a peer that was dialled twice has two. */
  readonly #sockets = new Map<TLSSocket, { peer: PeerId; channel: FrameChannel }>()
  readonly #watchers: ((peer: PeerId, state: 'open' | 'closed') => void)[] = []
  readonly #closing = new AbortController()
  #meshId: MeshId | undefined

  constructor(options: ClientTransportOptions) {
    this.#options = options
  }

  get self(): PeerId {
    return this.#identity.id
  }

  /** Known from the first connection on. */
  get meshId(): MeshId | undefined {
    return this.#meshId
  }

  /** The peers that it is connected to. */
  connections(): { peer: PeerId }[] {
    return [...this.#channels.keys()].map(peer => ({ peer }))
  }

  /** As `Transport.linkTo`. */
  linkTo(peer: PeerId): Link | undefined {
    return this.#channels.get(peer)?.link
  }

  /** Flushes and closes the connections with a peer. */
  disconnect(peer: PeerId): void {
    for (const each of this.#sockets.values()) if (each.peer === peer) each.channel.close()
  }

  /** Connects to the peer at an address. @throws UNREACHABLE, NOT_ADMITTED, MESH_MISMATCH, CONFIG_INVALID */
  async dialAddress(
    address: string,
    options: { signal?: AbortSignal | undefined; timeoutMs?: number } = {},
  ): Promise<PeerId> {
    const signals = [this.#closing.signal, ...(options.signal === undefined ? [] : [options.signal])]
    using deadline = withStallTimeout(
      `dial of ${address}`,
      options.timeoutMs ?? TRANSPORT_LIMITS.dialTimeoutMs,
      AbortSignal.any(signals),
    )
    try {
      const { peer, socket } = await dialAsClient(address, {
        identity: this.#identity,
        secret: await this.#secret(),
        signal: deadline,
        onProgress: deadline.onProgress,
      })
      const channel = this.#open(peer, socket, address)
      this.#sockets.set(socket, { peer, channel })
      socket.once('close', () => this.#sockets.delete(socket))
      await channel.opened
      return peer
    } catch (error) {
      throw dialError(address, [address], error)
    }
  }

  /** @throws UNREACHABLE when it is not connected to that peer; else as `Transport.call`. */
  async call<Request, ReplyHead>(
    to: PeerId,
    type: MessageType<Request, ReplyHead>,
    head: Request,
    options: CallOptions = {},
  ): Promise<Reply<ReplyHead>> {
    const channel = this.#channels.get(to)
    if (channel === undefined) throw dialError(to, [], new Error('the connection with it is closed'))
    const asked = { ...options, bodyClass: type.bodyClass ?? 'fetch', timeoutMs: options.timeoutMs ?? 10_000 }
    return parseReply(type, await channel.call(type.name, pack(head), asked))
  }

  handle<Request, ReplyHead>(
    type: MessageType<Request, ReplyHead>,
    handler: Handler<Request, ReplyHead>,
  ): void {
    this.#dispatcher.handle(type, handler)
  }

  onConnection(listener: (peer: PeerId, state: 'open' | 'closed') => void): void {
    this.#watchers.push(listener)
  }

  /** Flushes and closes all connections. */
  async close(): Promise<void> {
    this.#closing.abort(new ShoalError('CANCELLED', { what: 'transport' }, 'the transport is closed'))
    const closed = [...this.#sockets.keys()].map(socket => once(socket, 'close'))
    for (const { channel } of this.#sockets.values()) channel.close()
    await Promise.allSettled(closed)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  async #secret(): Promise<Uint8Array> {
    const { secret, keyFile } = this.#options
    // The first dial has the secret as it was just read, and the file may be a pipe that gives it only once.
    if (keyFile === undefined || this.#meshId === undefined) return secret
    return await readMeshKeyFile(keyFile).catch(() => secret)
  }

  #open(peer: PeerId, socket: TLSSocket, address: string): FrameChannel {
    const { name, logger } = this.#options
    const from = { from: peer, fromClient: false }
    return new FrameChannel({
      port: socketPort(socket),
      dialler: true,
      remote: peer,
      hello: encodeHello({
        version: HELLO_VERSION,
        role: 'client',
        name: name.slice(0, NAME_CHARS_MAX),
        meshId: this.#meshId,
        addresses: [],
        // Only the listener's token is used, but its presence says that this end can dial a bulk connection.
        bulk: '',
      }),
      onHello: (payload, opened) => {
        const hello = decodeHello(payload)
        checkMesh(this.#meshId, hello.meshId)
        checkRelease(hello)
        this.#meshId ??= hello.meshId
        this.#channels.set(peer, opened)
        const { bulk: token } = hello
        if (token !== undefined)
          opened.bulk.enable(() => void this.#dialBulk(opened, { peer, address, token }), 'client')
        // The ping measures the round-trip time.
        opened.check()
        this.#notify(peer, 'open')
      },
      onRequest: request => this.#dispatcher.dispatch({ ...request, ...from }),
      onNote: async (type, head) => {
        if (this.#dispatcher.typeOf(type) === undefined) return
        await this.#dispatcher.dispatch({ type, head, ...from, body: bodyOf(), signal: this.#closing.signal })
      },
      classOf: (type, head) => this.#dispatcher.classOf(type, head),
      budgets: this.#budgets,
      limits: CHANNEL_LIMITS,
      onClose: (reason, closed) => {
        if (reason !== undefined) logger.debug({ peer, reason: reason.message }, 'connection closed')
        if (this.#channels.get(peer) !== closed) return
        this.#channels.delete(peer)
        if (!this.#closing.signal.aborted) this.#notify(peer, 'closed')
      },
    })
  }

  /** Without it, bodies stay on the first connection. */
  async #dialBulk(channel: FrameChannel, target: BulkTarget): Promise<BulkConnection | undefined> {
    const { peer, address, token } = target
    const { bulkDialTimeoutMs } = TRANSPORT_LIMITS
    using signal = withDeadline(`bulk connection to ${peer}`, bulkDialTimeoutMs, this.#closing.signal)
    try {
      const dial = { identity: this.#identity, secret: await this.#secret(), signal }
      const port = socketPort(await dialBulkAsClient(address, dial))
      const ownerOf = (): BulkOwner => channel.bulk
      return new BulkConnection({
        port,
        remote: peer,
        limits: CHANNEL_LIMITS,
        token,
        isThreaded: true,
        ownerOf,
      })
    } catch (error) {
      this.#options.logger.debug({ peer, error }, 'no bulk connection')
      return undefined
    }
  }

  #notify(peer: PeerId, state: 'open' | 'closed'): void {
    for (const watcher of this.#watchers) watcher(peer, state)
  }
}

/** How long a closing port may take to flush before it is aborted. */
const CLOSE_TIMEOUT_MS = 1_000

/** Makes a socket the port of a channel. The socket is never paused, as the channel's credit bounds what arrives. */
function socketPort(socket: Socket): DuplexPort {
  let failure: Error | undefined
  socket.on('error', error => {
    failure = error
  })
  return {
    send: bytes => writeCorked(socket, bytes),
    get queuedBytes() {
      return socket.writableLength
    },
    onBytes: listener => readRecords(socket, listener),
    onDrain: listener => void socket.on('drain', listener),
    onClose: listener => void socket.once('close', () => listener(failure)),
    close() {
      socket.end()
      const cut = setTimeout(() => socket.destroy(), CLOSE_TIMEOUT_MS).unref()
      socket.once('close', () => clearTimeout(cut))
    },
    abort: error => flushAndDestroy(socket, error),
  }
}
