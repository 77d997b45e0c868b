import type { StreamContext } from '../../task/stream-step.ts'
import type { CallResults } from './call-results.ts'
import type { Caller } from './caller.ts'
import { shownError, stopError } from './retries.ts'

/** A run of failed calls is worth a warning at this length, or at the shorter one if no call of the task has succeeded. */
const WARNED_RUN = { length: 10, lengthWithoutSuccess: 3 } as const
/** Where the task reports its errors, one failure may be the fault of its row. This many in a row end the calls. */
const REPORTED_RUN_MAX = 2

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
  task: Pick<StreamContext, 'calls' | 'warn'>,
): AsyncGenerator<CallResults, void, undefined> {
  const { operator, stopAfterFailures, onError, keepsResults } = caller.policy
  const held: CallResults[] = []
  let length = 0
  let total = 0
  let lastError: unknown
  let hasSucceeded = false
  const endRun = (warnedLength: number, callCount = Infinity): CallResults[] => {
    const advised = Math.min(length, WARNED_RUN.length)
    // Without `onError`, or if it has thrown, the program gets an error anyway.
    if (length >= warnedLength && onError !== undefined && task.calls.stop === undefined)
      task.warn(
        `failures in a row of ${operator}`,
        `${operator}(): ${length} calls have failed in a row, and onError has replaced them all; the last with ${shownError(lastError)}. ` +
          (stopAfterFailures === undefined
            ? `To stop the job in such a case, pass stopAfterFailures: ${advised}`
            : `stopAfterFailures is ${stopAfterFailures}, but counts within one task` +
              `${callCount < stopAfterFailures ? `, and this task had only ${callCount} calls` : ''}: lower it to ${advised}`),
      )
    length = 0
    return held.splice(0)
  }
  for await (const call of calls) {
    const { failure } = call
    total += 1
    if (failure === undefined) {
      hasSucceeded = true
      if (length > 0 && !caller.isStopped) yield* endRun(WARNED_RUN.length)
      yield call
    } else if (!caller.isStopped) {
      lastError = failure.error
      length += 1
      if (stopAfterFailures === undefined) {
        if (failure.isReported && length >= REPORTED_RUN_MAX) caller.stop(lastError, failure.input)
        yield call
      } else if (length < stopAfterFailures) held.push(call)
      else {
        const reason = length === 1 ? 'a call has failed' : `${length} calls have failed in a row`
        const error = caller.stop(stopError(lastError, reason), failure.input)
        if (keepsResults !== true) throw error
      }
    }
  }
  if (!caller.isStopped)
    yield* endRun(hasSucceeded ? WARNED_RUN.length : WARNED_RUN.lengthWithoutSuccess, total)
  await caller.end(hasSucceeded)
}
