import { template, type Remedies } from './remedies.ts'

/** A template cannot have the type TIME, whose values JavaScript gets as text anyway. */
const timeOfDay = (text: string): string => template('VARCHAR', text)

/** For PySpark's functions of dates and times. */
export const TIME_REMEDIES: Remedies = {
  dayofmonth: 'e.day.day()',
  dayofweek: 'e.day.dayOfWeek()',
  dayofyear: 'e.day.dayOfYear()',
  weekofyear: 'e.day.weekOfYear()',
  weekday: 'e.day.dayOfWeek().add(5).mod(7)',
  dayname: "e.day.format('%a')",
  monthname: "e.day.format('%b')",
  'date_part datepart': `e.day.year() or ${template('INTEGER', "date_part('isoyear', @day)")}`,
  date_format: "e.day.format('%Y-%m')",
  'date_add dateadd': 'e.day.addDays(7)',
  date_sub: 'e.day.addDays(-7)',
  add_months: 'e.day.addMonths(1)',
  timestamp_add: template('TIMESTAMP', '@time + to_minutes(15)'),
  last_day: 'e.day.lastDay()',
  next_day: 'e.day.addDays(lit(8).sub(e.day.dayOfWeek()).mod(7).add(1)) /* the next Monday */',
  'date_diff datediff': "e.day.diffDays(new Date('2026-01-01'))",
  months_between: `${template('INTEGER', "date_sub('month', DATE '2026-01-01', @day)")} /* whole months */`,
  'timestamp_diff time_diff': template('BIGINT', "date_sub('minute', @day, @time)"),
  'date_trunc trunc': "e.time.truncate('month')",
  'window window_time time_bucket': template('TIMESTAMP', 'time_bucket(to_minutes(15), @time)'),

  to_date: "e.time.cast('DATE') or e.name.parseDate('%d.%m.%Y', { orNull: true })",
  try_to_date: "e.name.tryCast('DATE')",
  'to_timestamp to_timestamp_ntz try_to_timestamp':
    "e.name.tryCast('TIMESTAMP') or e.name.parseTimestamp('%d.%m.%Y %H:%M', { orNull: true })",
  to_timestamp_ltz: "e.name.tryCast('TIMESTAMPTZ')",
  'to_time try_to_time': timeOfDay('try_cast(@name AS TIME)'),
  make_date: template('DATE', 'make_date(2026, @n, 1)'),
  make_time: timeOfDay('make_time(@n, 30, 0)'),
  'make_timestamp make_timestamp_ntz': template('TIMESTAMP', 'make_timestamp(2026, @n, 1, 12, 30, 0)'),
  'try_make_timestamp try_make_timestamp_ntz': template(
    'TIMESTAMP',
    'try(make_timestamp(2026, @n, 1, 12, 30, 0))',
  ),
  make_timestamp_ltz: template('TIMESTAMPTZ', 'make_timestamptz(2026, @n, 1, 12, 30, 0)'),
  try_make_timestamp_ltz: template('TIMESTAMPTZ', 'try(make_timestamptz(2026, @n, 1, 12, 30, 0))'),
  'make_interval try_make_interval make_dt_interval make_ym_interval': template(
    'TIMESTAMP',
    '@time + to_months(1) + to_days(@n::INTEGER)',
  ),

  'unix_timestamp to_unix_timestamp unix_seconds': 'e.time.unixTimestamp()',
  unix_millis: template('BIGINT', 'epoch_ms(@time)'),
  unix_micros: template('BIGINT', 'epoch_us(@time)'),
  unix_nanos: template('BIGINT', 'epoch_ns(@time)'),
  unix_date: "e.day.diffDays(new Date('1970-01-01'))",
  date_from_unix_date: "lit('1970-01-01').cast('DATE').addDays(e.n)",
  timestamp_seconds: template('TIMESTAMPTZ', 'to_timestamp(@n)'),
  from_unixtime: `${template('TIMESTAMPTZ', 'to_timestamp(@n)')}.format('%Y-%m-%d %H:%M:%S')`,
  timestamp_millis: template('TIMESTAMPTZ', 'make_timestamptz(@n::BIGINT * 1000)'),
  timestamp_micros: template('TIMESTAMPTZ', 'make_timestamptz(@n::BIGINT)'),
  timestamp_nanos: template('TIMESTAMPTZ', 'make_timestamptz(@n::BIGINT // 1000)'),
  time_from_seconds: timeOfDay("TIME '00:00' + to_seconds(@n)"),
  time_from_millis: timeOfDay("TIME '00:00' + to_milliseconds(@n)"),
  time_from_micros: timeOfDay("TIME '00:00' + to_microseconds(@n)"),
  time_to_seconds: template('DOUBLE', 'epoch(@time::TIME)'),
  time_to_millis: template('BIGINT', 'epoch_ms(@time::TIME)'),
  time_to_micros: template('BIGINT', 'epoch_us(@time::TIME)'),
  time_trunc: "e.time.format('%H:%M:00')",

  from_utc_timestamp: template('TIMESTAMP', "timezone('Europe/Oslo', timezone('UTC', @time::TIMESTAMP))"),
  'to_utc_timestamp convert_timezone': template(
    'TIMESTAMP',
    "timezone('UTC', timezone('Europe/Oslo', @time::TIMESTAMP))",
  ),
  'current_date curdate': template('DATE', 'today()'),
  'current_timestamp now': template('TIMESTAMPTZ', 'now()'),
  localtimestamp: template('TIMESTAMP', 'now()'),
  current_time: timeOfDay('now()::TIMESTAMP::TIME'),
  current_timezone:
    "mesh.sql('select now() as t', { timeZone: 'Europe/Oslo' }).toDF() /* it is UTC unless a source has this option */",
  'years months days hours bucket':
    "await df.select(e => ({ n: e.n, year: e.day.year() })).saveAsTable('by_year', { partitionBy: ['year'] })",
}
