import { dateWithRemainder } from '../../../../base/values/date-remainder.ts'

const ISO = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)?)?$/
/** The usual times in UTC, whose fields have fixed positions and valid ranges. */
const USUAL_ISO =
  /^[1-9]\d{3}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])(?:[T ](?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d{3,9})?Z?)?$/
const DAY_MS = 86_400_000
/** The serial number of 1970-01-01 in spreadsheets. */
const SERIAL_OF_EPOCH = 25_569
const MONTHS = 'january february march april may june july august september october november december'.split(
  ' ',
)

/** The fields of `strptime` that a format may have. */
const FIELDS: Readonly<Record<string, string>> = {
  Y: '(?<year>\\d{4})',
  y: '(?<shortYear>\\d\\d)',
  m: '(?<month>\\d\\d?)',
  b: '(?<monthName>[a-z]{3,9})',
  B: '(?<monthName>[a-z]{3,9})',
  d: '(?<day>\\d\\d?)',
  H: '(?<hour>[01]?\\d|2[0-3])',
  I: '(?<halfHour>0?[1-9]|1[0-2])',
  p: '(?<half>[ap])m',
  M: '(?<minute>[0-5]\\d)',
  S: '(?<second>[0-5]\\d)',
  f: '(?<fraction>\\d+)',
  z: '(?<zone>Z|[+-]\\d\\d(?::?\\d\\d)?)',
}

export function hasIsoForm(text: string): boolean {
  return ISO.test(text)
}

/** Parses ISO 8601. Times without a zone are UTC, regardless of the local time zone. */
export function readIsoDate(text: string): Date | undefined {
  const isUsual = USUAL_ISO.test(text)
  if (!isUsual && !ISO.test(text)) return undefined
  const year = digitsAt(text, 0, 4)
  const month = digitsAt(text, 5, 2)
  const day = digitsAt(text, 8, 2)
  // V8 would read 0001-01-00 as a date in another notation.
  if (month < 1 || month > 12 || ((day < 1 || day > 28) && !isDay(year, month, day))) return undefined
  if (isUsual) return new Date(Date.UTC(year, month - 1, day) + timeOfDayMs(text))
  const iso = text.replace(' ', 'T')
  const hasZone = iso.length === 10 || /[Z+-]/.test(iso.slice(16))
  const date = new Date(hasZone ? iso : `${iso}Z`)
  return Number.isNaN(date.getTime()) ? undefined : date
}

/** Gives a date the digits that its text has after the milliseconds. */
export function withRemainderOf(text: string, date: Date): Date {
  // This spares most times the pattern.
  if (!/\d/.test(text[text.lastIndexOf('.') + 4] ?? '')) return date
  const digits = /:\d\d\.\d{3}(\d{1,6})/.exec(text)?.[1]
  return digits === undefined ? date : dateWithRemainder(date.getTime(), Number(digits.padEnd(6, '0')))
}

/** @param text Matches `USUAL_ISO`. */
function timeOfDayMs(text: string): number {
  if (text.length === 10) return 0
  const seconds = 3_600 * digitsAt(text, 11, 2) + 60 * digitsAt(text, 14, 2) + digitsAt(text, 17, 2)
  return 1_000 * seconds + (text.length > 20 ? digitsAt(text, 20, 3) : 0)
}

function digitsAt(text: string, start: number, count: number): number {
  let value = 0
  for (let at = start; at < start + count; at++) value = 10 * value + text.charCodeAt(at) - 0x30
  return value
}

/** Rewrites the zones that databases print, `+01` and ` UTC`, as ISO 8601 has them. */
export function withIsoZone(text: string): string {
  return text
    .replace(/ UTC$/, 'Z')
    .replace(
      /(:\d\d(?:\.\d+)?) ?([+-]\d\d):?(\d\d)?$/,
      (_, time: string, hours: string, minutes: string = '00') => `${time}${hours}:${minutes}`,
    )
}

/** Why a `dateFormat` cannot be used; undefined if it can. */
export function dateFormatFault(format: string): string | undefined {
  if (format === 'excel') return undefined
  const fields = Array.from(format.matchAll(/%(.?)/g), ([, field]) => field!)
  const unknown = fields.find(field => !Object.hasOwn(FIELDS, field))
  if (unknown !== undefined)
    return `%${unknown} is none of ${Object.keys(FIELDS)
      .map(field => `%${field}`)
      .join(' ')}`
  const count = (some: string): number => fields.filter(field => some.includes(field)).length
  if (['Yy', 'mbB', 'd'].some(some => count(some) !== 1) || new Set(fields).size < fields.length)
    return `it needs a year, a month and a day, each once, as in '%d.%m.%Y'`
  return count('I') === count('p') ? undefined : '%I and %p go together'
}

/** @param format With the fields of `strptime`. */
export function dateReader(format: string): (text: string) => Date | undefined {
  const source = format.replaceAll(/%(.)|[^\w ]/g, (found, field?: string) =>
    field === undefined ? `\\${found}` : FIELDS[field]!,
  )
  const pattern = new RegExp(`^${source}$`, 'i')
  return text => {
    const fields = pattern.exec(text)?.groups
    return fields === undefined ? undefined : dateOf(fields)
  }
}

function dateOf(fields: Partial<Record<string, string>>): Date | undefined {
  const { year, shortYear, month, monthName, day, hour = '0', halfHour, half } = fields
  const { minute = '00', second = '00', fraction = '0', zone = 'Z' } = fields
  // As in POSIX, short years run from 1969 to 2068.
  const fullYear = year ?? Number(shortYear) + (Number(shortYear) < 69 ? 2000 : 1900)
  const monthNumber = month ?? MONTHS.findIndex(name => name.startsWith(monthName!.toLowerCase())) + 1
  const hours =
    halfHour === undefined ? hour : (Number(halfHour) % 12) + (half?.toLowerCase() === 'p' ? 12 : 0)
  const two = (value: string | number): string => String(value).padStart(2, '0')
  const time = `${two(hours)}:${minute}:${second}.${fraction}${zone.toUpperCase()}`
  return readIsoDate(withIsoZone(`${fullYear}-${two(monthNumber)}-${two(day!)}T${time}`))
}

/** Parses a spreadsheet serial date from March 1900 on. Earlier ones are skewed by Excel's 1900 leap year bug. */
export function readSerial(text: string): Date | undefined {
  if (!/^\d{2,7}(?:[.,]\d+)?$/.test(text)) return undefined
  const days = Number(text.replace(',', '.'))
  return days > 60 ? new Date(Math.round((days - SERIAL_OF_EPOCH) * DAY_MS)) : undefined
}

/** `Date` would roll 2025-02-30 over into March. */
function isDay(year: number, month: number, day: number): boolean {
  return new Date(Date.UTC(2000 + (year % 400), month - 1, day)).getUTCDate() === day
}
