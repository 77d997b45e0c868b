import type { LeaderView } from '../../gossip/index.ts'
import { leaderChanged } from '../messages/log-messages.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import type { PeerCore } from './peer-core.ts'

export interface PeerAccess extends MeshAccess {
  /** Tells this peer's own `Mesh` and the attached clients of a new leader, once per term. */
  announceLeader(view: LeaderView): void
}

/** How a peer's own `Mesh` reaches the mesh: the peer is its own relay. */
export function peerAccess({ base: { transport }, meshLog, log }: PeerCore): PeerAccess {
  const { self } = transport
  const leaderListeners = new Set<() => void>()
  let announcedTerm = 0
  return {
    requester: () => ({ client: self, relay: self, epoch: 0 }),
    callLeader: (type, head, options = {}) => meshLog.leader.call(type, head, options),
    callPeer: (peer, type, head, options) => transport.call(peer, type, head, options),
    callAttached: (type, head, options) => transport.call(self, type, head, options),
    handle: (type, handler) => transport.handle(type, handler),
    onLeaderChange: listener => {
      leaderListeners.add(listener)
    },
    // A peer never loses the connection to itself.
    onReattached: () => {},
    announceLeader: ({ leader, term }) => {
      if (leader === undefined || term <= announcedTerm) return
      announcedTerm = term
      log.info({ leader, term }, 'a leader serves')
      for (const listener of leaderListeners) listener()
      for (const { peer, role } of transport.connections()) {
        if (role === 'client') transport.send(peer, leaderChanged, { term })
      }
    },
  }
}
