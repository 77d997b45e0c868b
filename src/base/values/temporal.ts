import { inspect } from 'node:util'
import { orUndefined, succeeds } from '../fallbacks.ts'

/**
 * The eight types of `Temporal` as values. Node neither clones, compares nor prints their content, so all of that comes
 * from this table. No exported type names `Temporal`, which the `lib` of a program may lack.
 */

/** A `Temporal` value of one of these types. */
export interface TemporalOf<Name extends string> {
  /** Names the type. */
  readonly [Symbol.toStringTag]: `Temporal.${Name}`
  /** Its text in ISO 8601. */
  toJSON(): string
}

/** The types that name a day or a moment. */
type TimeName = 'PlainDate' | 'PlainDateTime' | 'Instant' | 'ZonedDateTime'

/** All eight types. */
type TemporalName = TimeName | 'PlainTime' | 'PlainYearMonth' | 'PlainMonthDay' | 'Duration'

/** The `Temporal` values that are saved as dates and timestamps. */
export type TemporalTime = TemporalOf<TimeName>

/** A value of any type of `Temporal`. */
export type TemporalValue = TemporalOf<TemporalName>

/** One of the types. Its methods take only values of that type. */
export interface TemporalType<T = TemporalValue> {
  name: TemporalName
  /** A getter that throws for any other object. */
  brand: string
  /** The kind of its SQL type as a parameter. */
  sql: 'date' | 'timestamp' | 'timestamptz' | 'time' | 'interval' | 'text'
  /** A text from which `parse` makes the same value. Stored rows hold it. */
  print(value: T): string
  parse(text: string): T
  /** A text that is the same for equal values, and has their order. What follows a space only breaks ties. */
  key(value: T): string
  /** Since 1970, where a time without a zone is in UTC; or since midnight; or of a duration's hours and smaller units. */
  nanoseconds?(value: T): bigint
  /** The other units of a duration. */
  monthsAndDays?(value: T): [months: number, days: number]
}

const DAY_NS = 86_400_000_000_000n
/** The average in the Gregorian calendar. */
const MONTH_NS = 2_629_746_000_000_000n
/** Added to any year, instant or duration, these give positive numbers of one length. */
const OFFSET = { year: 2e6, instant: 2n * 10n ** 22n, duration: 2n * 10n ** 27n } as const
const CLOCK_UNITS = {
  hours: 3_600_000_000_000n,
  minutes: 60_000_000_000n,
  seconds: 1_000_000_000n,
  milliseconds: 1_000_000n,
  microseconds: 1_000n,
  nanoseconds: 1n,
} as const
const DURATION_UNITS = ['years', 'months', 'weeks', 'days', ...Object.keys(CLOCK_UNITS)]

