import { SCHEDULER } from '../config.ts'
import { scatteredInput } from './scattered-input.ts'
import type { JobState } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'

/** How many tasks each worker may be assigned, including the running one. */
export interface QueueDepths {
  depth: number
  /** For tasks whose input the executor caches. At least `depth`. */
  cachedDepth: number
  /** For recalled tasks at their preferred executor. At most `depth`. */
  recalledDepth: number
}

/**
 * A depth of one balances long tasks. Short tasks queue at the executor, so that no worker waits for the leader: about
 * a quarter of its share of the pending tasks, at most `queueDepthMax`. If recent tasks of these sessions were tiny, a
 * worker gets as much of its share as it can finish in `queueMs`.
 * @param waiting The pending tasks of the jobs.
 */
export function queueDepths(state: SchedulerState, jobs: readonly JobState[], waiting: number): QueueDepths {
  const { executors, sessions, outputs } = state
  const { workers } = executors
  const { queueDepthMax, unknownDepthMax } = SCHEDULER
  const taskMs = jobs.reduce((longest, { spec }) => Math.max(longest, sessions.taskMs(spec.session)), 0)
  const share = Math.min(Math.ceil(waiting / (workers * 4)), depthMaxFor(taskMs))
  const quick = Math.min(Math.ceil(waiting / workers), doneIn(SCHEDULER.queueMs, taskMs))
  const recalledDepth = Math.max(1, share, quick)
  let wanted = 0
  // With high latency, a worker needs extra tasks to cover the round trips to the leader.
  if (executors.hasHighLatencyFor(taskMs))
    wanted = recalledDepth + Math.ceil((SCHEDULER.queueRoundTrips * executors.roundTripMs) / taskMs)
  // Tasks with scattered input go in batches, so queues are refilled only when one runs low.
  const isScattered = (job: JobState): boolean =>
    job.pendingEstimate(outputs, stage => scatteredInput(state, job, stage) !== undefined) > 0
  if (executors.hasCapacity(recalledDepth) && jobs.some(isScattered))
    wanted = Math.max(wanted, unknownDepthMax)
  const evenShare = Math.ceil((waiting + executors.running) / workers)
  const depth = Math.max(recalledDepth, Math.min(wanted, evenShare, queueDepthMax))
  // Tasks wait for the executor that caches their input anyway, so they may queue there.
  const cached = jobs.some(({ readsCache }) => readsCache) ? doneIn(SCHEDULER.cachedQueueMs, taskMs) : 0
  return { depth, cachedDepth: Math.max(depth, cached), recalledDepth }
}

/** The deepest queue for tasks of this estimated duration. */
export function depthMaxFor(taskMs: number): number {
  return Math.max(SCHEDULER.unknownDepthMax, doneIn(SCHEDULER.manyQueueMs, taskMs))
}

/** How many tasks a worker finishes in `ms`, up to `queueDepthMax`. */
function doneIn(ms: number, taskMs: number): number {
  return Math.min(SCHEDULER.queueDepthMax, Math.floor(ms / taskMs))
}
