import { asPeerId, bodyOf, pack, ShoalError } from '../../../src/base/index.ts'
import type {
  CallOptions,
  Handler,
  Link,
  MessageType,
  PeerId,
  Reply,
  Transport,
} from '../../../src/base/index.ts'
import { Dispatcher, parseHead } from '../../../src/net/rpc/dispatcher.ts'
import { localCall } from '../../../src/net/rpc/local-call.ts'
import { connectionLost } from '../../../src/net/rpc/rpc-errors.ts'

export interface MemoryNetworkOptions {
  /** The flow control window of a body. @default 2 MiB, as in the real transport */
  windowBytes?: number
  /** A body fails if it is neither read nor written for this long. @default 30_000 */
  bodyIdleTimeoutMs?: number
}

/** A connection between two peers. `pending` has a callback that aborts each call in flight. */
interface Link {
  ends: readonly [PeerId, PeerId]
  pending: Set<() => void>
}

/**
 * An in-process network with the semantics of the real transport. Message heads are serialized and validated, and
 * bodies stream with flow control. When a peer is killed or partitioned, pending calls and bodies throw
 * CONNECTION_LOST. Messages arrive in a later turn of the event loop, in order for each pair of peers.
 */
export class MemoryNetwork {
  readonly windowBytes: number
  readonly bodyIdleTimeoutMs: number
  readonly #transports = new Map<PeerId, MemoryTransport>()
  readonly #links = new Map<string, Link>()
  readonly #blocked = new Set<string>()

  constructor(options: MemoryNetworkOptions = {}) {
    this.windowBytes = options.windowBytes ?? 2 * 1024 * 1024
    this.bodyIdleTimeoutMs = options.bodyIdleTimeoutMs ?? 30_000
  }

  /** Creates a transport with this name. Joining again after `kill` simulates a restart, with no handlers. */
  join(name: string, role: 'peer' | 'client' = 'peer'): MemoryTransport {
    const id = asPeerId(name)
    if (this.#transports.has(id)) throw new Error(`${name} is already in the network: kill it first`)
    const transport = new MemoryTransport(this, id, role)
    this.#transports.set(id, transport)
    return transport
  }

  /** Like SIGKILL: the peer neither sends nor receives, and the others notice at once. */
  kill(name: string): void {
    const id = asPeerId(name)
    this.#transports.delete(id)
    for (const link of this.#links.values()) if (link.ends.includes(id)) this.#lose(link)
  }

  /** Cuts two peers off from each other, in both directions, until `unblock`. */
  block(a: string, b: string): void {
    const key = keyOf(asPeerId(a), asPeerId(b))
    this.#blocked.add(key)
    const link = this.#links.get(key)
    if (link !== undefined) this.#lose(link)
  }

  unblock(a: string, b: string): void {
    this.#blocked.delete(keyOf(asPeerId(a), asPeerId(b)))
  }

  /** Ends all partitions. */
  heal(): void {
    this.#blocked.clear()
  }

  /** @internal The transport with id `to`, if `from` can reach it. A transport can reach itself. */
  reach(from: MemoryTransport, to: PeerId): MemoryTransport | undefined {
    // A killed transport stays dead, even if a new one has joined with the same name.
    if (this.#transports.get(from.self) !== from) return undefined
    return this.#blocked.has(keyOf(from.self, to)) ? undefined : this.#transports.get(to)
  }

  /** @internal Returns or opens the connection between the two. Throws UNREACHABLE if that is impossible. */
  link(from: MemoryTransport, to: PeerId): Link {
    if (this.reach(from, to) === undefined) {
      throw new ShoalError('UNREACHABLE', { peer: to }, `${from.self} cannot reach ${to}`)
    }
    const key = keyOf(from.self, to)
    const present = this.#links.get(key)
    if (present !== undefined) return present
    const link: Link = { ends: [from.self, to], pending: new Set() }
    this.#links.set(key, link)
    this.#tell(link, 'open')
    return link
  }

  /** @internal Gossip reaches every peer that has a path to the author. */
  gossip(from: MemoryTransport, topic: string, data: Uint8Array): void {
    const reached = new Set([from])
    for (const hop of reached) {
      for (const [id, transport] of this.#transports) {
        if (transport.role === 'peer' && this.reach(hop, id) !== undefined) reached.add(transport)
      }
    }
    reached.delete(from)
    for (const transport of reached) transport.hear(topic, from.self, data.slice())
  }

  #lose(link: Link): void {
    this.#links.delete(keyOf(...link.ends))
    const pending = [...link.pending]
    link.pending.clear()
    for (const lost of pending) lost()
    this.#tell(link, 'closed')
  }

  #tell({ ends: [a, b] }: Link, state: 'open' | 'closed'): void {
    this.#transports.get(a)?.notice(b, state)
    this.#transports.get(b)?.notice(a, state)
  }
}

export class MemoryTransport implements Transport {
  readonly self: PeerId
  readonly role: 'peer' | 'client'
  readonly #network: MemoryNetwork
  /** @internal */
  readonly dispatcher = new Dispatcher()
  readonly #topics = new Map<string, ((from: PeerId, data: Uint8Array) => void)[]>()
  readonly #watchers: ((peer: PeerId, state: 'open' | 'closed') => void)[] = []

