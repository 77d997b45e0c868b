import { invariant } from '../../base/errors.ts'
import { SCHEDULER } from '../config.ts'
import type { SchedulerEvent } from './scheduler-types.ts'
import { attemptKey, type TaskId } from '../plan/task.ts'

export type TaskEnded = Extract<SchedulerEvent, { type: 'task-ended' }>

interface Running {
  jobId: string
  id: TaskId
  peer: string
  untilMs: number
}

interface Sealed {
  jobId: string
  partition: number
  peer: string
  untilMs: number
}

/**
 * Buffers what a new leader's `Scheduler` cannot process yet: the running attempts and sealed (finished and stored)
 * results of jobs that have not been resubmitted, and the reports of executors whose inventory has not arrived. This
 * lets work survive a failover. Entries expire after `orphanMs`.
 */
export class Orphans {
  /** Entries of both maps are removed when their job is submitted, their peer is lost, or they expire. */
  readonly #running = new Map<string, Running>()
  readonly #sealed = new Map<string, Sealed>()
  /** A report may overtake the inventory that lists its attempt as running, so it is applied afterwards. */
  readonly #early = new Map<string, { reports: TaskEnded[]; untilMs: number }>()

  addRunning(jobId: string, id: TaskId, peer: string, nowMs: number): void {
    this.#running.set(`${jobId} ${attemptKey(id)}`, { jobId, id, peer, untilMs: nowMs + SCHEDULER.orphanMs })
  }

  addSealed(jobId: string, { partition }: TaskId, peer: string, nowMs: number): void {
    const untilMs = nowMs + SCHEDULER.orphanMs
    this.#sealed.set(`${jobId} ${partition}`, { jobId, partition, peer, untilMs })
  }

  addEarly(event: TaskEnded, nowMs: number): void {
    const early = this.#early.get(event.peer)
    if (early === undefined) {
      this.#early.set(event.peer, { reports: [event], untilMs: nowMs + SCHEDULER.orphanMs })
    } else if (early.reports.length < SCHEDULER.earlyReportsMax) early.reports.push(event)
  }

  end(jobId: string, id: TaskId): void {
    this.#running.delete(`${jobId} ${attemptKey(id)}`)
  }

  takeRunning(jobId: string): Running[] {
    return take(this.#running, orphan => orphan.jobId === jobId)
  }

  takeSealed(jobId: string): Sealed[] {
    return take(this.#sealed, sealed => sealed.jobId === jobId)
  }

  takeEarly(peer: string): TaskEnded[] {
    const early = this.#early.get(peer)
    this.#early.delete(peer)
    return early?.reports ?? []
  }

  dropPeer(peer: string): void {
    take(this.#running, orphan => orphan.peer === peer)
    take(this.#sealed, sealed => sealed.peer === peer)
  }

  /** Removes and returns the orphans whose jobs were not resubmitted in time. */
  takeExpired(nowMs: number, slowdown: number): { jobId: string; peer: string }[] {
    const isOver = ({ untilMs }: { untilMs: number }): boolean =>
      untilMs + (slowdown - 1) * SCHEDULER.orphanMs <= nowMs
    take(this.#early, isOver)
    return [...take(this.#running, isOver), ...take(this.#sealed, isOver)]
  }

  get size(): number {
    return this.#running.size + this.#sealed.size + this.#early.size
  }

  assertEmpty(): void {
    invariant(this.#running.size === 0, 'orphans are left')
    invariant(this.#sealed.size === 0, 'sealed results are left')
    invariant(this.#early.size === 0, 'early reports are left')
  }
}

function take<Value>(from: Map<string, Value>, matches: (value: Value) => boolean): Value[] {
  const taken: Value[] = []
  for (const [key, value] of from) {
    if (!matches(value)) continue
    from.delete(key)
    taken.push(value)
  }
  return taken
}
