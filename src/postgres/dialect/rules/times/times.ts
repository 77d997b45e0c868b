import { STATEMENT_CLOCK } from '../../../../sql/serving.ts'
import { unlessNull } from '../../values/checks.ts'
import { cast, Value } from '../../values/value.ts'
import { aggregateRule, directRule, infix, rule, type Print, type Rule } from '../rule.ts'
import {
  age,
  dateBin,
  difference,
  fromUnixTime,
  makeDate,
  makeTime,
  makeTimestamp,
  overlaps,
  roundedTime,
  series,
  shiftedDate,
  shiftedInstant,
} from './arithmetic.ts'
import { parseTime, toChar } from './formats.ts'
import {
  dividedInterval,
  justifyDays,
  justifyHours,
  justifyInterval,
  makeInterval,
  percentile,
  roundedInterval,
  sumOrAverage,
} from './intervals.ts'
import { intervalOfText, intervalText, stampOfText, stampText, timeOfText } from './text-casts.ts'
import { datePart, dateTrunc, extract } from './units.ts'
import { instantOf, localOf } from './zones.ts'

/** The bare keyword could also name a column. */
const TODAY = new Value('current_date()', 'date')
const FIELDS = 'int4 int4 int4 int4 int4 float8'
const WITH_UNIT = 'text date | text time | text stamp | text interval'

const commuted: Print = ({ name, type, call }, a, b) => call(name, [b, a], type)

export const TIMES: readonly Rule[] = [
  // The clock
  rule('now current_timestamp transaction_timestamp', '', () => 'now()'),
  rule('statement_timestamp', '', () => STATEMENT_CLOCK),
  rule('current_date', '', () => TODAY),
  rule('localtimestamp localtime', '', ({ type }) => cast(cast('now()', 'timestamp'), type)),

  // Casts
  rule('date', 'stamp', (_, a) => cast(a, 'date')),
  rule('timestamp', 'date | timestamptz', (_, a) => cast(a, 'timestamp')),
  rule('timestamptz', 'date | timestamp', (_, a) => instantOf(cast(a, 'timestamp'))),
  rule('time', 'stamp', (_, a) => `CASE WHEN isfinite(${a}) THEN ${cast(localOf(a), 'time')} END`),
  rule('time', 'interval', (_, a) => `(TIME '00:00:00' + ${a})`),
  rule('interval', 'time', (_, a) => `to_microseconds(epoch_us(${a}))`),
  rule('time', 'time int4', roundedTime),
  rule('timestamp timestamptz', 'stamp int4', roundedTime),
  rule('interval', 'interval int4', roundedInterval),
  rule('::date ::timestamp ::timestamptz', 'text', stampOfText),
  rule('::time', 'text', timeOfText),
  rule('::interval', 'text', intervalOfText),
  rule('output', 'date | stamp', stampText),
  rule('output', 'time', (_, a) => cast(a, 'text')),
  rule('output', 'interval', intervalText),

  // Operators
  rule('+ -', 'date int4', shiftedDate),
  rule('+ -', 'date interval | time interval | timestamp interval | interval interval', infix),
  rule('+ -', 'timestamptz interval', shiftedInstant),
  rule('+', 'date time', infix),
  rule('+', 'int4 date | time date | interval date | interval time | interval stamp', commuted),
  rule('-', 'date date | stamp stamp', difference),
  rule('-', 'time time', (_, a, b) => `to_microseconds(epoch_us(${a}) - epoch_us(${b}))`),
  rule('-', 'interval', (_, a) => `(- ${a})`),
  rule('*', 'interval float8 | float8 interval', infix),
  rule('/', 'interval float8', (_, a, b) => dividedInterval(a, b)),
  rule('overlaps', 'stamp any stamp any | time any time any', overlaps),
  rule('timezone', 'text timestamptz | interval timestamptz', (_, zone, a) => localOf(a, zone)),
  rule('timezone', 'text timestamp | interval timestamp', (_, zone, a) => instantOf(a, zone)),

  // Functions
  rule('extract', WITH_UNIT, extract),
  rule('date_part', WITH_UNIT, datePart),
  rule('date_trunc', 'text stamp | text interval | text timestamptz text', dateTrunc),
  rule('date_bin', 'interval stamp stamp', dateBin),
  rule('age', 'stamp stamp', (_, a, b) => age(a, b)),
  rule('age', 'stamp', ({ call }, a) => age(call(a.type, [TODAY], a.type), a)),
  rule('isfinite', 'date | stamp'),
  directRule('isfinite', 'interval', (_, a) => {
    const text = a.facts.intervalText
    return text === undefined ? unlessNull([a], 'true') : `(NOT suffix(${text}, 'infinity'))`
  }),
  rule('justify_hours', 'interval', (_, a) => justifyHours(a)),
  rule('justify_days', 'interval', (_, a) => justifyDays(a)),
  rule('justify_interval', 'interval', (_, a) => justifyInterval(a)),
  rule('make_date', 'int4 int4 int4', (_, year, month, day) => makeDate(year, month, day)),
  rule('make_time', 'int4 int4 float8', (_, hour, minute, seconds) => makeTime(hour, minute, seconds)),
  rule('make_timestamp', FIELDS, makeTimestamp),
  rule('make_timestamptz', `${FIELDS} | ${FIELDS} text`, makeTimestamp),
  rule('make_interval', '...', makeInterval),
  rule('to_char', 'stamp text | interval text', toChar),
  rule('to_date to_timestamp', 'text text', parseTime),
  rule('to_timestamp', 'float8', fromUnixTime),
  rule('generate_series', 'stamp stamp interval', series),

  // Aggregates
  aggregateRule('sum avg', 'interval', sumOrAverage),
  aggregateRule('mode', 'interval', ({ apply }, a) => `list_mode(${apply('list', a)})`),
  aggregateRule('percentile_cont percentile_disc', 'float8 interval | _float8 interval', percentile),
]
