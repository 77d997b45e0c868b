import { getHeapStatistics } from 'node:v8'
import { collectGarbage } from '../../base/garbage.ts'

const IDLE_MS = 5_000
/** A larger heap holds the user's data. Collecting it would delay the next cell. */
const HEAP_BYTES_MAX = 256 * 2 ** 20

/**
 * Returns memory to the OS when the kernel is idle. Users leave many notebooks open, and V8 retains the heap that
 * start-up and the last cell needed.
 * @returns the timer, to be refreshed after each cell
 */
export function shrinkWhenIdle(isIdle: () => boolean): NodeJS.Timeout {
  return setTimeout(() => {
    if (!isIdle() || getHeapStatistics().used_heap_size > HEAP_BYTES_MAX) return
    collectGarbage('all')
  }, IDLE_MS).unref()
}
