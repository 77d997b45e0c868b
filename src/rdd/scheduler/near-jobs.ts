import { SCHEDULER } from '../config.ts'
import type { JobState, Near } from './state/job-state.ts'
import type { SchedulerBooks } from './state/scheduler-books.ts'
import type { SchedulerEffect } from './scheduler-types.ts'

/**
 * Runs a new job on the leader's own executor, which saves small jobs all round trips. A job that proves large is
 * spread.
 */
export class NearJobs {
  readonly #books: SchedulerBooks

  constructor(books: SchedulerBooks) {
    this.#books = books
  }

  /** Makes an eligible job leader-local, unless the leader's workers are busy with long tasks. */
  begin(job: JobState, nowMs: number): SchedulerEffect[] {
    const { self, executors } = this.#books
    const here = self === undefined ? undefined : executors.get(self)
    if (here === undefined || job.spec.fillsCache || job.needsResources || !job.hasNoPlace) return []
    const isStuck = here.running.size >= here.workers && nowMs - here.movedMs >= SCHEDULER.nearMs
    if (isStuck) return []
    job.near = { sinceMs: nowMs, lookMs: nowMs + SCHEDULER.nearMs, ended: 0, seen: 0 }
    return [{ type: 'wake', afterMs: SCHEDULER.nearMs }]
  }

  /** Opens the job to all executors, and recalls its queued tasks. */
  spread(job: JobState): SchedulerEffect[] {
    const { self, executors } = this.#books
    const { jobId } = job.spec
    job.near = undefined
    const spread: SchedulerEffect = { type: 'spread', jobId }
    // Recall even if this is the only executor, or other jobs would queue behind these tasks.
    const here = self === undefined ? undefined : executors.get(self)
    const ids = Array.from(here?.running.values() ?? []).flatMap(each =>
      each.jobId === jobId ? [each.id] : [],
    )
    return self === undefined || ids.length === 0
      ? [spread]
      : [spread, { type: 'recall-tasks', peer: self, jobId, ids }]
  }

  /** Spreads jobs that progress too slowly, and schedules the next check. */
  look(nowMs: number): SchedulerEffect[] {
    const effects: SchedulerEffect[] = []
    let lookMs = Infinity
    for (const job of this.#books.jobs.values()) {
      const { near } = job
      if (near === undefined || job.finished) continue
      // Timers may be early.
      if (near.lookMs <= nowMs) {
        if (!this.#isNearlyOver(job, near, nowMs)) {
          effects.push(...this.spread(job))
          continue
        }
        near.seen = near.ended
        near.lookMs = nowMs + SCHEDULER.nearMs
      }
      lookMs = Math.min(lookMs, near.lookMs)
    }
    if (lookMs < Infinity) effects.push({ type: 'wake', afterMs: lookMs - nowMs })
    return effects
  }

  #isNearlyOver(job: JobState, { sinceMs, lookMs, ended, seen }: Near, nowMs: number): boolean {
    const ranMs = nowMs - sinceMs
    if (ranMs >= SCHEDULER.nearMaxMs) return false
    // A check this late means that the host was starved of CPU, not that tasks are long.
    if (nowMs - lookMs > SCHEDULER.nearMs / 2) return true
    if (ended === seen) return false
    const left = job.waitingAbout(this.#books.outputs) + job.running
    return (left * ranMs) / ended <= SCHEDULER.nearLeftMs
  }
}
