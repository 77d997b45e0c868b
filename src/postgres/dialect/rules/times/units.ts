import { exact } from '../../../../sql/serving.ts'
import { refuse } from '../../refusal.ts'
import { cast, constantOf, Value, type Operand } from '../../values/value.ts'
import type { Call } from '../rule.ts'
import { unoptimized } from './comparable.ts'
import { partsOf, truncatedInterval } from './intervals.ts'
import { DAY, floored, HOUR, ifFinite, MINUTE, SECOND } from './micros.ts'
import { instantOf, localOf, offsetSeconds } from './zones.ts'

/** `extract`, `date_part` and `date_trunc`. */

interface Unit {
  /** The types from which it can be extracted. */
  of: readonly string[]
  aliases?: string
  /** Its length, if that is fixed. */
  micros?: number
  months?: number
  /** Gives an integer. @default DuckDB's function of that name, on the local time */
  read?: (time: Value) => string
  /** How many digits of that integer are decimals. */
  scale?: number
  /** It is infinite for an infinite date, where the others are NULL. */
  grows?: boolean
}

const DATES = ['date', 'timestamp', 'timestamptz']
const CALENDARS = [...DATES, 'interval']
const CLOCKS = ['time', 'timestamp', 'timestamptz', 'interval']
const microsecond = (time: Value): string => `microsecond(${localOf(time)})`

const UNITS = new Map(
  Object.entries<Unit>({
    microsecond: { of: CLOCKS, aliases: 'microseconds us usec usecs', micros: 1 },
    millisecond: {
      of: CLOCKS,
      aliases: 'milliseconds ms msec msecs',
      micros: 1_000,
      read: microsecond,
      scale: 3,
    },
    second: { of: CLOCKS, aliases: 'seconds s sec secs', micros: SECOND, read: microsecond, scale: 6 },
    minute: { of: CLOCKS, aliases: 'minutes m min mins', micros: MINUTE },
    hour: { of: CLOCKS, aliases: 'hours h hr hrs', micros: HOUR },
    day: { of: CALENDARS, aliases: 'days d' },
    week: { of: DATES, aliases: 'weeks w' },
    month: { of: CALENDARS, aliases: 'months mon mons', months: 1 },
    quarter: { of: DATES, aliases: 'qtr', months: 3 },
    year: { of: CALENDARS, aliases: 'years y yr yrs', months: 12, read: yearOf, grows: true },
    decade: {
      of: DATES,
      aliases: 'decades',
      months: 120,
      read: a => `floor(year(${localOf(a)}) / 10)`,
      grows: true,
    },
    century: { of: CALENDARS, aliases: 'centuries', months: 1_200, grows: true },
    millennium: { of: CALENDARS, aliases: 'millennia', months: 12_000, grows: true },
    dow: { of: DATES, read: a => `dayofweek(${localOf(a)})` },
    doy: { of: DATES, read: a => `dayofyear(${localOf(a)})` },
    isodow: { of: DATES },
    isoyear: { of: DATES, read: isoYearOf, grows: true },
    epoch: { of: [...CLOCKS, 'date'], read: epochOf, scale: 6, grows: true },
    timezone: { of: ['timestamptz'], read: offsetSeconds },
    timezone_hour: { of: ['timestamptz'], read: a => `(${offsetSeconds(a)} // 3600)` },
    timezone_minute: { of: ['timestamptz'], read: a => `(${offsetSeconds(a)} // 60 % 60)` },
  }),
)

function unitOf(given: Value): Unit & { name: string } {
  const written = constantOf(given, 'a unit').toLowerCase()
  for (const [name, unit] of UNITS)
    if (name === written || unit.aliases?.split(' ').includes(written)) return { name, ...unit }
  return refuse(`the unit "${written}"`)
}

/** PostgreSQL has no year 0. */
export function yearOf(time: Value): string {
  if (time.type === 'interval') return `year(${time})`
  return `(year(${localOf(time)}) - ${cast(`${time} < '0001-01-01'`, 'int4')})`
}

