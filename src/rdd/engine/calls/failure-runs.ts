import type { StreamContext } from '../../task/stream-step.ts'
import type { CallResults } from './call-results.ts'
import type { Caller } from './caller.ts'
import { shownError, stopError } from './retries.ts'

/** A run of failed calls is worth a warning at this length, or at the shorter one if no call of the task has succeeded. */
const WARNED_RUN = { length: 10, lengthWithoutSuccess: 3 } as const

/**
 * Watches for calls that fail in a row. It counts in the order of the rows, not of time: failed calls end last, after
 * their retries, so a few scattered ones would look like a run.
 *
 * With `stopAfterFailures`, it holds back what `onError` has made of a run until the run has ended. After a stop these
 * rows are dropped, because the fault was not theirs.
 */
export async function* watchingFailures(
  calls: AsyncIterable<CallResults>,
  caller: Caller,
  task: Pick<StreamContext, 'warn'>,
): AsyncGenerator<CallResults, void, undefined> {
  const { operator, stopAfterFailures, onError, keepsResults } = caller.policy
  const held: CallResults[] = []
  let length = 0
  let lastError: unknown
  let hasSucceeded = false
  const endRun = (warnedLength: number): CallResults[] => {
    // Without `onError` the program gets an error anyway.
    if (length >= warnedLength && onError !== undefined)
      task.warn(
        `failures in a row of ${operator}`,
        `${operator}(): ${length} calls have failed in a row, and onError has replaced them all; the last with ${shownError(lastError)}. ` +
          `To stop the job in such a case, pass stopAfterFailures: ${Math.min(length, WARNED_RUN.length)}`,
      )
    length = 0
    return held.splice(0)
  }
  for await (const call of calls) {
    const { failure } = call
    if (failure === undefined) {
      hasSucceeded = true
      if (length > 0 && !caller.isStopped) yield* endRun(WARNED_RUN.length)
      yield call
    } else if (!caller.isStopped) {
      lastError = failure.error
      length += 1
      if (stopAfterFailures === undefined) yield call
      else if (length < stopAfterFailures) held.push(call)
      else {
        const reason = length === 1 ? 'a call has failed' : `${length} calls have failed in a row`
        const error = caller.stop(stopError(lastError, reason), failure.input)
        if (keepsResults !== true) throw error
      }
    }
  }
  if (!caller.isStopped) yield* endRun(hasSucceeded ? WARNED_RUN.length : WARNED_RUN.lengthWithoutSuccess)
}
