import { SCHEDULER } from '../config.ts'
import type { JobState } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { Attempt, Task } from './state/task-state.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import { slowPeerFilter } from './slow-peers.ts'
import { TaskBatches } from './task-batches.ts'

/** Speculative execution: launches a second attempt of each straggler on an idle worker of another executor. */
export function speculate(state: SchedulerState, nowMs: number): SchedulerEffect[] {
  const { executors, jobs, outputs } = state
  const batches = new TaskBatches(state)
  const isSlow = (peer: string): boolean => executors.get(peer)?.isSlow === true
  const load = { slowdown: executors.slowdown, hasQueuedTasks: executors.queued > 0, isSlow }
  for (const job of jobs.values()) {
    if (job.finished) continue
    for (const slow of job.stragglers(outputs, nowMs, load)) {
      const [running] = slow.task.attempts.values()
      const isFast = slowPeerFilter(state, { job, stage: slow.stage, nowMs })
      const mayRun = (other: string): boolean => other !== running!.peer && isFast(other)
      const peer =
        executors.leastLoaded(slow.task, 1, other => mayRun(other) && !isSlow(other)) ??
        executors.leastLoaded(slow.task, 1, mayRun)
      if (peer !== undefined) batches.begin(job, slow, peer, nowMs)
    }
  }
  return batches.effects
}

/**
 * Learns from a successful attempt which executors are slow. A long task may just be large, so only a race shows that an
 * executor is slow: the same task began later elsewhere, and ended earlier.
 */
export function judgeSpeed(
  { executors }: SchedulerState,
  { job, task, attempt, nowMs }: { job: JobState; task: Task; attempt: Attempt; nowMs: number },
): void {
  const [rival] = task.attempts.values()
  const loser = rival !== undefined && rival.startedMs < attempt.startedMs && executors.get(rival.peer)
  if (loser) loser.isSlow = true
  const winner = executors.get(attempt.peer)
  if (winner?.isSlow !== true) return
  const durationMs = nowMs - attempt.startedMs
  // Even a slow machine ends a short task in time.
  const isInTime = durationMs >= SCHEDULER.speculationMinMs && durationMs <= job.lateMs(task.stage)
  if (rival !== undefined || isInTime) winner.isSlow = false
}
