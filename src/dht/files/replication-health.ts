import type { PeerId } from '../../base/index.ts'
import type { FileServicePorts } from '../file-ports.ts'
import type { UnderReplicatedBlock } from '../namespace-types.ts'

export interface ReplicationHealth {
  /** Visible blocks with fewer live replicas than `min(replication, live peers)`. */
  underReplicated: number
  /** The subset with no live replica, whose files cannot be read in full. */
  missing: number
  /** Other blocks that are on every live peer, but still below their replication factor. */
  short: number
  /** Slots that change owners. */
  movingSlots: number
  /** The most under-replicated blocks, missing ones first. */
  worst: UnderReplicatedBlock[]
}

/** Computes replication health from the local replicated state and peer liveness. */
export function replicationHealth(
  ports: Pick<FileServicePorts, 'namespace' | 'slots' | 'peers' | 'isAlive'>,
  worstMax = 100,
): ReplicationHealth {
  const living = ports.peers().filter(peer => ports.isAlive(peer.peerId))
  const live: ReadonlySet<PeerId> = new Set(living.map(peer => peer.peerId))
  const namespace = ports.namespace()
  const { underReplicated, missing, short } = namespace.replicaCounts(live)
  return {
    underReplicated,
    missing,
    short,
    movingSlots: ports.slots().moving().length,
    worst: namespace.underReplicated(live, worstMax),
  }
}
