import { invalidOption } from '../../base/errors.ts'
import { succeeds } from '../../base/fallbacks.ts'

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec']

/** 2026-11-22, 2026-11-22 19:04, 2026-11-22T19:04:05.250+01:00 */
const ISO =
  /^(?<year>\d{4})-(?<month>\d\d)-(?<day>\d\d)(?:[T ](?<time>\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(?<zone>Z|[+-]\d\d:?\d\d)?)?$/i
/** HDFS's 20261122:190405, or 202611221904.05 as for `touch`. */
const DIGITS =
  /^(?<year>\d{4})(?<month>\d\d)(?<day>\d\d):?(?<hour>\d\d)(?<minute>\d\d)(?:\.?(?<second>\d\d))?$/
/** Sun, 22 Nov 2026 19:04:05 +0100, as in email and `date -R`. */
const WORDS = /^(?:[a-z]{3,9},? )?(?<day>\d{1,2}) (?<month>[a-z]{3})[a-z]* (?<year>\d{4})\b/i

/** Parses `--time` to epoch milliseconds. The default time zone is the local one. @throws CONFIG_INVALID */
export function touchTime(text: string): number {
  const ms = timeOf(text.trim())
  if (ms !== undefined && Number.isFinite(ms) && ms >= 0) return ms
  const reason = `it is a time such as 2026-11-22, '2026-11-22 19:04', 2026-11-22T19:04:05Z or @1795374245, not ${JSON.stringify(text)}`
  throw invalidOption('--time', reason)
}

function timeOf(text: string): number | undefined {
  const seconds = /^@(\d+(?:\.\d+)?)$/.exec(text)?.[1]
  if (seconds !== undefined) return Math.round(Number(seconds) * 1_000)
  const iso = ISO.exec(text)?.groups
  if (iso !== undefined) {
    const { year, month, day, time = '00:00', zone = '' } = iso
    // Date.parse() would read a date without a time as midnight UTC.
    return isDay(year, month, day)
      ? Date.parse(`${year}-${month}-${day}T${time}${withColon(zone)}`)
      : undefined
  }
  const digits = DIGITS.exec(text)?.groups
  if (digits !== undefined) {
    const { year, month, day, hour, minute, second = '00' } = digits
    return isDay(year, month, day)
      ? Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}`)
      : undefined
  }
  const words = WORDS.exec(text)?.groups
  if (words === undefined) return undefined
  const month = MONTHS.indexOf(words['month']!.toLowerCase()) + 1
  return isDay(words['year'], month, words['day']) ? Date.parse(text) : undefined
}

/** Rejects 30 February, which Date.parse() would turn into 2 March. */
function isDay(...[year, month, day]: (string | number | undefined)[]): boolean {
  return succeeds(() => new Temporal.PlainDate(Number(year), Number(month), Number(day)))
}

function withColon(zone: string): string {
  return zone.toUpperCase().replace(/^([+-]\d\d):?(\d\d)$/, '$1:$2')
}
