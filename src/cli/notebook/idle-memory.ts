import { getHeapStatistics } from 'node:v8'
import { collectGarbage } from '../../base/garbage.ts'

const IDLE_MS = 5_000
/** A larger heap holds the user's data. Collecting it would delay the next cell. */
const HEAP_BYTES_MAX = 256 * 2 ** 20

/**
 * Gives memory back to the system when nothing has run for a while. People leave many notebooks open, and V8 keeps what
 * loading and the last cell took.
 * @returns the timer, to be refreshed after each cell
 */
export function shrinkWhenIdle(isIdle: () => boolean): NodeJS.Timeout {
  return setTimeout(() => {
    if (!isIdle() || getHeapStatistics().used_heap_size > HEAP_BYTES_MAX) return
    collectGarbage('all')
  }, IDLE_MS).unref()
}
