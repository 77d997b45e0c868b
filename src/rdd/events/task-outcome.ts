import type { JobEventOf } from './job-event.ts'

/** How most attempts end: nothing went wrong, and nothing was lost. It stands apart from the schemas, since browsers load it. */
export function isOrdinary(outcome: JobEventOf<'task-ended'>['outcome']): boolean {
  return outcome === 'done' || outcome === 'cancelled' || outcome === 'returned'
}
