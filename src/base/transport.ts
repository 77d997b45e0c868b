import type { z } from 'zod'
import type { AbortOptions } from './deadline.ts'
import type { PeerId } from './ids.ts'

/**
 * What the folders need of the network, as a port: `src/node` plugs in the frame channels of libp2p, tests plug in
 * memory. Every message type is declared once with the schemas of its heads; a head that does not fit is refused with
 * BAD_MESSAGE before any handler sees it. Unknown fields are dropped, so that peers of two versions can talk.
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
  /** Class of the bodies that travel with it, in either direction. @default 'fetch' */
  readonly bodyClass?: BodyClass
  /** In place of that, for a request whose handler may wait for another one of this type: the two need different classes. */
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
  /** Bytes that follow the request; pulled only as fast as the remote takes them. */
  body?: AsyncIterable<Uint8Array>
  /** A peer that calls itself may then run the handler directly: heads are neither copied nor checked, and only the signal limits the time. */
  isDirect?: boolean
}

export interface Reply<Head> {
  head: Head
  /** The bytes that follow the reply; empty when there are none. Ends cleanly or throws: a killed sender throws. */
  body: AsyncIterable<Uint8Array>
}

export interface Incoming<Head> {
  /** The authenticated sender. */
  from: PeerId
  /** True when the sender is a client (stores nothing, is no member). */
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

/** What is known of the way to a connected peer. */
export interface Link {
  /** The least round trip of the connection. */
  rttMs?: number
  /** Seen on recent transfers with this peer, in the slower direction. Transfers with others take their share of it. */
  bytesPerSecond?: number
  /** The member through which the two talk, when they have no direct connection. */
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
   * membership decides by its own rules.
   */
  onConnection(listener: (peer: PeerId, state: 'open' | 'closed') => void): void
  /** Undefined when there is no connection with the peer, or a silent one. */
  linkTo(peer: PeerId): Link | undefined
  /** Adds addresses at which a peer may be dialled. */
  addAddresses(peer: PeerId, addresses: readonly string[]): void
}
