import type { z } from 'zod'
import type { AbortOptions } from '../time/deadline.ts'
import type { PeerId } from '../ids.ts'

/**
 * The network port: peers plug in frame channels over libp2p, tests an in-memory network. Each message type declares
 * the schemas of its heads, and an invalid head is rejected with BAD_MESSAGE before any handler runs. Unknown fields
 * are dropped, so that peers of different versions can interoperate.
 */

/** Bodies are budgeted by class, so that one kind can never starve another into a deadlock. */
export type BodyClass = 'ingress' | 'pipeline-head' | 'pipeline-middle' | 'replica' | 'fetch' | 'result'

export interface MessageType<Request, Reply> {
  /** `folder.noun.verb`, unique. */
  readonly name: string
  readonly request: z.ZodType<Request>
  readonly reply: z.ZodType<Reply>
  /** Who may send it: only peers of the mesh, or clients too. */
  readonly from: 'peers' | 'everyone'
  /** The class of its request and reply bodies. @default 'fetch' */
  readonly bodyClass?: BodyClass
  /** Overrides `bodyClass` per request. A handler that awaits a request of its own type needs a different class. */
  requestClass?(head: Request): BodyClass
}

export function message<Request, Reply>(
  definition: MessageType<Request, Reply>,
): MessageType<Request, Reply> {
  return definition
}

export interface CallOptions extends AbortOptions {
  /**
   * How long the call may make no progress before the reply's head. The time restarts while its body moves or its handler
   * reports progress, and stops while it is queued behind other bytes. A body has its own idle limit. @default 10_000
   */
  timeoutMs?: number
  /** Called a few times a second while the call or the body of its reply makes progress, or waits behind bytes that move. */
  onProgress?: (() => void) | undefined
  /** The request's body, read with backpressure from the receiver. */
  body?: AsyncIterable<Uint8Array>
  /**
   * Lets a call to self run the handler directly: heads are not copied or validated, and only the signal can time out.
   */
  isDirect?: boolean
}

export interface Reply<Head> {
  head: Head
  /** The reply's body, possibly empty. It is never silently truncated: iteration throws if the sender dies. */
  body: AsyncIterable<Uint8Array>
}

export interface Incoming<Head> {
  /** The authenticated sender. */
  from: PeerId
  /** True if the sender is a client, not a member. */
  fromClient: boolean
  head: Head
  body: AsyncIterable<Uint8Array>
  /** Aborts when the caller cancels or its connection is gone. */
  signal: AbortSignal
  /** Restarts the caller's timeout. A handler that moves bytes for the request calls it, or passes it to its own calls. */
  onProgress: () => void
}

export type Handler<Request, ReplyHead> = (
  incoming: Incoming<Request>,
) => Promise<ReplyHead | { head: ReplyHead; body: AsyncIterable<Uint8Array> }> | ReplyHead

/** Measurements of the connection to a peer. */
export interface Link {
  /** The minimum observed round-trip time. */
  rttMs?: number
  /** The throughput of recent transfers, in the slower direction. Concurrent transfers with other peers reduce it. */
  bytesPerSecond?: number
  /** How long the transfers from this end took that went into that rate. Older ones count less. */
  sampledMs?: number
  /** The member that relays the traffic, if there is no direct connection. */
  relay?: PeerId
}

export interface Transport {
  readonly self: PeerId
  /**
   * Sends a request and resolves with the reply. Rejects with the remote's coded error, UNREACHABLE, CONNECTION_LOST,
   * TIMEOUT or CANCELLED.
   */
  call<Request, ReplyHead>(
    to: PeerId,
    type: MessageType<Request, ReplyHead>,
    head: Request,
    options?: CallOptions,
  ): Promise<Reply<ReplyHead>>
  /** Sends a one-way message. It arrives at most once, and may be lost. Dials when there is no connection. */
  send<Request>(to: PeerId, type: MessageType<Request, void>, head: Request): void
  /** Sets the one handler of a type. Returning `{ head, body }` streams the body after the reply's head. */
  handle<Request, ReplyHead>(
    type: MessageType<Request, ReplyHead>,
    handler: Handler<Request, ReplyHead>,
  ): void
  /** Publishes to all who subscribe to a topic, by gossip: signed, unordered, possibly late or lost. */
  publish(topic: string, data: Uint8Array): void
  /** `from` is the signed author, not the peer that passed the message on. */
  subscribe(topic: string, listener: (from: PeerId, data: Uint8Array) => void): void
  /**
   * Calls the listener when a connection opens or closes, within milliseconds of a process's death. It is a hint:
   * membership decides by its own rules. An idle connection that is closed by agreement causes no call.
   */
  onConnection(listener: (peer: PeerId, state: 'open' | 'closed') => void): void
  /** Undefined if the peer is not connected, or the connection is unresponsive. */
  linkTo(peer: PeerId): Link | undefined
  /** True if the connection is unresponsive, or a recent dial failed. A missing link alone does not mean that. */
  isUnreachable?(peer: PeerId): boolean
  /** Adds addresses at which a peer may be dialled. */
  addAddresses(peer: PeerId, addresses: readonly string[]): void
}
