import type { Clock } from '../../../base/index.ts'
import { JOB_LEADER } from '../../config.ts'

/**
 * Leaves out the time in which this process stood still, because requesters could not renew their leases then. The leader reads it
 * at every tick. Whoever reads it first after a stall takes the stall out, so it never goes back.
 */
export class AwakeClock implements Clock {
  readonly #clock: Clock
  #readMs: number
  #stalledMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#readMs = clock.nowMs()
  }

  nowMs(): number {
    const nowMs = this.#clock.nowMs()
    const lateMs = nowMs - this.#readMs - JOB_LEADER.tickMs
    this.#readMs = nowMs
    if (lateMs > JOB_LEADER.stallMs) this.#stalledMs += lateMs
    return nowMs - this.#stalledMs
  }
}
