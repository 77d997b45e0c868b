import { failure } from '../../../errors.ts'
import { refuse } from '../../refusal.ts'
import { checked, failWhen } from '../../values/checks.ts'
import { cast, constantOf, Value } from '../../values/value.ts'
import { lambda, withVariables } from '../../values/variables.ts'
import type { Call } from '../rule.ts'
import { DAY, HOUR, microsOfSeconds, MINUTE, SECOND } from './micros.ts'

/** Both databases hold an interval as three independent numbers. Its `epoch_us` has months of 30 days, by which PostgreSQL compares. */
interface Parts {
  months: string
  days: string
  micros: string
}

/** The parts of a constant are plain numbers. */
export function partsOf(interval: Value): Parts {
  const [
    months = `(12 * year(${interval}) + month(${interval}))`,
    days = `day(${interval})`,
    micros = `(${HOUR} * hour(${interval}) + ${MINUTE} * minute(${interval}) + microsecond(${interval}))`,
  ] = interval.facts.constant?.match(/-?\d+/g) ?? []
  return { months, days, micros }
}

function intervalOf({ months, days, micros }: Parts): string {
  return `(to_months(${cast(months, 'int4')}) + to_days(${cast(days, 'int4')}) + to_microseconds(${cast(micros, 'int8')}))`
}

export function makeInterval(_: Call, ...args: Value[]): string {
  const units = ['years', 'months', 'weeks', 'days', 'hours', 'minutes']
  const terms = args.flatMap((arg, at) => {
    if (arg.type === 'default') return []
    return at < units.length ? `to_${units[at]!}(${arg})` : `to_microseconds(${microsOfSeconds(arg)})`
  })
  return `(${terms.join(' + ') || 'to_days(0)'})`
}

export function justifyHours(interval: Value): string {
  const { months, days, micros } = partsOf(interval)
  const total = `(${days} * ${DAY} + ${micros})`
  return intervalOf({ months, days: `${total} // ${DAY}`, micros: `${total} % ${DAY}` })
}

export function justifyDays(interval: Value): string {
  const { months, days, micros } = partsOf(interval)
  const total = `(${months} * 30 + ${days})`
  return intervalOf({ months: `${total} // 30`, days: `${total} % 30`, micros })
}

export function justifyInterval(interval: Value): string {
  const total = `epoch_us(${interval})`
  return intervalOf({
    months: `${total} // ${30 * DAY}`,
    days: `${total} // ${DAY} % 30`,
    micros: `${total} % ${DAY}`,
  })
}

/** The modifier has a bit for each field in its upper half, and the precision in the lower. */
export function roundedInterval(_: Call, interval: Value, modifier: Value): string {
  const bits = Number(constantOf(modifier, 'a precision'))
  const hasSeconds = (bits & (1 << 28)) !== 0
  if (!hasSeconds) refuse('a cast to an interval without seconds', 'use date_trunc')
  const parts = partsOf(interval)
  return intervalOf({ ...parts, micros: `round(${parts.micros}, ${Math.min(bits & 0xffff, 6) - 6})` })
}

/** @param size In months or in microseconds. */
export function truncatedInterval(interval: Value, size: { months?: number; micros?: number }): string {
  const { months, micros } = partsOf(interval)
  if (size.months) return `to_months(${cast(`${months} // ${size.months} * ${size.months}`, 'int4')})`
  return `(${interval} - to_microseconds(${size.micros ? `${micros} % ${size.micros}` : micros}))`
}

export function dividedInterval(interval: Value, divisor: Value): string {
  const isZero = `${divisor} = 0 AND ${interval} IS NOT NULL`
  return checked(quotient(partsOf(interval), divisor), failWhen(isZero, 'divisionByZero', 'division by zero'))
}

/** Fractions pass from months to days to seconds, rounded to six decimals each time. DuckDB would multiply by the reciprocal. */
function quotient(parts: Parts, divisor: Value): string {
  const sixDecimals = (number: string): string => `(${microsOfSeconds(number)} / ${SECOND})`
  const shares = [parts.months, parts.days, parts.micros].map(
    each => new Value(`(${each} / ${divisor})`, 'float8'),
  )
  return withVariables(shares, (months, days, micros) => {
    const moreDays = sixDecimals(`${months} % 1 * 30`)
    const seconds = sixDecimals(`(${days} % 1 + ${moreDays} - trunc(${moreDays})) * 86400`)
    return intervalOf({
      months: `trunc(${months})`,
      days: `trunc(${days}) + trunc(${moreDays}) + trunc(${seconds} / 86400)`,
      micros: `${micros} + ${seconds} % 86400 * ${SECOND}`,
    })
  })
}

export function sumOrAverage({ name, apply }: Call, interval: Value): string {
  if (interval.facts.isVolatile) refuse(`${name} of random intervals`, 'compute them in a subquery')
  const { months, days, micros } = partsOf(interval)
  const sums = { months: apply('sum', months), days: apply('sum', days), micros: apply('sum', micros) }
  return name === 'sum' ? intervalOf(sums) : quotient(sums, new Value(apply('count', interval), 'int8'))
}

export function percentile({ name, apply }: Call, given: Value, interval: Value): string {
  const pick = (sorted: Value, item: Value): string => {
    const number = Number(constantOf(item, 'a percentile'))
    if (!(number >= 0 && number <= 1))
      throw failure('outOfRange', `percentile value ${number} is not between 0 and 1`)
    const at = (index: string): string => `list_extract(${sorted}, ${cast(index, 'int8')})`
    if (name === 'percentile_disc') return at(`greatest(ceil(${item} * len(${sorted})), 1)`)
    const position = `(${item} * (len(${sorted}) - 1))`
    const low = at(`floor(${position}) + 1`)
    return `${low} + (${at(`ceil(${position}) + 1`)} - ${low}) * (${position} % 1)`
  }
  const all = new Value(
    `list_filter(${apply('list', interval)}, ${lambda(x => `${x} IS NOT NULL`)})`,
    '_interval',
  )
  return withVariables([all], sorted => {
    const picks = given.facts.items?.map(item => pick(sorted, item))
    return `CASE WHEN len(${sorted}) > 0 THEN ${picks ? cast(`[${picks.join()}]`, '_interval') : pick(sorted, given)} END`
  })
}
