import type { PeerId } from '../../base/index.ts'
import type { FileServicePorts } from '../file-ports.ts'
import type { ReplicationHealth } from '../messages/block-messages.ts'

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
