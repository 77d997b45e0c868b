import type { Clock } from '../../../base/index.ts'
import { JOB_LEADER } from '../../config.ts'

/**
 * The clock and timers of `JobLeader`: a periodic tick, and the wake-ups that the scheduler asks for. The tick runs
 * only while something may fall due. The clock skips pauses of the process, so that they expire no leases.
 */
export class LeaderTimers {
  readonly #clock: Clock
  readonly #events: { onTick(): void; onWake(): void }
  #readMs: number
  #pausedMs = 0
  #tickTimer: NodeJS.Timeout | undefined
  #waking: { timer: NodeJS.Timeout; dueMs: number } | undefined
  #isStopped = false

  constructor(clock: Clock, events: { onTick(): void; onWake(): void }) {
    this.#clock = clock
    this.#events = events
    this.#readMs = clock.nowMs()
  }

  /**
   * Leaves out the time in which this process was paused, because requesters could not renew their leases then. It is
   * read at every tick. The first read after a pause subtracts the pause, so the clock never goes back.
   */
  nowMs(): number {
    const nowMs = this.#clock.nowMs()
    const lateMs = nowMs - this.#readMs - JOB_LEADER.tickMs
    this.#readMs = nowMs
    if (this.#tickTimer !== undefined && lateMs > JOB_LEADER.stallMs) this.#pausedMs += lateMs
    return nowMs - this.#pausedMs
  }

  startTicking(): void {
    if (this.#tickTimer !== undefined || this.#isStopped) return
    this.#readMs = this.#clock.nowMs()
    this.#tickTimer = setInterval(() => this.#events.onTick(), JOB_LEADER.tickMs).unref()
  }

  stopTicking(): void {
    clearInterval(this.#tickTimer)
    this.#tickTimer = undefined
  }

  /** A scheduler that is woken too early asks again, so the earliest timer is enough. */
  wakeAfter(waitMs: number): void {
    const dueMs = this.#clock.nowMs() + waitMs
    if (this.#waking !== undefined && this.#waking.dueMs <= dueMs) return
    clearTimeout(this.#waking?.timer)
    const timer = setTimeout(() => {
      this.#waking = undefined
      this.#events.onWake()
    }, waitMs)
    this.#waking = { timer, dueMs }
  }

  stop(): void {
    this.#isStopped = true
    this.stopTicking()
    clearTimeout(this.#waking?.timer)
  }
}
