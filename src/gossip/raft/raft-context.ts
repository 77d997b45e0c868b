import type { PeerId } from '../../base/index.ts'
import type { RaftOptions } from '../config.ts'
import type { LogTime } from './log-time.ts'
import type { RaftLog } from './raft-log.ts'
import type { RaftOutbox } from './raft-outbox.ts'
import type { LogLife } from './raft-types.ts'

/** The safety rules that the parts obey. `RaftMachine` defines and explains them. */
export interface RaftRules {
  mayPromise(): boolean
  mayCount(life: LogLife | undefined): boolean
  mayKeepLife(): boolean
  mayCommitUnseen(index: number): boolean
  mayVoteFor(candidate: PeerId, lastIndex: number, lastTerm: number): boolean
  mayDisturbLeader(): boolean
  mayCampaign(): boolean
  mayCommit(index: number): boolean
  hasCommittedInTerm(): boolean
  mayChangeConfig(): boolean
  mayAnswerRead(acks: ReadonlySet<PeerId>): boolean
  ownMatch(): number
}

/** What the parts of one `RaftMachine` share. */
export interface RaftContext {
  readonly self: PeerId
  readonly options: RaftOptions
  readonly rules: RaftRules
  readonly log: RaftLog
  readonly out: RaftOutbox
  readonly time: LogTime
  /** Undefined if the log was never lost. `RaftFollower` begins a life, and `RaftApplied` settles it. */
  life: LogLife | undefined
  /** The wall clock when this process started. */
  readonly startedWallMs: number
  /** Time of the step in progress; only the machine sets it. */
  nowMs: number
  /** The clock of timeouts on peers: it stops in stalls, and runs slower by `slowdown`. Only the machine sets it. */
  awakeMs: number
  /** 1, or more while this process lacks processor time. */
  slowdown: number
  /** The live peers, both voters and learners. */
  peers: ReadonlySet<PeerId>
  /** Those of `peers` that may vanish at any time. */
  temporaryPeers: ReadonlySet<PeerId>
  /** Whether learners get the log through the tree. */
  hasTree: boolean
}

/** The time on the `nowMs` clock at which `awakeMs` will reach a deadline, at its present rate. */
export function realTimeOf({ nowMs, awakeMs, slowdown }: RaftContext, deadlineMs: number): number {
  return nowMs + (deadlineMs - awakeMs) * slowdown
}
