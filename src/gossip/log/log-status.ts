import type { PeerId } from '../../base/index.ts'
import type { SpaceState } from '../disk/disk-space.ts'
import type { LogDamage } from '../disk/log-damage.ts'
import type { ElectionReport, PeerProgress, RaftRole } from '../raft/raft-types.ts'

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
  /** Voters wanted for the live permanent peers; fewer means that the mesh is still growing its quorum. */
  votersTarget: number
  commitIndex: number
  appliedIndex: number
  lastIndex: number
  snapshotIndex: number
  /** Replication progress of the peers that get the log directly; empty except on the leader. */
  progress: PeerProgress[]
  /** Free-space state of the log's disk. */
  space: SpaceState
  /** This peer lost its log. It neither votes nor counts towards a quorum until a config entry settles that. */
  forgot: boolean
  /** Logs of this peer that were found damaged and set aside, oldest first. */
  damages: readonly LogDamage[]
}

/** One peer's account of how the current leader was elected. */
export interface ElectionHistory extends ElectionReport {
  /** The current time on the monotonic clock that the report's times refer to. */
  nowMs: number
  changes: LeaderChange[]
}

/** One change of the leader, or of this peer's role, as this peer saw it. */
export interface LeaderChange {
  /** Milliseconds since the epoch, by this peer's clock. */
  atMs: number
  term: number
  leader?: PeerId | undefined
  /** Role of this peer after the change. */
  role: RaftRole
  reason: string
}

/** Changes remembered; the oldest go first. */
const CHANGES_MAX = 32

/** Recent changes of leader and role, for `shoal leader --why`. Changes of readiness are not recorded. */
export class LeaderHistory {
  #changes: LeaderChange[] = []

  record(change: LeaderChange): void {
    const last = this.#changes.at(-1)
    if (last?.term === change.term && last.leader === change.leader && last.role === change.role) return
    this.#changes = [...this.#changes, change].slice(-CHANGES_MAX)
  }

  /** Oldest first. */
  changes(): LeaderChange[] {
    return [...this.#changes]
  }
}
