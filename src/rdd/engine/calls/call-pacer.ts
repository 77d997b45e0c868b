import { sleep } from '../../../base/time/deadline.ts'
import type { TaskCalls } from '../../task/task-calls.ts'

/** Timers fire late, so a call that is overdue by up to this long does not delay the next. */
const CATCH_UP_MS = 10

/**
 * Decides when a task's next call may begin: not during a wait that a service has asked for, and at the task's share
 * of `ratePerSecond`. Tasks exchange no messages. Each starts at a moment of the wall clock that its slot decides, so
 * that a hundred tasks do not all call at once, and a worker's short tasks keep the pace between them.
 */
export class CallPacer {
  readonly #signal: AbortSignal
  /** The time between two calls of this task. It is 0 without a rate. */
  readonly #intervalMs: number
  readonly #offsetMs: number
  #nextMs: number
  #queued = 0
  #last: Promise<void> = Promise.resolve()

  constructor(
    ratePerSecond: number | undefined,
    { tasksAtOnce, slot }: Pick<TaskCalls, 'tasksAtOnce' | 'slot'>,
    signal: AbortSignal,
  ) {
    const stepMs = ratePerSecond === undefined ? 0 : 1_000 / ratePerSecond
    this.#signal = signal
    this.#intervalMs = stepMs * tasksAtOnce
    this.#offsetMs = stepMs * slot
    this.#nextMs = this.#startAfter(0)
  }

  /** Undefined if the call may begin now. Calls that wait begin in the order in which they asked. */
  turn(): Promise<void> | undefined {
    if (this.#queued === 0 && this.#take()) return undefined
    this.#queued += 1
    this.#last = this.#last.then(async () => {
      while (!this.#take()) await sleep(Math.ceil(this.#nextMs - performance.now()), { signal: this.#signal })
      this.#queued -= 1
    })
    return this.#last
  }

  pause(ms: number): void {
    this.#nextMs = Math.max(this.#nextMs, this.#startAfter(ms))
  }

  #take(): boolean {
    const nowMs = performance.now()
    if (nowMs < this.#nextMs) return false
    this.#nextMs = Math.max(this.#nextMs, nowMs - CATCH_UP_MS) + this.#intervalMs
    return true
  }

  /** The first moment of this task's slot that is at least `ms` ahead. */
  #startAfter(ms: number): number {
    const earliestMs = performance.now() + ms
    if (this.#intervalMs === 0) return earliestMs
    const pastSlotMs = (Date.now() + ms - this.#offsetMs) % this.#intervalMs
    return earliestMs + ((this.#intervalMs - pastSlotMs) % this.#intervalMs)
  }
}
