import type { PeerId } from '../../base/index.ts'
import type { FedPeer } from './raft-types.ts'
import type { LivePeer } from './voters.machine.ts'

/** The target of a leadership transfer: the most recently heard voter that is caught up, staying and has disk space. */
export function heirOf(
  fed: readonly FedPeer[],
  live: readonly LivePeer[],
  lastIndex: number,
): PeerId | undefined {
  const staying = new Set(
    live.flatMap(peer => (peer.draining === true || peer.quarantined === true ? [] : [peer.peerId])),
  )
  return fed
    .filter(peer => peer.voter && peer.match === lastIndex && !peer.forgot && !peer.unfit)
    .filter(peer => staying.has(peer.peer))
    .sort((a, b) => a.silentMs - b.silentMs)[0]?.peer
}
