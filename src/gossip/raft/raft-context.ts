import type { PeerId } from '../../base/index.ts'
import type { RaftOptions } from '../config.ts'
import type { LogTime } from './log-time.ts'
import type { RaftLog } from './raft-log.ts'
import type { RaftOutbox } from './raft-outbox.ts'
import type { LogLife } from './raft-types.ts'

/** What the parts of one `RaftMachine` share. */
export interface RaftContext {
  readonly self: PeerId
  readonly options: RaftOptions
  readonly log: RaftLog
  readonly out: RaftOutbox
  readonly time: LogTime
  /** Undefined if the log was never lost. `RaftFollower` begins a life, and `RaftApplied` settles it. */
  life: LogLife | undefined
  /** The wall clock when this process started. */
  readonly startedWallMs: number
  /** Time of the step in progress; only the machine sets it. */
  nowMs: number
  /** `nowMs` minus the time for which this process was stalled. Timeouts on peers use it. Only the machine sets it. */
  awakeMs: number
}
