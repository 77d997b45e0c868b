import type { SchedulerState } from './state/scheduler-state.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import { slowPeerFilter } from './slow-peers.ts'
import { TaskBatches } from './task-batches.ts'

/** Speculative execution: launches a second attempt of each straggler on an idle worker of another executor. */
export function speculate(state: SchedulerState, nowMs: number): SchedulerEffect[] {
  const { executors, jobs, outputs } = state
  const batches = new TaskBatches(state)
  const load = { slowdown: executors.slowdown, hasQueuedTasks: executors.queued > 0 }
  for (const job of jobs.values()) {
    if (job.finished) continue
    for (const slow of job.stragglers(outputs, nowMs, load)) {
      const [running] = slow.task.attempts.values()
      const isFast = slowPeerFilter(state, { job, stage: slow.stage, nowMs })
      const peer = executors.leastLoaded(slow.task, 1, other => other !== running!.peer && isFast(other))
      if (peer !== undefined) batches.begin(job, slow, peer, nowMs)
    }
  }
  return batches.effects
}
