import { SCHEDULER } from '../config.ts'
import type { Stage } from '../plan/task.ts'
import type { JobState } from './state/job-state.ts'
import type { ScatteredInput } from './state/reader-limit.ts'
import type { SchedulerState } from './state/scheduler-state.ts'

/**
 * A stage's input is *scattered* if each task fetches a little shuffle data from many peers. Requests are then the main
 * cost, and tasks queued at one executor share theirs. Undefined if it is not scattered.
 */
export function scatteredInput(
  { outputs }: SchedulerState,
  { spec }: JobState,
  stage: Stage,
): ScatteredInput | undefined {
  let holders = 0
  let bytes = 0
  for (const node of stage.reads) {
    const { key, maps } = spec.shuffles[node]!
    holders = Math.max(holders, outputs.holderCount(key))
    bytes += (outputs.meanBytes(key) ?? 0) * maps
  }
  const isSmall = bytes <= stage.partitions.length * holders * SCHEDULER.scatteredBytesMax
  return isSmall && holders >= SCHEDULER.scatteredHoldersMin ? { holders, bytes } : undefined
}

/** How long a task with scattered input stays where it is, since another executor would ask every holder again. */
export function refetchMs(state: SchedulerState, job: JobState, stage: Stage): number {
  const costMs = (scatteredInput(state, job, stage)?.holders ?? 0) * SCHEDULER.refetchHolderMs
  return Math.min(costMs, SCHEDULER.refetchMaxMs) * state.executors.slowdown
}
