import { SCHEDULER } from '../config.ts'
import { isFree, type ExecutorRoom } from './state/executor-rooms.ts'
import type { JobState } from './state/job-state.ts'
import type { SchedulerBooks } from './state/scheduler-books.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import { withoutSlowPeers } from './slow-peers.ts'
import type { TaskId } from '../plan/task.ts'

/** Who could use a worker: those that have nothing to do, and jobs of which nothing runs. */
interface Wanting {
  idlePeers: readonly string[]
  idleWorkers: number
  starvedJobs: readonly JobState[]
}

/**
 * Tasks that wait at an executor for a worker there are called back when a worker elsewhere has nothing to do, or when a job of
 * which nothing runs would wait behind them. The leader cannot know which of an executor's tasks have begun, so it asks for
 * all of them; the executor returns those that have not.
 */
export class WaitingElsewhere {
  readonly #books: SchedulerBooks
  /** Since when somebody wants a worker while tasks wait at executors. */
  #sinceMs: number | undefined

  constructor(books: SchedulerBooks) {
    this.#books = books
  }

  /** To be called once nothing that waits at the leader has a place. */
  recall(nowMs: number): SchedulerEffect[] {
    const full = this.#full()
    const wanting = full.length === 0 ? undefined : this.#wanting()
    if (wanting === undefined) {
      this.#sinceMs = undefined
      return []
    }
    // Short tasks are over before they could be anywhere else.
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
        // What it does not return has begun, or waits for its requester: asking again soon would be of no use.
        room.pauseMs = Math.min(Math.max(SCHEDULER.idleMs, 2 * room.pauseMs), SCHEDULER.recallAgainMs)
        room.askMs = nowMs + room.pauseMs
        if (idsOf.size > 0) left -= surplusOf(room)
        for (const [jobId, ids] of idsOf) effects.push({ type: 'recall-tasks', peer, jobId, ids })
      }
      againMs = Math.min(againMs, room.askMs)
    }
    return [...effects, { type: 'wake', afterMs: againMs - nowMs }]
  }

  /** Executors where tasks wait for a worker, those with the most first. A job that is near has its own patience. */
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

  /** By job: what the executor has been given that could run elsewhere. */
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

/** How many of its tasks wait for a worker, if all others have begun. */
function surplusOf({ workers, running }: ExecutorRoom): number {
  return running.size - workers
}
