import { refuse } from '../../refusal.ts'
import { checked, failWhen, refuseWhen, unlessNull } from '../../values/checks.ts'
import { cast, constantOf, Value, type Operand } from '../../values/value.ts'
import { lambda, mapItems, reusing, withVariables } from '../../values/variables.ts'
import type { Call } from '../rule.ts'
import { partsOf } from './intervals.ts'
import { DAY, floored, ifFinite, microsOfSeconds, POSTGRES_EPOCH, SECOND, stampOf } from './micros.ts'
import { instantOf, localOf } from './zones.ts'

/** Calculations that take or give dates and timestamps. */

/** DuckDB's range of dates is wider. */
function withinRange(date: string): string {
  const isOutside = `isfinite(${date}) AND ${date} NOT BETWEEN '4714-11-24 (BC)' AND '5874897-12-31'`
  return checked(date, failWhen(isOutside, 'datetimeOverflow', 'date out of range'))
}

export function shiftedDate({ name }: Call, date: Value, days: Value): string {
  const result = `(${date} ${name} ${days})`
  return Math.abs(Number(days.facts.constant)) < 1e6 ? result : withinRange(result)
}

/** Months and then days move the local time. If that time occurs twice, DuckDB's own sum would keep the earlier offset. */
export function shiftedInstant({ name }: Call, instant: Value, interval: Value): Operand {
  const { months, days, micros } = partsOf(interval)
  const step = (start: Value, unit: string, count: string): Value => {
    const moved = (x: Value): Value => instantOf(`${localOf(x)} ${name} to_${unit}(${cast(count, 'int4')})`)
    if (interval.isConstant) return count === '0' ? start : moved(start)
    return new Value(`if(${count} = 0, ${start}, ${moved(start)})`, start.type)
  }
  const day = step(step(instant, 'months', months), 'days', days)
  return micros === '0' ? day.sql : `(${day} ${name} to_microseconds(${micros}))`
}

/** Its days have 24 hours in every zone. */
export function difference(_: Call, a: Value, b: Value): string {
  const inUtc = (x: Value): Operand => (x.type === 'timestamptz' ? stampOf(`epoch_us(${x})`, 'timestamp') : x)
  return ifFinite([a, b], `${inUtc(a)} - ${inUtc(b)}`)
}

export function age(a: Value, b: Value): string {
  const result = ifFinite([a, b], `age(${localOf(a)}, ${localOf(b)})`)
  if (a.type === 'timestamp') return result
  const isReversed = `if(${a} < ${b}, ${localOf(a)} > ${localOf(b)}, ${localOf(a)} < ${localOf(b)})`
  return checked(
    result,
    refuseWhen(isReversed, 'age() within the hour that a time zone repeats', 'subtract the times'),
  )
}

export function roundedTime({ type }: Call, time: Value, precision: Value): Operand {
  const places = Number(constantOf(precision, 'a precision')) - 6
  if (places >= 0) return time
  if (type === 'time') return timeOfDay(`round(epoch_us(${time}), ${places})`)
  return `coalesce(${stampOf(`round(epoch_us(${time}) - ${POSTGRES_EPOCH}, ${places}) + ${POSTGRES_EPOCH}`, type)}, ${time})`
}

/** The sum of a time and an interval never gives 24:00. */
export function timeOfDay(micros: string): string {
  return reusing([new Value(`(${micros})`, 'int8')], x =>
    checked(
      `TIME '00:00:00' + to_microseconds(${x})`,
      `WHEN ${x} = ${DAY} THEN TIME '24:00:00'`,
      failWhen(`${x} > ${DAY}`, 'datetimeOverflow', 'time field value out of range'),
    ),
  )
}

export function dateBin(_: Call, stride: Value, stamp: Value, origin: Value): string {
  return unlessNull(
    [stride, stamp, origin],
    checked(
      floored(stamp, `epoch_us(${stamp}) - epoch_us(${origin})`, `epoch_us(${stride})`),
      `WHEN isinf(${stamp}) THEN ${stamp}`,
      failWhen(`isinf(${origin})`, 'datetimeOverflow', 'origin out of range'),
      failWhen(`${partsOf(stride).months} <> 0`, 'notSupported', 'a stride cannot have months or years'),
      failWhen(`epoch_us(${stride}) <= 0`, 'datetimeOverflow', 'stride must be greater than zero'),
    ),
  )
}

