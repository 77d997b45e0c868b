import type { PeerId, Transport } from '../../base/index.ts'
import { leaderWhy, type ElectionView } from '../messages/log-messages.ts'
import { MESH_LOG } from '../config.ts'
import type { MeshLog } from './mesh-log.ts'

export interface ElectionViewParts {
  transport: Transport
  meshLog: MeshLog
  name: string
}

/** Serves this peer's election state, and that of the leader, which alone knows its votes and followers. */
export function serveElectionView(parts: ElectionViewParts): void {
  const { transport, meshLog } = parts
  transport.handle(leaderWhy, async ({ from, signal }) => {
    const here = electionView(parts)
    const leader = meshLog.log.leader()?.peerId
    const isOwn = leader === undefined || leader === transport.self
    // A request from another member was already forwarded once, and is not forwarded again.
    const isForwarded = from !== transport.self && isMember(meshLog, from)
    if (isOwn || isForwarded) return { here }
    const asked = await transport
      .call(leader, leaderWhy, {}, { signal, timeoutMs: MESH_LOG.whyTimeoutMs })
      .catch(() => undefined)
    return asked === undefined ? { here } : { here, leader: asked.head.here }
  })
}

function isMember(meshLog: MeshLog, peer: PeerId): boolean {
  return meshLog.state.members.member(peer) !== undefined
}

function electionView({ transport, meshLog, name }: ElectionViewParts): ElectionView {
  const { role, term, leader, ready, voters, votersCommitted, progress: fed, ...log } = meshLog.log.status()
  const { votedFor, heardLeaderMs, candidacy, nowMs, changes } = meshLog.log.electionHistory()
  return {
    peerId: transport.self,
    name,
    role,
    term,
    ...(leader === undefined ? {} : { leader }),
    ready,
    ...(votedFor === undefined ? {} : { votedFor }),
    ...(heardLeaderMs === undefined ? {} : { heardLeaderAgoMs: Math.round(nowMs - heardLeaderMs) }),
    voters,
    votersCommitted,
    commitIndex: log.commitIndex,
    appliedIndex: log.appliedIndex,
    lastIndex: log.lastIndex,
    snapshotIndex: log.snapshotIndex,
    ...(candidacy === undefined
      ? {}
      : {
          candidacy: {
            term: candidacy.term,
            agoMs: Math.round(nowMs - candidacy.atMs),
            granted: candidacy.granted,
            refused: candidacy.refused,
          },
        }),
    followers: fed.map(({ peer, voter, match, state, silentMs, forgot }) => ({
      peerId: peer,
      voter,
      match,
      state,
      silentMs: Math.round(silentMs),
      forgot,
    })),
    changes: changes.map(({ leader: led, ...change }) =>
      led === undefined ? change : { ...change, leader: led },
    ),
  }
}
