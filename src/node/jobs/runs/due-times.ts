import { Cron, CronDate, CronPattern } from 'croner'
import { z } from 'zod'
import { invalidOption } from '../../../base/index.ts'
import type { Timetable } from '../../messages/run-messages.ts'
import { RUNS } from '../../run-config.ts'

/**
 * Computes when a cron schedule is due. Across a change of daylight saving time, a fixed time of day (values, lists or
 * ranges) is due once, even if the clocks skip or repeat it. An interval (`*`, a step, every hour) follows the clocks.
 */

export interface DueTimes {
  /** The latest time that has come. */
  dueMs: number
  /** How many came before it. */
  missed: number
  nextMs: number
}

/** The names of three letters that cannot be misread. Node takes BST for Bangladesh, and EST has no summer time. */
const SHORT_ZONES = new Set(['CET', 'EET', 'MET', 'WET', 'HST', 'PRC', 'ROC', 'ROK'])

/** The first due time after `afterMs`, of a new timetable. @throws CONFIG_INVALID, also if it might be misread */
export function nextDueMs(timetable: Timetable, afterMs: number): number {
  const { cron, timeZone } = timetable
  const [dialect, zone] = [dialectProblem(cron), zoneProblem(timeZone)]
  if (dialect !== undefined) throw invalidOption('--schedule', `${JSON.stringify(cron)} ${dialect}`)
  if (zone !== undefined) throw invalidOption('--time-zone', `${JSON.stringify(timeZone)} ${zone}`)
  return nextStoredDueMs(timetable, afterMs)
}

/** As `nextDueMs`, but accepts whatever an earlier release has stored. @throws CONFIG_INVALID */
export function nextStoredDueMs(timetable: Timetable, afterMs: number): number {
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

/** The due times of a backfill, from the date or time `from` to `to`, both included. @throws CONFIG_INVALID */
export function pastDueTimes(timetable: Timetable, from: string, to: string, nowMs: number): number[] {
  const [after, { timeZone }] = [finderFor(timetable), timetable]
  const [fromMs, toMs] = [parseTime(from, '00:00:00', timeZone), parseTime(to, '23:59:59', timeZone)]
  if (parseTime(to, '00:00:00', timeZone) > nowMs) throw invalidOption(to, 'it is in the future')
  if (fromMs > toMs) throw invalidOption('--from', 'it is later than --to')
  const times: number[] = []
  for (let dueMs = after(fromMs - 1); dueMs <= Math.min(toMs, nowMs); dueMs = after(dueMs))
    if (times.push(dueMs) > RUNS.backfillMax)
      throw invalidOption('--from', `a backfill has at most ${RUNS.backfillMax} due times: split the range`)
  if (times.length > 0) return times
  const { dueMs, nextMs } = dueTimes(timetable, after(0), fromMs)
  const nearest = [dueMs, nextMs].map(ms => new Date(ms).toLocaleString('sv', { timeZone })).join(' and ')
  throw invalidOption(from, `no run was due then; the nearest due times are ${nearest} in ${timeZone}`)
}

/** A date alone gets `timeOfDay`, and a time without an offset is in the zone. */
function parseTime(text: string, timeOfDay: string, timeZone: string): number {
  const iso = /[T ]/.test(text) ? text.replace(' ', 'T') : `${text}T${timeOfDay}`
  const local = iso.replace(/(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$/, '')
  if (z.iso.datetime({ local: true }).safeParse(local).success && local > '1980')
    return local === iso ? new CronDate(iso, timeZone).getTime() : Date.parse(iso)
  throw invalidOption(text, 'write a date or a time, such as 2027-01-04 or 2027-01-04T03:00')
}

function finderFor({ cron, timeZone }: Timetable): (afterMs: number) => number {
  canonicalZone(timeZone)
  try {
    // The library also takes single dates and years, after which a schedule would silently end.
    if (cron.includes(':') || !/^\s*(@\w+|\S+(\s+\S+){4,5})\s*$/.test(cron))
      throw new Error('it needs five fields: minute, hour, day of the month, month and day of the week')
    const fixedTimeRule = new CronPattern(cron).hour.every(Boolean) ? 'single-value' : 'no-wildcard'
    const times = new Cron(cron, { timezone: timeZone, fixedTimeRule })
    return afterMs => times.nextRun(new Date(afterMs))?.getTime() ?? Infinity
  } catch (error) {
    const cause = error instanceof Error ? error.message.replace('CronPattern: ', '') : String(error)
    throw invalidOption('--schedule', `${JSON.stringify(cron)} is not a cron expression: ${cause}`)
  }
}

/** Finds expressions that are valid here, but mean other times in the scheduler that they may come from. */
function dialectProblem(cron: string): string | undefined {
  const fields = cron.trim().split(/\s+/)
  if (fields.length !== 5 && fields.length !== 6) return undefined
  const [day = '', month = '', weekday = ''] = fields.slice(-3)
  if ([...fields.slice(0, -3), month].some(field => field.includes('?')))
    return 'has a ? outside the day fields: six fields begin with seconds, so remove a year as in EventBridge, or write *'
  // Quartz has no day 0.
  if (day === '?' && /(^|[,+-])\d/.test(weekday) && !/(^|[,+])0(?!\d)/.test(weekday))
    return 'looks like Quartz or EventBridge, where day 1 is Sunday and not Monday: write names, such as MON-FRI'
  const restricted = [day, weekday].filter(field => !/^[*?]$/.test(field))
  if (restricted.length === 2 && restricted.some(field => field.startsWith('*/')) && !weekday.startsWith('+'))
    return 'is due when either day field matches, but in crontab when both do: put + before the day of the week for both, or use a range such as 1-31/2 for either'
  return undefined
}

/** The program gets its zone as `TZ`, where an offset, most abbreviations and a name in the wrong case all mean UTC. */
function zoneProblem(timeZone: string): string | undefined {
  const canonical = canonicalZone(timeZone)
  if (canonical === 'UTC' || SHORT_ZONES.has(timeZone)) return undefined
  if (/^([a-z]{3}$|[^a-z])/i.test(timeZone))
    return 'is an abbreviation or an offset, which would be misread: name a place, such as Europe/London or America/New_York'
  const hasOtherCase = timeZone !== canonical && timeZone.toLowerCase() === canonical.toLowerCase()
  return hasOtherCase || /(^|\/)[a-z]/.test(timeZone) ? `is in the wrong case: write ${canonical}` : undefined
}

function canonicalZone(timeZone: string): string {
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone
  } catch {
    throw invalidOption(
      '--time-zone',
      `${JSON.stringify(timeZone)} is not a time zone such as Europe/Berlin or UTC`,
    )
  }
}
