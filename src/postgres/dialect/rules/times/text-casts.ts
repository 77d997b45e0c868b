import { checked, refuseWhen } from '../../values/checks.ts'
import { cast, type Operand, type Value } from '../../values/value.ts'
import type { Call } from '../rule.ts'
import { timeOfDay } from './arithmetic.ts'
import { microsOfSeconds } from './micros.ts'
import { instantOf, localOf, offsetText } from './zones.ts'

/** The text of dates and times. PostgreSQL itself reads literals, so only computed texts are limited to these forms. */

const DATE = String.raw`\d{4}-\d\d?-\d\d?|\d{4}/\d\d?/\d\d?|\d{8}`
const CLOCK = String.raw`(?:[01]?\d|2[0-3]):[0-5]?\d(?::[0-5]?\d(?:\.\d+)?)?|24:00(?::00)?`
const OFFSET = String.raw`Z|UTC|[+-](?:0\d|1[0-5])(?::?[0-5]\d)?`
const STAMP = String.raw`^\s*(${DATE})(?:[ T](${CLOCK}) ?(${OFFSET})?)?\s*$`

const count = (units: string, decimals = ''): string => String.raw`([+-]?\d+${decimals} *(${units})s?( +|$))?`
const DECIMALS = String.raw`(\.\d{1,6})?`
const INTERVAL =
  ['year', 'mon|month', 'week', 'day'].map(units => count(units, String.raw`(\.0+)?`)).join('') +
  `(${count('hour|hr', DECIMALS)}${count('min|minute', DECIMALS)}${count('sec|second', DECIMALS)}` +
  String.raw`|${count('millisecond')}${count('microsecond')}|[+-]?\d+:[0-5]\d(:[0-5]\d${DECIMALS})?)`

/** ISO 8601, as in `P1Y2M-3DT4H5M6.5S`. Only its seconds may have decimals. */
const ISO_INTERVAL = String.raw`P(-?\d+Y)?(-?\d+M)?(-?\d+W)?(-?\d+D)?(T(-?\d+H)?(-?\d+M)?(-?\d+${DECIMALS}S)?)?`

/** DuckDB writes "(BC)" after the day, and omits the seconds that some offsets had before 1973. */
export function stampText(_: Call, time: Value): string {
  const isZoned = time.type === 'timestamptz'
  const offset = isZoned ? ` || regexp_replace(${offsetText(time)}, '(:00)+$', '')` : ''
  const early = String.raw`regexp_replace(${cast(localOf(time), 'text')}${offset}, ' [(]BC[)](.*)', '\1 BC')`
  return `if(${time} >= '${isZoned ? '1973' : '0001'}-01-01' OR isinf(${time}), ${cast(time, 'text')}, ${early})`
}

/** PostgreSQL has a plural for −1, and a plus after a negative part. */
export function intervalText(_: Call, interval: Value): string {
  const plural = String.raw`regexp_replace(replace(${cast(interval, 'text')}, 'month', 'mon'), '-1 \w+', '\0s', 'g')`
  return String.raw`regexp_replace(${plural}, '(-\d+ \w+ )(\d)', '\1+\2', 'g')`
}

export function stampOfText({ type }: Call, text: Value): string {
  const group = (at: number): string => `regexp_extract(${text}, '${STAMP}', ${at})`
  const date = cast(String.raw`regexp_replace(${group(1)}, '^(\d{4})(\d\d)', '\1-\2-')`, 'date')
  const local = `(${date} + to_microseconds(${clockMicros(group(2))}))`
  const instant = `if(${group(3)} = '', ${instantOf(local)}, ${cast(`${cast(local, 'text')} || replace(${group(3)}, 'UTC', 'Z')`, type)})`
  const isOther = `NOT regexp_matches(${text}, '${STAMP}') OR starts_with(ltrim(${text}), '0000')`
  return checked(
    { date, timestamp: local }[type] ?? instant,
    `WHEN ${text} IN ('infinity', '-infinity') THEN ${cast(text, type)}`,
    refuseWhen(
      isOther,
      `a cast to ${type} of a text that is not like 2024-12-31 23:59:00`,
      'use to_date or to_timestamp',
    ),
  )
}

export function timeOfText(_: Call, text: Value): string {
  return checked(
    timeOfDay(clockMicros(`trim(${text})`)),
    refuseWhen(
      `NOT regexp_full_match(trim(${text}), '${CLOCK}')`,
      'a cast to time of a text that is not like 23:59:00',
      'use to_timestamp',
    ),
  )
}

/** DuckDB's cast would cut off a seventh decimal instead of rounding. An empty text is midnight. */
function clockMicros(clock: Operand): string {
  const whole = String.raw`regexp_extract(regexp_replace(${clock}, '^$', '0') || ':0:0', '^\d+:\d+:\d+')`
  const fraction = cast(String.raw`'0' || regexp_extract(${clock}, '\.\d+')`, 'float8')
  return `epoch_us(${cast(whole, 'time')}) + ${microsOfSeconds(fraction)}`
}

export function intervalOfText({ type }: Call, text: Value): string {
  const isOther = `trim(${text}) = '' OR NOT regexp_full_match(trim(${text}), '(?i)${INTERVAL}')`
  return checked(
    cast(`replace(trim(${text}), '+', '')`, type),
    `WHEN ${text} NOT IN ('P', 'PT') AND regexp_full_match(${text}, '${ISO_INTERVAL}') THEN ${isoInterval(text)}`,
    refuseWhen(
      isOther,
      'a cast to interval of a text that is not like 2 days 3 hours or P2DT3H',
      `multiply, as in n * interval '1 day'`,
    ),
  )
}

/** DuckDB knows the letters of ISO 8601 as units, except that its M always means minutes. @param text Is valid. */
export function isoInterval(text: Operand): string {
  const days = `replace(replace(split_part(${text}, 'T', 1), 'P', ''), 'M', 'mon')`
  return cast(`${days} || split_part(${text}, 'T', 2)`, 'interval')
}
