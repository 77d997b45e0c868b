import type { Stage } from '../../plan/task.ts'
import type { ExecutorCapacity } from './executor-capacity.ts'
import type { JobState } from './job-state.ts'
import type { LinkRates } from './link-rates.ts'
import type { MapOutputTracker } from './map-output-tracker.ts'
import type { ReaderLimit } from './reader-limit.ts'
import type { SchedulerEffect } from '../scheduler-types.ts'
import type { SessionLeases } from './session-leases.ts'
import type { Attempt } from './task-state.ts'

/** The mutable state that the scheduler's components share. */
export interface SchedulerState {
  readonly term: number
  /** The leader's own executor, which is reached without the network. */
  readonly self: string | undefined
  /** Jobs that are not closed. */
  readonly jobs: Map<string, JobState>
  readonly executors: ExecutorCapacity
  readonly outputs: MapOutputTracker
  readonly rates: LinkRates
  /** The due stages whose tasks go to few executors. */
  readonly readers: Map<JobState, Map<Stage, ReaderLimit>>
  readonly sessions: SessionLeases
  /** Adds to the effects of this step. */
  readonly emit: (effect: SchedulerEffect) => void
  /** Releases the attempts' capacity and emits `cancel-tasks`. */
  readonly cancelAttempts: (job: JobState, attempts: readonly Attempt[]) => void
}