  constructor(network: MemoryNetwork, self: PeerId, role: 'peer' | 'client') {
    this.#network = network
    this.self = self
    this.role = role
  }

  async call<Request, ReplyHead>(
    to: PeerId,
    type: MessageType<Request, ReplyHead>,
    head: Request,
    options: CallOptions = {},
  ): Promise<Reply<ReplyHead>> {
    const packed = pack(head)
    const link = to === this.self ? undefined : this.#network.link(this, to)
    const reply = await localCall({
      target: () => this.#network.reach(this, to)?.dispatcher,
      from: this.self,
      fromClient: this.role === 'client',
      to,
      type: type.name,
      head: packed,
      windowBytes: this.#network.windowBytes,
      bodyIdleTimeoutMs: this.#network.bodyIdleTimeoutMs,
      options,
      onLost: lose => {
        const lost = (): void => lose(connectionLost(to), connectionLost(this.self))
        link?.pending.add(lost)
        return () => link?.pending.delete(lost)
      },
    })
    try {
      return { head: parseHead(type.name, type.reply, reply.head), body: reply.body }
    } catch (error) {
      await reply.body[Symbol.asyncIterator]().return?.()
      throw error
    }
  }

  send<Request>(to: PeerId, type: MessageType<Request, void>, head: Request): void {
    const packed = pack(head)
    setImmediate(() => {
      const target = this.#network.reach(this, to)
      if (target === undefined) return
      if (target !== this) this.#network.link(this, to)
      const { self: from, role } = this
      const fromClient = role === 'client'
      const { signal } = new AbortController()
      // One-way: the sender does not learn of a failure.
      target.dispatcher
        .dispatch({ type: type.name, head: packed, from, fromClient, body: bodyOf(), signal })
        .catch(() => undefined)
    })
  }

  handle<Request, ReplyHead>(
    type: MessageType<Request, ReplyHead>,
    handler: Handler<Request, ReplyHead>,
  ): void {
    this.dispatcher.handle(type, handler)
  }

  publish(topic: string, data: Uint8Array): void {
    const copy = data.slice()
    setImmediate(() => this.#network.gossip(this, topic, copy))
  }

  subscribe(topic: string, listener: (from: PeerId, data: Uint8Array) => void): void {
    const listeners = this.#topics.get(topic) ?? []
    listeners.push(listener)
    this.#topics.set(topic, listeners)
  }

  onConnection(listener: (peer: PeerId, state: 'open' | 'closed') => void): void {
    this.#watchers.push(listener)
  }

  /** In-memory links have no measurements. */
  linkTo(_peer: PeerId): Link | undefined {
    return {}
  }

  /** Does nothing, because in-memory peers are addressed by name. */
  addAddresses(): void {}

  /** @internal */
  hear(topic: string, from: PeerId, data: Uint8Array): void {
    for (const listener of this.#topics.get(topic) ?? []) listener(from, data)
  }

  /** @internal */
  notice(peer: PeerId, state: 'open' | 'closed'): void {
    for (const watcher of this.#watchers) setImmediate(watcher, peer, state)
  }
}

function keyOf(a: PeerId, b: PeerId): string {
  return a < b ? `${a} ${b}` : `${b} ${a}`
}
