import { z } from 'zod'
import { message } from '../../base/index.ts'

/** Messages between a client and the rest of the mesh, which the client's peer relays (relay.ts). */

export const relayToLeader = message({
  name: 'node.relay.leader',
  from: 'everyone',
  bodyClass: 'ingress',
  request: z.object({ type: z.string(), head: z.unknown() }),
  reply: z.object({ head: z.unknown() }),
})

export const relayToPeer = message({
  name: 'node.relay.peer',
  from: 'everyone',
  bodyClass: 'result',
  request: z.object({ peer: z.string(), type: z.string(), head: z.unknown() }),
  reply: z.object({ head: z.unknown() }),
})

export const relayToClient = message({
  name: 'node.relay.client',
  from: 'peers',
  request: z.object({ client: z.string(), type: z.string(), head: z.unknown() }),
  reply: z.object({ head: z.unknown() }),
})

/** The most peers that a stopping peer suggests to a client. */
export const ALTERNATIVES_MAX = 8

/** Tells a client to send its further requests to another peer, like GOAWAY in HTTP/2. */
export const peerStopping = message({
  name: 'node.peer.stopping',
  from: 'peers',
  request: z.object({
    /** The addresses of some live peers. */
    alternatives: z.array(z.array(z.string().max(1_024)).max(64)).max(ALTERNATIVES_MAX),
  }),
  reply: z.object({}),
})
