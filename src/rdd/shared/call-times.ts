import { decodeUpdates } from './accumulator.ts'

/** The accumulator id under which a task reports how long its calls took. */
export const CALL_TIMES_ID = 'call times'

export interface CallTimes {
  /** The fingerprint of the last node of the task's stage. */
  root: string
  calls: number
  totalMs: number
}

/** Finds and checks the report in a task's updates. */
export function callTimesIn(updates: Uint8Array | undefined): CallTimes | undefined {
  const sent = updates && decodeUpdates(updates).find(([id]) => id === CALL_TIMES_ID)?.[1]
  const { root, calls, totalMs }: Partial<Record<keyof CallTimes, unknown>> = Object(sent)
  const isValid = typeof root === 'string' && typeof calls === 'number' && typeof totalMs === 'number'
  return isValid && calls >= 0 && totalMs >= 0 ? { root, calls, totalMs } : undefined
}
