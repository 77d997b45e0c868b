import type { PeerId } from '../../base/index.ts'
import type { RaftEvent } from './raft-types.ts'

/** A live peer of the mesh, and where it runs: voters are spread over zones, then over hosts. */
export interface LivePeer {
  peerId: PeerId
  host: string
  /** @default none */
  zone?: string
  /** A draining peer is never promoted, and as a voter it is replaced first. @default false */
  draining?: boolean
  /** A temporary peer is never promoted, and no permanent peer gets the log through it. @default false */
  temporary?: boolean
  /** A flapping peer is never promoted. @default false */
  quarantined?: boolean
}

/** Only a peer that stays in the mesh may keep a vote, and counts for the number of voters. */
export function isStaying({ draining, temporary }: LivePeer): boolean {
  return draining !== true && temporary !== true
}

/** Whether the peer may be given a vote, or the lead. */
export function isPromotable(peer: LivePeer): boolean {
  return isStaying(peer) && peer.quarantined !== true
}

/** The event that gives `RaftMachine` these live peers. */
export function peersChanged(live: readonly LivePeer[]): RaftEvent {
  return {
    type: 'peers-changed',
    peers: live.map(({ peerId }) => peerId),
    temporary: live.flatMap(({ peerId, temporary }) => (temporary === true ? [peerId] : [])),
  }
}
