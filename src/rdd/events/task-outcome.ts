import type { JobEventOf } from './job-event.ts'

/** Whether an attempt ended without failure or loss. Separate from the schemas because browsers load it. */
export function isOrdinary(outcome: JobEventOf<'task-ended'>['outcome']): boolean {
  return outcome === 'done' || outcome === 'cancelled' || outcome === 'returned'
}
