import { DATE, TIMESTAMP, VARCHAR } from '../../../rows/types/data-type.ts'
import { castOperand } from '../../conversions/time-casts.ts'
import { asText, failure, forTimeCast } from '../compiler/conversions.ts'
import { reusing, withVariable } from '../tree/lambdas.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { Shape } from '../tree/shape.ts'
import { applied, keyword, parameter, quotedText, sql, type Sql, type Term } from '../tree/sql.ts'
import { checkArgument, flagOption, wholeNumber } from './arguments.ts'
import { method, returning, type Formula, type Method, type Methods } from './method.ts'
import { callNode, nodeOf } from './nodes.ts'

const UNITS = ['year', 'quarter', 'month', 'week', 'day', 'hour', 'minute', 'second'] as const
/** What a date can be truncated to, and what a window's range can count. */
export type TimeUnit = (typeof UNITS)[number]
/** DuckDB's %z reads only numbers. */
const UTC_NAME = String.raw`(?:Z|UTC|GMT)($|[^\w+-])`

/** DuckDB accepts these words in any format, unless they are quoted. With `orNull`, each would become 1900-01-01. */
const SPECIAL_TIME = String.raw`(?i)^\s*-?(?:epoch|inf|infinity)\s*$`

export const TIME_METHODS = {
  year: part(time => sql`year(${time})`),
  month: part(time => sql`month(${time})`),
  day: part(time => sql`day(${time})`),
  hour: part(time => sql`hour(${time})`),
  minute: part(time => sql`minute(${time})`),
  second: part(time => sql`second(${time})`),
  quarter: part(time => sql`quarter(${time})`),
  dayOfWeek: part(time => sql`dayofweek(${time}) + 1`),
  dayOfYear: part(time => sql`dayofyear(${time})`),
  weekOfYear: part(time => sql`weekofyear(${time})`),
  lastDay: returning('date', time => sql`last_day(${asTime(time)})`),
  // Outside UTC, the cast takes a date or a wall-clock time to be in the query's zone. The DOUBLE of epoch() would round.
  unixTimestamp: returning('wide', time => sql`(epoch_us(CAST(${asTime(time)} AS TIMESTAMPTZ)) // 1000000)`),
  truncate(name, self, given) {
    const unit = unitArgument(name, given)
    return callNode(name, [nodeOf(self)], ([time]) =>
      sameTypeAs(time!, sql`date_trunc(${quotedText(unit)}, ${asTime(time!)})`),
    )
  },
  addDays: adding('to_days'),
  addMonths: adding('to_months'),
  diffDays: returning('integer', (end, start) => sql`CAST(${asDate(end)} - ${asDate(start)} AS INTEGER)`),
  format(name, self, given) {
    const format = parameter(formatArgument(name, given))
    return returning('text', time => sql`strftime(${withType(time)}, ${format})`)(name, self)
  },
  parseDate(name, self, given, options) {
    const format = formatArgument(name, given)
    const parse = parser(name, format, options)
    return returning('date', text => asDate({ sql: parse(text), shape: parsedShape(format) }))(name, self)
  },
  parseTimestamp(name, self, given, options) {
    const format = formatArgument(name, given)
    return returning(parsedShape(format), parser(name, format, options))(name, self)
  },
} satisfies Methods

export function unitArgument(name: string, given: unknown): TimeUnit {
  const unit = UNITS.find(each => each === given)
  checkArgument(unit !== undefined, name, `one of ${UNITS.join(', ')}`, given)
  return unit
}

function formatArgument(name: string, given: unknown): string {
  checkArgument(typeof given === 'string' && given.includes('%'), name, "a format like '%Y-%m-%d'", given)
  return given
}

/** It also takes numbers, because a column of dates such as 20240131 is inferred as integers. */
function parser(name: string, format: string, options: unknown): Formula {
  const orNull = flagOption(name, 'orNull', options)
  const specifiers = specifiersOf(format)
  if (specifiers.includes('%Z'))
    throw sqlInvalid(
      `${name}() cannot take %Z, because names such as BST are ambiguous: %z reads offsets, Z, UTC and GMT`,
    )
  const parse = (given: Sql): Sql => {
    const quoted = sql`regexp_replace(${given}, ${quotedText(SPECIAL_TIME)}, ${quotedText("'\\0'")})`
    const text = specifiers.includes('%z')
      ? sql`regexp_replace(${quoted}, ${quotedText(UTC_NAME)}, '+00\\1')`
      : quoted
    return sql`${keyword(orNull ? 'try_strptime' : 'strptime')}(${text}, ${parameter(format)})`
  }
  if (!specifiers.includes('%Y')) return value => parse(asText(value))
  return value => withVariable(asText(value), text => withFullYear(text, parse(text), orNull))
}

function parsedShape(format: string): Shape {
  const specifiers = specifiersOf(format)
  if (specifiers.includes('%z')) return 'instant'
  return specifiers.includes('%n') ? 'nanoseconds' : 'wall-clock'
}

function specifiersOf(format: string): string[] {
  return format.match(/%./g) ?? []
}

/** DuckDB's %Y reads `24` as the year 0024. A text that really means an early year has its leading zeros. */
function withFullYear(text: Sql, parsed: Sql, orNull: boolean): Sql {
  const refusal = orNull
    ? sql`false`
    : sql`isnan(${failure(text, 'has no year of four digits: %y reads two')})`
  return withVariable(parsed, time => {
    const isShort = sql`year(${time}) < 1000 AND NOT contains(${text}, strftime(${time}, '%Y'))`
    return sql`(CASE WHEN if(${isShort}, ${refusal}, true) THEN ${time} END)`
  })
}

/** A part of a date. It is an INTEGER, as in Spark, where DuckDB gives a BIGINT. */
function part(formula: Formula): Method {
  return returning('integer', time => sql`CAST(${formula(asTime(time))} AS INTEGER)`)
}

function adding(interval: 'to_days' | 'to_months'): Method {
  return (name, ...given) =>
    method((time, count) => {
      const whole = sql`CAST(${wholeNumber(name, count)} AS INTEGER)`
      return sameTypeAs(time, sql`(${asTime(time)} + ${keyword(interval)}(${whole}))`)
    })(name, ...given)
}

function asDate(value: Term): Sql {
  const ofText = (text: Sql): Sql => applied(each => castOperand(each, VARCHAR, DATE), text)
  return sql`CAST(${value.shape === 'text' ? reusing(value, ofText) : forTimeCast(value, DATE)} AS DATE)`
}

/** The argument of a function that has no overload for nanoseconds. */
function asTime(value: Term): Term {
  return withType(forTimeCast(value, TIMESTAMP))
}

/** DuckDB cannot choose among the overloads of a function for a NULL without a type. */
function withType(value: Term): Term {
  return value.shape === 'null' ? { sql: sql`CAST(NULL AS TIMESTAMP)`, shape: 'other' } : value
}

/** DuckDB's arithmetic turns a DATE into a TIMESTAMP. */
function sameTypeAs(time: Term, result: Sql): Term {
  const { shape } = asTime(time)
  return { sql: shape === 'date' ? sql`CAST(${result} AS DATE)` : result, shape }
}