/** A period may be given in either order. If one of its bounds is NULL, the other is its start. */
export function overlaps({ call }: Call, ...args: Value[]): string {
  const bounds = args.map((each, at) =>
    each.type === 'interval' ? call('+', [args[at - 1]!, each], args[0]!.type) : each,
  )
  return reusing(bounds, (a, b, c, d) => {
    const first = `least(${a}, ${b})`
    const second = `least(${c}, ${d})`
    const isInside = `${first} > ${second} AND ${first} < greatest(${c}, ${d}) OR ${second} > ${first} AND ${second} < greatest(${a}, ${b})`
    return `if(${isInside}, true, ${unlessNull([a, b, c, d], `${first} = ${second}`)})`
  })
}

/** Both databases add the step to the previous item, so a series from January 31 stays at the 28th or 29th. */
export function series({ type }: Call, from: Value, to: Value, step: Value): Value {
  const { months, days, micros } = partsOf(step)
  const isIrregular =
    type === 'timestamp'
      ? `least(${months}, ${days}, ${micros}) < 0 AND greatest(${months}, ${days}, ${micros}) > 0`
      : `abs(sign(${months})) + abs(sign(${days})) + abs(sign(${micros})) > 1`
  const items = new Value(
    unlessNull(
      [from, to],
      checked(
        ifFinite([from, to], `generate_series(${from}, ${to}, ${step})`),
        failWhen(`epoch_us(${step}) = 0`, 'invalidValue', 'step size cannot equal zero'),
        refuseWhen(isIrregular, 'a step that mixes months, days and hours', 'write it in one unit'),
      ),
    ),
    `_${type}`,
  )
  if (type === 'timestamp' || (months === '0' && days === '0')) return items
  // If a local time occurs twice, PostgreSQL steps to the later one.
  const resolved = withVariables([items, from, to, step], (list, start, end, stride) => {
    const later = mapItems(
      list,
      x =>
        new Value(
          `if(${x} = ${start} OR ${partsOf(stride).micros} <> 0, ${x}, ${instantOf(localOf(x))})`,
          type,
        ),
    )
    return `list_filter(${later}, ${lambda(x => `${x} <= greatest(${start}, ${end})`)})`
  })
  return new Value(resolved, items.shape)
}

/** DuckDB has a year 0, which is 1 BC. */
export function makeDate(year: Value, month: Value, day: Value): string {
  const date = `make_date(if(${year} < 0, ${year} + 1, ${year}), ${month}, ${day})`
  const isInvalid = `(${year} = 0 OR ${year} < -4713) AND ${date} IS NOT NULL`
  return checked(date, failWhen(isInvalid, 'datetimeOverflow', 'date field value out of range'))
}

export function makeTime(hour: Operand, minute: Operand, seconds: Operand): string {
  const micros = `(${cast(hour, 'int8')} * 60 + ${minute}) * 60 * ${SECOND} + ${microsOfSeconds(seconds)}`
  const isInvalid = `least(${hour}, ${minute}, ${seconds}) < 0 OR ${minute} > 59 OR ${seconds} > 60`
  return unlessNull(
    [hour, minute, seconds],
    checked(timeOfDay(micros), failWhen(isInvalid, 'datetimeOverflow', 'time field value out of range')),
  )
}

export function makeTimestamp({ type }: Call, ...args: Value[]): string {
  const [year, month, day, hour, minute, seconds, zone] = args
  // Here alone, an offset counts eastward.
  if (/^[-+\d]/.test(zone?.facts.constant ?? ''))
    refuse('an offset in make_timestamptz', 'use the name of a zone')
  const local = `(${makeDate(year!, month!, day!)} + ${makeTime(hour!, minute!, seconds!)})`
  return unlessNull(args, type === 'timestamp' ? local : instantOf(local, zone))
}

export function fromUnixTime({ type }: Call, seconds: Value): string {
  const micros = `${microsOfSeconds(`(${seconds} - ${POSTGRES_EPOCH / SECOND})`)} + ${POSTGRES_EPOCH}`
  return checked(
    cast(`CASE WHEN ${seconds} > 0 THEN 'infinity' WHEN ${seconds} < 0 THEN '-infinity' END`, type),
    `WHEN ${seconds} BETWEEN -210866803200 AND 9.2e12 THEN ${stampOf(micros, type)}`,
    failWhen(`NOT isinf(${seconds})`, 'datetimeOverflow', 'timestamp out of range'),
  )
}
