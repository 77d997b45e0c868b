import { Cron } from 'croner'
import { invalidOption } from '../../../base/index.ts'
import type { Timetable } from '../../messages/run-messages.ts'
import { RUNS } from '../../run-config.ts'

/**
 * The times of a cron expression. A local time that the clocks skip is due when they jump, and a time of day that they
 * repeat is due once.
 */

export interface DueTimes {
  /** The latest time that has come. */
  dueMs: number
  /** How many came before it. */
  missed: number
  nextMs: number
}

/** The first due time after `afterMs`. @throws CONFIG_INVALID */
export function nextDueMs(timetable: Timetable, afterMs: number): number {
  const nextMs = finderFor(timetable)(afterMs)
  if (nextMs === Infinity) throw invalidOption('--schedule', `${JSON.stringify(timetable.cron)} is never due`)
  return nextMs
}

/** What is due at `nowMs`, for a schedule that has started no run since `firstMs`. */
export function dueTimes(timetable: Timetable, firstMs: number, nowMs: number): DueTimes {
  const after = finderFor(timetable)
  let [dueMs, missed] = [firstMs, 0]
  for (; missed < RUNS.missedMax && after(dueMs) <= nowMs; missed++) dueMs = after(dueMs)
  // A binary search finds the latest time after any downtime.
  for (let highMs = nowMs; after(dueMs) <= nowMs;) {
    const middleMs = Math.floor((dueMs + highMs) / 2)
    if (after(middleMs) <= nowMs) dueMs = after(middleMs)
    else highMs = middleMs
  }
  return { dueMs, missed, nextMs: Math.min(after(nowMs), Number.MAX_SAFE_INTEGER) }
}

function finderFor({ cron, timeZone }: Timetable): (afterMs: number) => number {
  try {
    new Date().toLocaleString('en', { timeZone })
  } catch {
    throw invalidOption(
      '--time-zone',
      `${JSON.stringify(timeZone)} is not a time zone such as Europe/Berlin or UTC`,
    )
  }
  try {
    // The library also takes single dates and years, after which a schedule would silently end.
    if (cron.includes(':') || !/^\s*(@\w+|\S+(\s+\S+){4,5})\s*$/.test(cron))
      throw new Error('it needs five fields: minute, hour, day of the month, month and day of the week')
    const times = new Cron(cron, { timezone: timeZone })
    return afterMs => times.nextRun(new Date(afterMs))?.getTime() ?? Infinity
  } catch (error) {
    const cause = error instanceof Error ? error.message.replace('CronPattern: ', '') : String(error)
    throw invalidOption('--schedule', `${JSON.stringify(cron)} is not a cron expression: ${cause}`)
  }
}
