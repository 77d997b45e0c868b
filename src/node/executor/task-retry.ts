import type { WireError } from '../../base/index.ts'
import type { TaskId } from '../../rdd/index.ts'
import { EXECUTOR } from '../config.ts'
import type { Place } from './pool/task-host.ts'

export interface RetryState {
  /** Where the attempt runs. */
  place: Place
  /** Workers that exited before they began it. */
  failedStarts: number
}

export const FIRST_TRY: RetryState = { place: 'any', failedStarts: 0 }

/**
 * Whether an attempt whose worker exited runs again on this peer, and where: alone with all memory if it ran out of
 * memory, otherwise in a fresh worker that no earlier task can have damaged. A failure there is the task's own.
 */
export function decideRetry(
  { place, failedStarts }: RetryState,
  { hadBegun, error }: { hadBegun: boolean; error: WireError },
  id: TaskId,
): { retry: RetryState } | { error: WireError } {
  if (!hadBegun) {
    const retry = { place, failedStarts: failedStarts + 1 }
    return retry.failedStarts < EXECUTOR.startTriesMax ? { retry } : { error }
  }
  const next = error.code === 'TASK_OOM' ? 'alone' : 'fresh'
  if (place !== 'alone' && place !== next) return { retry: { place: next, failedStarts } }
  return { error: next === 'alone' ? error : poison(id, error) }
}

/** The peer is added later, as for every task error. */
function poison({ stage, partition }: TaskId, cause: WireError): WireError {
  const message =
    `partition ${partition} of stage ${stage} crashed two workers, the second of which had run nothing else ` +
    `(${cause.message}); it is not retried`
  return { code: 'TASK_POISON', message, details: { stage, partition, peers: [] }, cause }
}
