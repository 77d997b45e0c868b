import type { AbortOptions, MessageType, PeerId, Reply, Transport } from '../../base/index.ts'
import type { Requester } from '../../rdd/index.ts'

/**
 * How a requester, the program that calls actions, reaches the mesh. A client goes through the peer that it is attached
 * to, and a program that embeds a peer goes through that one. `Mesh` and its parts work over both.
 * It is a plain object, because wrappers spread it.
 */
export interface MeshAccess {
  /** Set in a submitted program: the prefix of its ids (run-identity.ts). */
  writer?: string | undefined
  /** The highest mesh version seen so far, if several clients share it. It only rises. */
  knownVersion?: { number: number }
  /** The address for results: this requester, and the peer that relays for it. */
  requester(): Requester
  callLeader<Request, Head>(
    type: MessageType<Request, Head>,
    head: Request,
    options?: AbortOptions & { body?: Uint8Array },
  ): Promise<Head>
  callPeer<Request, Head>(
    peer: PeerId,
    type: MessageType<Request, Head>,
    head: Request,
    options?: AbortOptions,
  ): Promise<Reply<Head>>
  /** Calls the attached peer, which is this process itself when it embeds a peer. */
  callAttached<Request, Head>(
    type: MessageType<Request, Head>,
    head: Request,
    options?: AbortOptions & { body?: AsyncIterable<Uint8Array>; timeoutMs?: number },
  ): Promise<Reply<Head>>
  handle: Transport['handle']
  /** Called when the leader changes. Open jobs must then be resubmitted. */
  onLeaderChange(listener: () => void): void
  /** Called when this client attaches to another peer. The leader needs the new route for results. */
  onReattached(listener: () => void): void
}

/** Sends a message to a requester, through the peer that it is attached to. */
export type Deliver = <Request, Reply>(
  to: Requester,
  type: MessageType<Request, Reply>,
  head: Request,
) => Promise<Reply>