/** The first week of the year 1 begins on January 1. */
export function isoYearOf(time: Value): string {
  return `(isoyear(${localOf(time)}) - ${cast(`${time} < '0001-01-01'`, 'int4')})`
}

/** Here the year of an interval has 365.25 days. A date has no decimals. */
function epochOf(time: Value): string {
  if (time.type === 'date') return `epoch(${time})`
  return time.type === 'interval'
    ? `(epoch_us(${time}) + year(${time}) * ${5.25 * DAY})`
    : `epoch_us(${time})`
}

function fieldOf(given: Value, time: Value): { name: string; digits: string; scale: number; grows: boolean } {
  const { name, of, read, scale = 0, grows = false } = unitOf(given)
  if (!of.includes(time.type)) refuse(`the unit "${name}" of the type ${time.type}`)
  const digits = read?.(time) ?? `${name}(${localOf(time)})`
  return { name, digits, scale: time.type === 'date' ? 0 : scale, grows: grows && DATES.includes(time.type) }
}

export function extract({ call }: Call, unit: Value, time: Value): Value {
  const { name, digits, scale, grows } = fieldOf(unit, time)
  const type = name === 'epoch' ? 'int8' : 'int4'
  const integer = new Value(cast(grows ? ifFinite([time], digits) : digits, type), type)
  if (scale === 0) return call('numeric', [integer], 'numeric')
  const fraction = exact.fractionOfSql(`CAST(${integer} AS HUGEINT)`, scale)
  return new Value(
    `(CAST(${integer} AS DECIMAL(19, 0)) * 0.${'1'.padStart(scale, '0')})`,
    { type: 'numeric', scale },
    { fraction },
  )
}

/** The terms are added in PostgreSQL's order, which decides the last digit. */
export function datePart(_: Call, unit: Value, given: Value): string {
  const time = given.type === 'date' ? new Value(cast(given, 'timestamp'), 'timestamp') : given
  const { name, digits, scale, grows } = fieldOf(unit, time)
  if (name === 'epoch' && time.type === 'interval')
    return `(${partsOf(time).micros} / ${SECOND} + year(${time}) * 31557600 + month(${time}) * 2592000 + day(${time}) * 86400)`
  if (name !== 'epoch' && scale > 0)
    return `(${digits} // ${SECOND} * ${10 ** (6 - scale)} + ${digits} % ${SECOND} / ${10 ** scale})`
  const number = scale === 0 ? cast(digits, 'float8') : `(${digits} / ${SECOND})`
  return grows ? `if(isinf(${time}), ${cast(cast(time, 'text'), 'float8')}, ${number})` : number
}

export function dateTrunc({ type }: Call, given: Value, time: Value, zone?: Value): Operand {
  const unit = unitOf(given)
  const { name, micros, months = 0 } = unit
  if (!(micros || months || name === 'day' || (name === 'week' && type !== 'interval')))
    refuse(`date_trunc of the type ${type} to the unit "${name}"`)
  if (type === 'interval') return truncatedInterval(time, unit)
  const local = localOf(time, zone)
  if (type === 'timestamptz' && micros) {
    // The offset stays, so the two hours of an overlap remain apart.
    const start = floored(time, `epoch_us(${local})`, micros)
    return zone && !zone.isConstant ? `if(${zone} IS NULL, NULL, ${start})` : start
  }
  const start = months > 12 ? startOfYears(local, months / 12) : `date_trunc('${name}', ${local})`
  return type === 'timestamp' ? unoptimized(start) : instantOf(start, zone)
}

/** Decades begin with a year that ends in 0, and longer periods one year later. */
function startOfYears(local: Value, years: number): string {
  const first = years === 10 ? 0 : 1
  const year = cast(`floor((year(${local}) - ${first}) / ${years}) * ${years} + ${first}`, 'int4')
  return `coalesce(${cast(`make_date(${year}, 1, 1)`, 'timestamp')}, ${local})`
}
