import type { PeerId } from '../../base/index.ts'
import type { SpaceState } from '../disk/disk-space.ts'
import type { LeaderChange } from './leader-history.ts'
import type { LogDamage } from '../disk/log-damage.ts'
import type { ElectionReport, FedPeer, RaftRole } from '../raft/raft-types.ts'

export interface LeaderView {
  /** Undefined while no leader is known. */
  leader?: PeerId | undefined
  term: number
  role: RaftRole
  /** This peer leads and has applied all earlier terms. Only then may it schedule, place and propose. */
  ready: boolean
}

export interface LogStatus extends LeaderView {
  voters: PeerId[]
  /** False while that voter set is not committed yet. */
  votersCommitted: boolean
  /** Voters wanted for the live peers; fewer means that the mesh is still growing its quorum. */
  votersTarget: number
  commitIndex: number
  appliedIndex: number
  lastIndex: number
  snapshotIndex: number
  /** Replication progress of each peer; empty except on the leader. */
  fed: FedPeer[]
  /** Free-space state of the log's disk. */
  space: SpaceState
  /** This peer lost its log. It neither votes nor counts towards a quorum until a config entry settles that. */
  forgot: boolean
  /** Logs of this peer that were found damaged and set aside, oldest first. */
  damages: readonly LogDamage[]
}

/** One peer's account of how the current leader was elected. */
export interface ElectionStory extends ElectionReport {
  /** The current time on the monotonic clock that the report's times refer to. */
  nowMs: number
  changes: LeaderChange[]
}
