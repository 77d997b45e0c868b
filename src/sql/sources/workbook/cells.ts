import { format, getFormatInfo } from 'numfmt'

export type ValueKind =
  | 'text'
  | 'boolean'
  /** A whole number that DOUBLE holds exactly. */
  | 'whole'
  /** One that only BIGINT holds. */
  | 'long'
  /** One that neither holds. */
  | 'huge'
  | 'double'
  | 'date'
  | 'timestamp'
  | 'time'
  | 'duration'
  /** Parquet cannot hold it. */
  | 'negative duration'

/** A cell that is not empty. An `uncomputed` one has a formula and no result. */
export interface Cell {
  kind: ValueKind | 'error' | 'uncomputed'
  /** DuckDB casts it to the type of the kind without loss. */
  text: string
  /** Why the value may not be what the author saw. */
  caveat?: 'placeholder' | 'no date' | 'rounded'
  /** Its formula adds up a column. */
  isSum?: boolean
}

/** What a number means in a format. `padded` has the pattern of one that adds leading zeros. */
export type NumberStyle = 'number' | 'date' | 'datetime' | 'time' | 'elapsed' | { padded: string }

/** Formats that files name by number alone (ECMA-376 part 1, 18.8.30), with the East Asian and Thai ones. */
const BUILT_IN: readonly [NumberStyle, number[]][] = [
  ['date', [14, 15, 16, 17, 27, 28, 29, 30, 31, 36, 50, 51, 52, 53, 54, 57, 58, 71, 72, 73, 74, 81]],
  ['datetime', [22, 77]],
  ['time', [18, 19, 20, 21, 32, 33, 34, 35, 45, 47, 55, 56, 75, 76, 78, 80]],
  ['elapsed', [46, 79]],
]

export function numberStyle(formatId: number, pattern: string | undefined): NumberStyle {
  if (pattern === undefined) return BUILT_IN.find(([, ids]) => ids.includes(formatId))?.[0] ?? 'number'
  const bare = pattern.replaceAll(/"[^"]*"|[\\_*].|\[(?![hms]+\])[^\]]*\]/gi, '')
  if (bare.includes('[')) return 'elapsed'
  let type: string
  try {
    // Spreadsheets show milliseconds at most, but programs write patterns with microseconds.
    type = getFormatInfo(pattern.replace(/(?<=s\.000)0+/i, '')).type
  } catch {
    // Programs write patterns that Excel would not, such as `0.00 USD`.
    return /yy|dd/i.test(bare) ? 'date' : 'number'
  }
  if (type === 'date' || type === 'datetime' || type === 'time') return type
  if (type === 'fraction') return 'number'
  return /^0[0#]+(?:;|$)/.test(bare.replaceAll(/[-+ ()/]/g, '')) ? { padded: pattern } : 'number'
}

const DAY_MS = 86_400_000
const EPOCH_MS = { 1900: Date.UTC(1899, 11, 30), 1904: Date.UTC(1904, 0, 1) } as const
const DATES_MS = { first: Date.parse('0001-01-01T00:00Z'), end: Date.UTC(10_000, 0, 1) } as const
/** The 1900 system counts a 29 February 1900, which did not exist. */
const LEAP_DAY_1900 = 60
/** A smaller number with a time format is a duration, and a larger one includes a date. */
const DURATION_DAYS_MAX = 366
const DECIMAL = /^[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?$/i
/** Up to 22 digits, which use all the precision that a spreadsheet has. */
const ROUNDED_ID = /^\d\.\d{13,}e\+(?:1\d|2[01])$/

export type DateSystem = keyof typeof EPOCH_MS

/** @param stored The number as the file has it. */
export function numberCell(stored: string, style: NumberStyle, system: DateSystem): Cell {
  const value = Number(stored)
  if (!DECIMAL.test(stored) || !Number.isFinite(value)) return { kind: 'text', text: stored }
  if (typeof style === 'object' && Number.isSafeInteger(value) && value >= 0)
    return { kind: 'text', text: format(style.padded, value, { nbsp: false, throws: false }) || stored }
  if (typeof style === 'object' || style === 'number') return plainNumber(stored, value)
  return temporal(value, style, system) ?? { ...plainNumber(stored, value), caveat: 'no date' }
}

function plainNumber(stored: string, value: number): Cell {
  if (Number.isSafeInteger(value)) return { kind: 'whole', text: String(value) }
  const digits = /^([-+]?\d+)(?:\.0*)?$/.exec(stored)?.[1]
  if (digits === undefined) {
    const cell: Cell = { kind: 'double', text: String(value) }
    return Number.isInteger(value) && ROUNDED_ID.test(value.toExponential())
      ? { ...cell, caveat: 'rounded' }
      : cell
  }
  const exact = BigInt(digits)
  return { kind: BigInt.asIntN(64, exact) === exact ? 'long' : 'huge', text: String(exact) }
}

/** Rounds to the millisecond, as spreadsheets do: a fraction of a day has no exact form. */
function temporal(days: number, style: NumberStyle, system: DateSystem): Cell | undefined {
  const ms = Math.round(days * DAY_MS)
  if (Math.abs(ms) > DATES_MS.end) return undefined
  const isOfDay = ms >= 0 && ms < DAY_MS
  if (style === 'elapsed' || (style === 'time' && days < DURATION_DAYS_MAX)) {
    if (ms < 0) return { kind: 'negative duration', text: `-${clockText(-ms)}` }
    return { kind: style === 'time' && isOfDay ? 'time' : 'duration', text: clockText(ms) }
  }
  let sinceEpochMs = ms
  if (system === 1900) {
    if (isOfDay) return ms === 0 ? undefined : { kind: 'time', text: clockText(ms) }
    if (Math.floor(days) === LEAP_DAY_1900) return undefined
    if (days > 0 && days < LEAP_DAY_1900) sinceEpochMs += DAY_MS
  }
  return instant(EPOCH_MS[system] + sinceEpochMs, style !== 'datetime')
}

function instant(ms: number, mayBeDate: boolean): Cell | undefined {
  if (!(ms >= DATES_MS.first && ms < DATES_MS.end)) return undefined
  const iso = new Date(ms).toISOString()
  if (mayBeDate && ms % DAY_MS === 0) return { kind: 'date', text: iso.slice(0, 10) }
  return { kind: 'timestamp', text: iso.replace('T', ' ').replace(/(?:\.000)?Z$/, '') }
}

function clockText(ms: number): string {
  const hours = String(Math.floor(ms / 3_600_000)).padStart(2, '0')
  const rest = new Date(ms % DAY_MS).toISOString().slice(13, -1).replace('.000', '')
  return hours + rest
}

/** A cell of the type `d`, which has ISO 8601 text. Text with a zone offset stays text. */
export function isoCell(stored: string, style: NumberStyle): Cell {
  const time = /^T?((?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d{1,6})?)Z?$/
  const [, day = '', rest = stored] = /^(\d{4}-\d\d-\d\d)(.*)$/.exec(stored) ?? []
  const clock = rest === '' ? '00:00:00' : time.exec(rest)?.[1]
  if (clock === undefined || (day !== '' && instant(Date.parse(day), true)?.text !== day))
    return { kind: 'text', text: stored }
  if (day === '' || (style === 'time' && day < '1900')) return { kind: 'time', text: clock }
  if (style !== 'datetime' && !/[1-9]/.test(clock)) return { kind: 'date', text: day }
  return { kind: 'timestamp', text: `${day} ${clock}` }
}
