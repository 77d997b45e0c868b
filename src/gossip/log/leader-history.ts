import type { PeerId } from '../../base/index.ts'
import type { RaftRole } from '../raft/raft-types.ts'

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

  note(change: LeaderChange): void {
    const last = this.#changes.at(-1)
    if (last?.term === change.term && last.leader === change.leader && last.role === change.role) return
    this.#changes = [...this.#changes, change].slice(-CHANGES_MAX)
  }

  /** Oldest first. */
  changes(): LeaderChange[] {
    return [...this.#changes]
  }
}