/** In the order in which the types sort. Stored rows name a type by its index. */
export const TEMPORAL_TYPES: readonly TemporalType[] = [
  {
    name: 'Instant',
    brand: 'epochMilliseconds',
    sql: 'timestamptz',
    print: value => String(value.epochNanoseconds),
    parse: text => new Temporal.Instant(BigInt(text)),
    key: value => String(OFFSET.instant + value.epochNanoseconds),
    nanoseconds: value => value.epochNanoseconds,
  } satisfies TemporalType<Temporal.Instant>,
  {
    name: 'ZonedDateTime',
    brand: 'epochMilliseconds',
    sql: 'timestamptz',
    // ISO text has an offset, which a peer with other rules for the zone would refuse.
    print: value => `${value.epochNanoseconds} ${value.timeZoneId} ${value.calendarId}`,
    parse(text) {
      const [nanoseconds = '', zone = '', calendar] = text.split(' ')
      return new Temporal.ZonedDateTime(BigInt(nanoseconds), zone, calendar)
    },
    key: value =>
      `${OFFSET.instant + value.epochNanoseconds} ${primaryZone(value.timeZoneId)} ${value.calendarId}`,
    nanoseconds: value => value.epochNanoseconds,
  } satisfies TemporalType<Temporal.ZonedDateTime>,
  {
    name: 'PlainDate',
    brand: 'calendarId',
    sql: 'date',
    print: isoText,
    parse: text => Temporal.PlainDate.from(text),
    key: value => dateKey(isoText(value)),
    nanoseconds: utcNanoseconds,
  } satisfies TemporalType<Temporal.PlainDate>,
  {
    name: 'PlainDateTime',
    brand: 'calendarId',
    sql: 'timestamp',
    print: isoText,
    parse: text => Temporal.PlainDateTime.from(text),
    key: value => dateKey(isoText(value)),
    nanoseconds: utcNanoseconds,
  } satisfies TemporalType<Temporal.PlainDateTime>,
  {
    name: 'PlainTime',
    brand: 'hour',
    sql: 'time',
    print: isoText,
    parse: text => Temporal.PlainTime.from(text),
    key: isoText,
    nanoseconds: value => clockNanoseconds(value.since('00:00')),
  } satisfies TemporalType<Temporal.PlainTime>,
  {
    name: 'PlainYearMonth',
    brand: 'calendarId',
    sql: 'text',
    print: withReferenceDate,
    parse(text) {
      const { year, month, day, calendar } = isoFields(text)
      return new Temporal.PlainYearMonth(year, month, calendar, day)
    },
    key: value => dateKey(withReferenceDate(value)),
  } satisfies TemporalType<Temporal.PlainYearMonth>,
  {
    name: 'PlainMonthDay',
    brand: 'calendarId',
    sql: 'text',
    print: withReferenceDate,
    parse(text) {
      const { year, month, day, calendar } = isoFields(text)
      return new Temporal.PlainMonthDay(month, day, calendar, year)
    },
    key: value => dateKey(withReferenceDate(value)),
  } satisfies TemporalType<Temporal.PlainMonthDay>,
  {
    name: 'Duration',
    brand: 'sign',
    sql: 'interval',
    // ISO text would turn 1500 milliseconds into a second and 500.
    print: value => DURATION_UNITS.map(unit => Reflect.get(value, unit)).join(),
    parse: text => new Temporal.Duration(...text.split(',').map(Number)),
    key(value) {
      const { years, months, weeks, days } = value
      const length = BigInt(12 * years + months) * MONTH_NS + BigInt(7 * weeks + days) * DAY_NS
      return `${OFFSET.duration + length + clockNanoseconds(value)} ${years} ${months}`
    },
    nanoseconds: clockNanoseconds,
    monthsAndDays: ({ years, months, weeks, days }) => [12 * years + months, 7 * weeks + days],
  } satisfies TemporalType<Temporal.Duration>,
]

const BY_TAG = new Map<unknown, TemporalType>(TEMPORAL_TYPES.map(type => [`Temporal.${type.name}`, type]))

/** Accepts the values of every realm, but not those of a polyfill, which are instances of a package's classes. */
export function isTemporal(value: unknown): value is TemporalValue {
  if (typeof value !== 'object' || value === null || !(Symbol.toStringTag in value)) return false
  const type = BY_TAG.get(value[Symbol.toStringTag])
  return type !== undefined && succeeds(() => Reflect.get(Temporal[type.name].prototype, type.brand, value))
}

export function temporalType(value: TemporalValue): TemporalType {
  return BY_TAG.get(value[Symbol.toStringTag])!
}

export function isTemporalTime(value: unknown): value is TemporalTime {
  if (!isTemporal(value)) return false
  const { sql } = temporalType(value)
  return sql === 'date' || sql === 'timestamp' || sql === 'timestamptz'
}

/** The type and the exact content of a value. */
export function encodeTemporal(value: TemporalValue): string {
  const type = temporalType(value)
  return TEMPORAL_TYPES.indexOf(type) + type.print(value)
}

/** @throws RangeError or SyntaxError unless `encodeTemporal` wrote the text */
export function decodeTemporal(text: string): TemporalValue {
  const type = TEMPORAL_TYPES[Number.parseInt(text.charAt(0))]
  if (type === undefined) throw new RangeError('an unknown type of Temporal')
  return type.parse(text.slice(1))
}

/** Like a type's `key`, for values of all types. */
export function temporalKey(value: TemporalValue): string {
  const type = temporalType(value)
  return TEMPORAL_TYPES.indexOf(type) + type.key(value)
}

