import { exponentialBackoff } from '../../base/time/backoff.ts'
import { SCHEDULER } from '../config.ts'
import { isFree, type ExecutorState } from './state/executor-capacity.ts'
import type { JobState } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import { waitsForSiblingStep } from './sibling-steps.ts'
import { slowPeerFilter } from './slow-peers.ts'
import { type TaskId, attemptKey } from '../plan/task.ts'
import { loadOf } from './state/load-order.ts'
import { refetchMs } from './scattered-input.ts'

/**
 * Work stealing, which `Scheduler` runs after task assignment. It recalls tasks queued at an executor when a worker
 * elsewhere is idle, or when a job without running tasks would wait behind them. The leader does not know which tasks
 * have started, so it recalls all of them, and the executor returns only the unstarted ones.
 */
export class WorkStealer {
  readonly #state: SchedulerState
  /** Since when there has been demand while tasks are queued at executors. */
  #sinceMs: number | undefined

  constructor(state: SchedulerState) {
    this.#state = state
  }

  recall(nowMs: number): SchedulerEffect[] {
    const { executors } = this.#state
    const hasBacklog = this.#backlogged().next().done !== true
    const starvedJobs = hasBacklog ? this.#starvedJobs() : []
    if (!hasBacklog || (starvedJobs.length === 0 && !executors.hasCapacity(1))) {
      this.#sinceMs = undefined
      return []
    }
    // Wait first, since short tasks finish sooner than they can be moved.
    this.#sinceMs ??= nowMs
    const movingMs = SCHEDULER.recallRoundTrips * executors.roundTripMs
    const waitMs = this.#sinceMs + SCHEDULER.idleMs * executors.slowdown + movingMs - nowMs
    if (waitMs > 0) return [{ type: 'wake', afterMs: waitMs }]
    this.#sinceMs = nowMs
    const effects: SchedulerEffect[] = []
    let retryMs = Infinity
    let left = executors.byLoad.reduce((sum, each) => sum + Math.max(0, -backlogOf(each)), starvedJobs.length)
    const backlogged = [...this.#backlogged()].sort(
      (a, b) => backlogOf(b) - backlogOf(a) || a.number - b.number,
    )
    for (const executor of backlogged) {
      const { peer } = executor
      if (left <= 0) break
      if (executor.nextRecallMs <= nowMs) {
        const idsOf = this.#movable(executor, starvedJobs, nowMs)
        // Back off: tasks that it does not return have started, or are blocked on their requester.
        executor.nextRecallMs =
          nowMs + exponentialBackoff(SCHEDULER.idleMs, executor.emptyRecalls++, SCHEDULER.recallBackoffMaxMs)
        if (idsOf.size > 0) left -= backlogOf(executor)
        for (const [jobId, ids] of idsOf) effects.push({ type: 'recall-tasks', peer, jobId, ids })
      }
      retryMs = Math.min(retryMs, executor.nextRecallMs)
    }
    return [...effects, { type: 'wake', afterMs: retryMs - nowMs }]
  }

  /** Recalls the tasks that an executor would no longer get, even if all other workers are busy. */
  recallFromAvoided(): SchedulerEffect[] {
    const { executors, jobs } = this.#state
    const effects: SchedulerEffect[] = []
    for (const peer of executors.avoided) {
      const unwanted = Array.from(executors.get(peer)?.running.values() ?? []).filter(({ jobId, id }) => {
        const task = jobs.get(jobId)?.task(id)
        return task !== undefined && executors.excludedFor(task).has(peer)
      })
      for (const [jobId, attempts] of Map.groupBy(unwanted, each => each.jobId))
        effects.push({ type: 'recall-tasks', peer, jobId, ids: attempts.map(({ id }) => id) })
    }
    return effects
  }

  /** Executors with queued tasks. Tasks of leader-local jobs are left to `LeaderLocalJobs`. */
  *#backlogged(): Generator<ExecutorState> {
    const { executors, jobs, self } = this.#state
    const { byLoad } = executors
    for (let at = byLoad.length - 1; at >= 0 && loadOf(byLoad[at]!) > 1; at--) {
      const executor = byLoad[at]!
      let leaderLocal = 0
      if (executor.peer === self)
        for (const job of jobs.values()) if (job.leaderLocal !== undefined) leaderLocal += job.running
      if (backlogOf(executor) > leaderLocal) yield executor
    }
  }

  /** Jobs with pending tasks and no attempt. */
  #starvedJobs(): JobState[] {
    const { executors, jobs, outputs } = this.#state
    const starvedJobs: JobState[] = []
    for (const job of jobs.values()) {
      if (job.finished || job.running > 0) continue
      // A worker is of no use to tasks that wait for resources.
      if (job.pendingEstimate(outputs, ({ resources }) => executors.hasFree(resources)) > 0)
        starvedJobs.push(job)
    }
    return starvedJobs
  }

  /** The executor's attempts that could run elsewhere, by job. */
  #movable(executor: ExecutorState, starvedJobs: readonly JobState[], nowMs: number): Map<string, TaskId[]> {
    const { executors, jobs, outputs } = this.#state
    const isWantedHere = starvedJobs.some(
      job => job.pendingEstimate(outputs, ({ resources }) => isFree(executor, resources)) > 0,
    )
    const hasIdleTemporary =
      executors.find(1, ({ peer, isTemporary }) => isTemporary && !executors.avoided.has(peer)) !== undefined
    const idsOf = new Map<string, TaskId[]>()
    for (const { jobId, id } of executor.running.values()) {
      const job = jobs.get(jobId)
      const task = job?.task(id)
      if (job === undefined || task === undefined || job.leaderLocal !== undefined) continue
      const waits =
        job.waitsAt(executor.peer, task, nowMs) ||
        (job.cachedAt(task).includes(executor.peer) && waitsForSiblingStep(this.#state, job, task))
      if (waits && !(hasIdleTemporary && job.mayLeavePlan(task, nowMs))) continue
      if (!isWantedHere) {
        const stage = job.spec.stages[id.stage]!
        const { startedMs } = task.attempts.get(attemptKey(id))!
        if (nowMs - startedMs < refetchMs(this.#state, job, stage)) continue
        const limit = this.#state.readers.get(job)?.get(stage)
        if (limit?.peers.has(executor.peer) === true && !limit.isBehind(executor)) continue
        const isFast = slowPeerFilter(this.#state, { job, stage, nowMs })
        const idle = limit
          ? executors.leastLoadedOf([...limit.peers], task, 1)
          : executors.leastLoaded(task, 1, isFast)
        if (idle === undefined) continue
      }
      const ids = idsOf.get(jobId)
      if (ids === undefined) idsOf.set(jobId, [id])
      else ids.push(id)
    }
    return idsOf
  }
}

/** The number of queued tasks, assuming that every worker is busy. */
function backlogOf({ workers, running }: ExecutorState): number {
  return running.size - workers
}
