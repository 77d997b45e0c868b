import type { Clock } from '../../../base/index.ts'
import { JOB_LEADER } from '../../config.ts'

/**
 * Leaves out the time in which this process was paused, because requesters could not renew their leases then. It is
 * read at every tick. The first read after a pause subtracts the pause, so the clock never goes back.
 */
export function withoutPauses(clock: Clock): Clock {
  let readMs = clock.nowMs()
  let pausedMs = 0
  return {
    nowMs() {
      const nowMs = clock.nowMs()
      const lateMs = nowMs - readMs - JOB_LEADER.tickMs
      readMs = nowMs
      if (lateMs > JOB_LEADER.stallMs) pausedMs += lateMs
      return nowMs - pausedMs
    },
  }
}
