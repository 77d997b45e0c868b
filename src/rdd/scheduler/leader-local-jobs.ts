import { SCHEDULER } from '../config.ts'
import type { JobState, LeaderLocalProgress } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { SchedulerEffect } from './scheduler-types.ts'

/**
 * Lets `Scheduler` start a job without locality preferences on the leader's own executor, which saves a small job all
 * round trips to other executors. A job that progresses slowly or has a failed task is *spread*: opened to all of them.
 */
export class LeaderLocalJobs {
  readonly #state: SchedulerState

  constructor(state: SchedulerState) {
    this.#state = state
  }

  /** Makes an eligible job leader-local, unless the leader's workers are busy with long tasks. */
  begin(job: JobState, nowMs: number): SchedulerEffect[] {
    const { self, executors } = this.#state
    const executor = self === undefined ? undefined : executors.get(self)
    if (executor === undefined || job.spec.fillsCache || job.needsResources || !job.hasNoLocality) return []
    if (executors.avoidedFor(undefined).has(executor.peer)) return []
    const isStuck =
      executor.running.size >= executor.workers && nowMs - executor.progressMs >= SCHEDULER.leaderLocalCheckMs
    if (isStuck) return []
    job.leaderLocal = {
      sinceMs: nowMs,
      checkMs: nowMs + SCHEDULER.leaderLocalCheckMs,
      ended: 0,
      endedAtLastCheck: 0,
    }
    return [{ type: 'wake', afterMs: SCHEDULER.leaderLocalCheckMs }]
  }

  /** Opens the job to all executors, and recalls its queued tasks. */
  spread(job: JobState): SchedulerEffect[] {
    const { self, executors } = this.#state
    const { jobId } = job.spec
    job.leaderLocal = undefined
    const spread: SchedulerEffect = { type: 'spread', jobId }
    // Recall even if this is the only executor, or other jobs would queue behind these tasks.
    const executor = self === undefined ? undefined : executors.get(self)
    const ids = Array.from(executor?.running.values() ?? []).flatMap(each =>
      each.jobId === jobId ? [each.id] : [],
    )
    return self === undefined || ids.length === 0
      ? [spread]
      : [spread, { type: 'recall-tasks', peer: self, jobId, ids }]
  }

  /** Spreads jobs that progress too slowly, and schedules the next check. */
  checkProgress(nowMs: number): SchedulerEffect[] {
    const effects: SchedulerEffect[] = []
    let checkMs = Infinity
    for (const job of this.#state.jobs.values()) {
      const { leaderLocal } = job
      if (leaderLocal === undefined || job.finished) continue
      // Timers may be early.
      if (leaderLocal.checkMs <= nowMs) {
        if (!this.#isNearlyOver(job, leaderLocal, nowMs)) {
          effects.push(...this.spread(job))
          continue
        }
        leaderLocal.endedAtLastCheck = leaderLocal.ended
        leaderLocal.checkMs = nowMs + SCHEDULER.leaderLocalCheckMs
      }
      checkMs = Math.min(checkMs, leaderLocal.checkMs)
    }
    if (checkMs < Infinity) effects.push({ type: 'wake', afterMs: checkMs - nowMs })
    return effects
  }

  #isNearlyOver(
    job: JobState,
    { sinceMs, checkMs, ended, endedAtLastCheck }: LeaderLocalProgress,
    nowMs: number,
  ): boolean {
    const ranMs = nowMs - sinceMs
    if (ranMs >= SCHEDULER.leaderLocalMaxMs) return false
    // A check this late means that the host was starved of CPU, not that tasks are long.
    if (nowMs - checkMs > SCHEDULER.leaderLocalCheckMs / 2) return true
    if (ended === endedAtLastCheck) return false
    const left = job.pendingEstimate(this.#state.outputs) + job.running
    return (left * ranMs) / ended <= SCHEDULER.leaderLocalLeftMs
  }
}
