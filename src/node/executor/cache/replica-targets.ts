import { createHash } from 'node:crypto'
import type { PeerId } from '../../../base/index.ts'

export interface ReplicaTarget {
  peerId: PeerId
  host: string
}

/** Ranks peers for a cached partition's replicas: other hosts first, then by rendezvous hash to spread the load. */
export function replicaTargets(self: PeerId, livePeers: readonly ReplicaTarget[], key: string): PeerId[] {
  const host = livePeers.find(({ peerId }) => peerId === self)?.host
  const rank = (peer: ReplicaTarget): string => {
    const order = createHash('sha256').update(`${key} ${peer.peerId}`).digest('hex')
    return `${peer.host === host ? 1 : 0} ${order}`
  }
  return livePeers
    .filter(({ peerId }) => peerId !== self)
    .map(peer => ({ peerId: peer.peerId, rank: rank(peer) }))
    .sort((a, b) => (a.rank < b.rank ? -1 : 1))
    .map(({ peerId }) => peerId)
}
