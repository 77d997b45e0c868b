import { failure } from '../errors.ts'

/** Converts between PostgreSQL's ISO text of times and the numbers of its binary format, which count from 2000-01-01. */

const DAY_MS = 86_400_000
const DAY_MICROS = 86_400_000_000n
const EPOCH_MS = Date.UTC(2000, 0, 1)
/** The calendar repeats after this, so a `Date` can compute years beyond its own range. */
const CYCLE = { years: 400, days: 146_097 } as const
const INFINITE_DAYS = 2 ** 31 - 1
const INFINITE_MICROS = 2n ** 63n - 1n

export interface Interval {
  months: number
  days: number
  micros: bigint
}

/** Ignores a time after the date. */
export function daysOf(text: string): number {
  if (text.endsWith('infinity')) return text.startsWith('-') ? -INFINITE_DAYS - 1 : INFINITE_DAYS
  const [written, month, day] = text.split(/[- ]/, 3).map(Number)
  const year = text.endsWith(' BC') ? 1 - written! : written!
  const cycles = Math.floor((year - 2000) / CYCLE.years)
  return (Date.UTC(year - cycles * CYCLE.years, month! - 1, day) - EPOCH_MS) / DAY_MS + cycles * CYCLE.days
}

/** @param time Follows the day, before the era. */
export function dateText(days: number, time = ''): string {
  if (Math.abs(days) >= INFINITE_DAYS) return days > 0 ? 'infinity' : '-infinity'
  const cycles = Math.floor(days / CYCLE.days)
  const date = new Date(EPOCH_MS + (days - cycles * CYCLE.days) * DAY_MS)
  const year = date.getUTCFullYear() + cycles * CYCLE.years
  const rest = date.toISOString().slice(4, 10) + time
  return year > 0 ? `${padded(year, 4)}${rest}` : `${padded(1 - year, 4)}${rest} BC`
}

/** Of `10:20:30.5`, or of an offset such as `-03:30`. */
export function clockMicros(text: string): bigint {
  const [clock, fraction = ''] = text.replace(/^[+-]/, '').split('.')
  if (fraction.length > 6)
    throw failure(
      'datetimeOverflow',
      `the binary format has no nanoseconds, as in ${text}: cast the column to TIMESTAMP or VARCHAR`,
    )
  const [hours, minutes = 0, seconds = 0] = clock!.split(':').map(Number)
  const micros =
    BigInt(hours! * 3_600 + minutes * 60 + seconds) * 1_000_000n + BigInt(fraction.padEnd(6, '0'))
  return text.startsWith('-') ? -micros : micros
}

export function clockText(micros: bigint): string {
  const seconds = micros / 1_000_000n
  const clock = [seconds / 3_600n, (seconds / 60n) % 60n, seconds % 60n].map(part => padded(part, 2))
  return `${clock.join(':')}.${padded(micros % 1_000_000n, 6)}`
}

/** With an offset, the result is in UTC. */
export function timestampMicros(text: string): bigint {
  if (text.endsWith('infinity')) return text.startsWith('-') ? -INFINITE_MICROS - 1n : INFINITE_MICROS
  const [clock, offset = '0'] = text.split(' ')[1]!.split(/(?=[+-])/)
  return BigInt(daysOf(text)) * DAY_MICROS + clockMicros(clock!) - clockMicros(offset)
}

export function timestampText(micros: bigint, offset: '' | '+00'): string {
  if (micros === INFINITE_MICROS) return 'infinity'
  if (micros < -INFINITE_MICROS) return '-infinity'
  const ofDay = ((micros % DAY_MICROS) + DAY_MICROS) % DAY_MICROS
  return dateText(Number((micros - ofDay) / DAY_MICROS), ` ${clockText(ofDay)}${offset}`)
}

/** Of `1 year 2 mons -3 days 04:05:06`, in which each part is optional. */
export function intervalOf(text: string): Interval {
  const words = text.split(' ')
  const count = (unit: string): number =>
    Number(words[words.findIndex(word => word.startsWith(unit)) - 1] ?? 0)
  const clock = words.find(word => word.includes(':')) ?? '0'
  return { months: 12 * count('year') + count('mon'), days: count('day'), micros: clockMicros(clock) }
}

export function intervalText({ months, days, micros }: Interval): string {
  return `${months} months ${days} days ${micros} microseconds`
}

function padded(value: number | bigint, digits: number): string {
  return String(value).padStart(digits, '0')
}