/** The part of a key to hash. Peers may disagree on the primary name of a zone. */
export function hashedKey(value: TemporalValue): string {
  return temporalKey(value).split(' ', 1)[0]!
}

/** A type's `nanoseconds` in the microseconds of SQL and Parquet. As in Spark, they are rounded down. */
export function microsecondsOf(value: TemporalValue): bigint {
  return roundedDown(nanosecondsOf(value), 1_000n)
}

/** Whether `microsecondsOf` drops digits. */
export function hasNanoseconds(value: TemporalValue): boolean {
  return nanosecondsOf(value) % 1_000n !== 0n
}

/** The `Date` that SQL returns for a time, and the nanoseconds that it lacks. */
export function asDate(value: TemporalTime): { date: Date; restNs: number } {
  const nanoseconds = nanosecondsOf(value)
  const ms = roundedDown(nanoseconds, 1_000_000n)
  return { date: new Date(Number(ms)), restNs: Number(nanoseconds - ms * 1_000_000n) }
}

export function describeTemporal(value: TemporalValue): string {
  return `${value[Symbol.toStringTag]} ${value.toJSON()}`
}

/** Makes `inspect` and `console.log` print the content of these values. Only for the processes and threads of Shoal. */
export function inspectTemporalValues(): void {
  for (const { name } of TEMPORAL_TYPES)
    Object.defineProperty(Temporal[name].prototype, inspect.custom, {
      configurable: true,
      writable: true,
      value(this: object) {
        return isTemporal(this) ? describeTemporal(this) : this
      },
    })
}

function nanosecondsOf(value: TemporalValue): bigint {
  return temporalType(value).nanoseconds?.(value) ?? 0n
}

/** The first and the last day of these types reach beyond the instants. */
function utcNanoseconds(value: Temporal.PlainDate | Temporal.PlainDateTime): bigint {
  const exact = orUndefined(() => value.toZonedDateTime('UTC').epochNanoseconds)
  if (exact !== undefined) return exact
  const days = value.withCalendar('iso8601').year < 0 ? 1 : -1
  return value.add({ days }).toZonedDateTime('UTC').epochNanoseconds - BigInt(days) * DAY_NS
}

function roundedDown(count: bigint, unit: bigint): bigint {
  return count / unit - (count % unit < 0n ? 1n : 0n)
}

function clockNanoseconds(duration: Temporal.Duration): bigint {
  let sum = 0n
  for (const [unit, length] of Object.entries(CLOCK_UNITS))
    sum += BigInt(Reflect.get(duration, unit)) * length
  return sum
}

/** A subclass may print less. */
function isoText(value: TemporalValue, options?: object): string {
  return Reflect.apply(Reflect.get(Temporal[temporalType(value).name].prototype, 'toString'), value, [
    options,
  ])
}

/** ISO text sorts by time, but for years with a sign and for the calendar that may follow. */
function dateKey(text: string): string {
  const yearEnd = text.indexOf('-', 1)
  return OFFSET.year + Number(text.slice(0, yearEnd)) + text.slice(yearEnd).replace('[', ' ')
}

/** A month and a day of the year each hold a whole ISO date, which `equals` compares and `from` would replace. */
function withReferenceDate(value: TemporalValue): string {
  return isoText(value, { calendarName: 'always' })
}

function isoFields(text: string): { year: number; month: number; day: number; calendar: string } {
  const [, year, month, day, calendar = ''] = /^(.+)-(\d\d)-(\d\d)\[u-ca=(.+)\]$/.exec(text) ?? []
  return { year: Number(year), month: Number(month), day: Number(day), calendar }
}

const primaryZones = new Map<string, string>()

/** One name for all those of a zone, such as Asia/Calcutta and Asia/Kolkata, which `equals` does not tell apart. */
function primaryZone(id: string): string {
  if (!primaryZones.has(id)) {
    const time = new Temporal.ZonedDateTime(0n, id)
    const zones = ['UTC', ...Intl.supportedValuesOf('timeZone')]
    primaryZones.set(id, zones.find(zone => time.withTimeZone(zone).equals(time)) ?? id)
  }
  return primaryZones.get(id)!
}
