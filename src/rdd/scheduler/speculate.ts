import type { SchedulerState } from './state/scheduler-state.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import { withoutSlowPeers } from './slow-peers.ts'
import { TaskBatches } from './task-batches.ts'

/** Speculative execution: launches a second attempt of each straggler on an idle worker of another executor. */
export function speculate(state: SchedulerState, nowMs: number): SchedulerEffect[] {
  const { executors, jobs, outputs } = state
  const batches = new TaskBatches(state)
  for (const job of jobs.values()) {
    if (job.finished) continue
    for (const slow of job.stragglers(outputs, nowMs)) {
      const [running] = slow.task.attempts.values()
      const others = executors.peers.filter(peer => peer !== running!.peer)
      const suited = withoutSlowPeers(state, others, { job, stage: slow.stage, nowMs })
      const peer = executors.leastLoaded(
        suited,
        slow.task,
        ({ workers, running: busy }) => workers - busy.size,
      )
      if (peer !== undefined) batches.begin(job, slow, peer, nowMs)
    }
  }
  return batches.effects
}
