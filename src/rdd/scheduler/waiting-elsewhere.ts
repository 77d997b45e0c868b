import { SCHEDULER } from '../config.ts'
import { isFree, type ExecutorRoom } from './state/executor-rooms.ts'
import type { JobState } from './state/job-state.ts'
import type { SchedulerBooks } from './state/scheduler-books.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import { withoutSlowPeers } from './slow-peers.ts'
import type { TaskId } from '../plan/task.ts'

/** Reasons to steal work: idle workers, and jobs without a running task. */
interface Wanting {
  idlePeers: readonly string[]
  idleWorkers: number
  starvedJobs: readonly JobState[]
}

/**
 * Work stealing. Recalls tasks queued at an executor when a worker elsewhere is idle, or when a job without running
 * tasks would wait behind them. The leader does not know which tasks have started, so it recalls all of them, and the
 * executor returns the unstarted ones.
 */
export class WaitingElsewhere {
  readonly #books: SchedulerBooks
  /** Since when there has been demand while tasks are queued at executors. */
  #sinceMs: number | undefined

  constructor(books: SchedulerBooks) {
    this.#books = books
  }

  /** Call after task assignment. */
  recall(nowMs: number): SchedulerEffect[] {
    const full = this.#full()
    const wanting = full.length === 0 ? undefined : this.#wanting()
    if (wanting === undefined) {
      this.#sinceMs = undefined
      return []
    }
    // Wait first, since short tasks finish sooner than they can be moved.
    this.#sinceMs ??= nowMs
    const movingMs = SCHEDULER.recallRoundTrips * this.#books.executors.roundTripMs
    const waitMs = this.#sinceMs + SCHEDULER.idleMs + movingMs - nowMs
    if (waitMs > 0) return [{ type: 'wake', afterMs: waitMs }]
    this.#sinceMs = nowMs
    const effects: SchedulerEffect[] = []
    let againMs = Infinity
    let left = wanting.idleWorkers + wanting.starvedJobs.length
    for (const [peer, room] of full) {
      if (left <= 0) break
      if (room.askMs <= nowMs) {
        const idsOf = this.#movable(peer, room, wanting, nowMs)
        // Back off: tasks that it does not return have started, or are blocked on their requester.
        room.pauseMs = Math.min(Math.max(SCHEDULER.idleMs, 2 * room.pauseMs), SCHEDULER.recallAgainMs)
        room.askMs = nowMs + room.pauseMs
        if (idsOf.size > 0) left -= surplusOf(room)
        for (const [jobId, ids] of idsOf) effects.push({ type: 'recall-tasks', peer, jobId, ids })
      }
      againMs = Math.min(againMs, room.askMs)
    }
    return [...effects, { type: 'wake', afterMs: againMs - nowMs }]
  }

  /** Executors with queued tasks, longest queue first. Tasks of leader-local jobs are left to `LeaderLocalJobs`. */
  #full(): [string, ExecutorRoom][] {
    const { executors, jobs, self } = this.#books
    const full = Array.from(executors).filter(([, room]) => surplusOf(room) > 0)
    if (full.length === 0) return full
    let near = 0
    for (const job of jobs.values()) if (job.near !== undefined) near += job.running
    return full
      .filter(([peer, room]) => peer !== self || surplusOf(room) > near)
      .sort(([, a], [, b]) => surplusOf(b) - surplusOf(a))
  }

  #wanting(): Wanting | undefined {
    const { executors, jobs, outputs } = this.#books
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
      if (job.waitingAbout(outputs, ({ resources }) => executors.hasFree(resources)) > 0)
        starvedJobs.push(job)
    }
    return idleWorkers + starvedJobs.length === 0 ? undefined : { idlePeers, idleWorkers, starvedJobs }
  }

  /** The executor's attempts that could run elsewhere, by job. */
  #movable(
    peer: string,
    room: ExecutorRoom,
    { idlePeers, starvedJobs }: Wanting,
    nowMs: number,
  ): Map<string, TaskId[]> {
    const { executors, jobs, outputs } = this.#books
    const isWantedHere = starvedJobs.some(
      job => job.waitingAbout(outputs, ({ resources }) => isFree(room, resources)) > 0,
    )
    const idsOf = new Map<string, TaskId[]>()
    for (const { jobId, id } of room.running.values()) {
      const job = jobs.get(jobId)
      const task = job?.task(id)
      if (job === undefined || task === undefined || job.near !== undefined) continue
      if (job.waitsAt(peer, task, nowMs)) continue
      const failedOn = executors.failedOn(task)
      const couldBeginAt = (idle: string): boolean =>
        !failedOn.has(idle) && isFree(executors.get(idle)!, task.resources)
      const suited = withoutSlowPeers(this.#books, idlePeers, {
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
function surplusOf({ workers, running }: ExecutorRoom): number {
  return running.size - workers
}
