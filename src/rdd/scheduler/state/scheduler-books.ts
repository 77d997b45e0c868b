import type { ExecutorRooms } from './executor-rooms.ts'
import type { JobState } from './job-state.ts'
import type { LinkRates } from './link-rates.ts'
import type { OutputRegistry } from './output-registry.ts'
import type { SchedulerEffect } from '../scheduler-types.ts'
import type { SessionLeases } from './session-leases.ts'
import type { Attempt } from './task-state.ts'

/** What the parts of the scheduler read and write together. */
export interface SchedulerBooks {
  readonly term: number
  /** The leader's own executor, which hears of tasks without the network. */
  readonly self: string | undefined
  /** Jobs that are not closed. */
  readonly jobs: Map<string, JobState>
  readonly executors: ExecutorRooms
  readonly outputs: OutputRegistry
  readonly rates: LinkRates
  readonly sessions: SessionLeases
  /** Adds to the effects of this step. */
  readonly want: (effect: SchedulerEffect) => void
  /** Has the executors stop attempts that are over for the scheduler. */
  readonly cancelAttempts: (job: JobState, attempts: readonly Attempt[]) => void
}
