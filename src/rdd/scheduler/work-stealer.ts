import { SCHEDULER } from '../config.ts'
import { isFree, type ExecutorState } from './state/executor-capacity.ts'
import type { JobState } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import { withoutSlowPeers } from './slow-peers.ts'
import type { TaskId } from '../plan/task.ts'

/** Reasons to steal work: idle workers, and jobs without a running task. */
interface Demand {
  idlePeers: readonly string[]
  idleWorkers: number
  starvedJobs: readonly JobState[]
}

/**
 * Work stealing. Recalls tasks queued at an executor when a worker elsewhere is idle, or when a job without running
 * tasks would wait behind them. The leader does not know which tasks have started, so it recalls all of them, and the
 * executor returns the unstarted ones.
 */
export class WorkStealer {
  readonly #state: SchedulerState
  /** Since when there has been demand while tasks are queued at executors. */
  #sinceMs: number | undefined

  constructor(state: SchedulerState) {
    this.#state = state
  }

  /** Call after task assignment. */
  recall(nowMs: number): SchedulerEffect[] {
    const backlogged = this.#backlogged()
    const demand = backlogged.length === 0 ? undefined : this.#demand()
    if (demand === undefined) {
      this.#sinceMs = undefined
      return []
    }
    // Wait first, since short tasks finish sooner than they can be moved.
    this.#sinceMs ??= nowMs
    const movingMs = SCHEDULER.recallRoundTrips * this.#state.executors.roundTripMs
    const waitMs = this.#sinceMs + SCHEDULER.idleMs + movingMs - nowMs
    if (waitMs > 0) return [{ type: 'wake', afterMs: waitMs }]
    this.#sinceMs = nowMs
    const effects: SchedulerEffect[] = []
    let retryMs = Infinity
    let left = demand.idleWorkers + demand.starvedJobs.length
    for (const [peer, executor] of backlogged) {
      if (left <= 0) break
      if (executor.nextRecallMs <= nowMs) {
        const idsOf = this.#movable(peer, executor, demand, nowMs)
        // Back off: tasks that it does not return have started, or are blocked on their requester.
        executor.recallBackoffMs = Math.min(
          Math.max(SCHEDULER.idleMs, 2 * executor.recallBackoffMs),
          SCHEDULER.recallBackoffMaxMs,
        )
        executor.nextRecallMs = nowMs + executor.recallBackoffMs
        if (idsOf.size > 0) left -= backlogOf(executor)
        for (const [jobId, ids] of idsOf) effects.push({ type: 'recall-tasks', peer, jobId, ids })
      }
      retryMs = Math.min(retryMs, executor.nextRecallMs)
    }
    return [...effects, { type: 'wake', afterMs: retryMs - nowMs }]
  }

  /** Executors with queued tasks, longest queue first. Tasks of leader-local jobs are left to `LeaderLocalJobs`. */
  #backlogged(): [string, ExecutorState][] {
    const { executors, jobs, self } = this.#state
    const backlogged = Array.from(executors).filter(([, executor]) => backlogOf(executor) > 0)
    if (backlogged.length === 0) return backlogged
    let leaderLocal = 0
    for (const job of jobs.values()) if (job.leaderLocal !== undefined) leaderLocal += job.running
    return backlogged
      .filter(([peer, executor]) => peer !== self || backlogOf(executor) > leaderLocal)
      .sort(([, a], [, b]) => backlogOf(b) - backlogOf(a))
  }

  #demand(): Demand | undefined {
    const { executors, jobs, outputs } = this.#state
    const idlePeers: string[] = []
    let idleWorkers = 0
    for (const [peer, { workers, running }] of executors) {
      if (running.size >= workers) continue
      idlePeers.push(peer)
      idleWorkers += workers - running.size
    }
    const starvedJobs: JobState[] = []
    for (const job of jobs.values()) {
      if (job.finished || job.running > 0) continue
      // A worker is of no use to tasks that wait for resources.
      if (job.pendingEstimate(outputs, ({ resources }) => executors.hasFree(resources)) > 0)
        starvedJobs.push(job)
    }
    return idleWorkers + starvedJobs.length === 0 ? undefined : { idlePeers, idleWorkers, starvedJobs }
  }

  /** The executor's attempts that could run elsewhere, by job. */
  #movable(
    peer: string,
    executor: ExecutorState,
    { idlePeers, starvedJobs }: Demand,
    nowMs: number,
  ): Map<string, TaskId[]> {
    const { executors, jobs, outputs } = this.#state
    const isWantedHere = starvedJobs.some(
      job => job.pendingEstimate(outputs, ({ resources }) => isFree(executor, resources)) > 0,
    )
    const idsOf = new Map<string, TaskId[]>()
    for (const { jobId, id } of executor.running.values()) {
      const job = jobs.get(jobId)
      const task = job?.task(id)
      if (job === undefined || task === undefined || job.leaderLocal !== undefined) continue
      if (job.waitsAt(peer, task, nowMs)) continue
      const failedOn = executors.failedOn(task)
      const couldBeginAt = (idle: string): boolean =>
        !failedOn.has(idle) && isFree(executors.get(idle)!, task.resources)
      const suited = withoutSlowPeers(this.#state, idlePeers, {
        job,
        stage: job.spec.stages[id.stage]!,
        nowMs,
      })
      if (!isWantedHere && !suited.some(couldBeginAt)) continue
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
