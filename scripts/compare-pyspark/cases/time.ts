import { sequence } from '../../../src/index.ts'
import { columnCases } from '../case.ts'
import { singles, table } from '../tables.ts'

const MOMENTS = [
  '2024-01-31T23:59:59.999',
  '2024-02-29T00:00',
  '2023-02-28T12:30',
  '2023-04-30T01:00',
  '2023-01-01T00:00',
  '2024-12-31T06:00',
  '1969-12-31T23:59:59.500',
  '1900-03-01T00:00',
]
const UNITS = ['year', 'quarter', 'month', 'week', 'day', 'hour', 'minute', 'second'] as const
const OR_NULL = { orNull: true }

const times = table('times', { d: 'DATE', t: 'TIMESTAMP', n: 'INTEGER' }, [
  [null, null, 1],
  ...MOMENTS.flatMap(moment =>
    [null, 1, -12].map(count => [new Date(moment.slice(0, 10)), new Date(`${moment}Z`), count]),
  ),
])
const days = table(
  'days',
  { s: 'VARCHAR' },
  singles(
    null,
    '',
    '29.02.2024',
    '29.02.2023',
    '31.04.2024',
    '31.12.1969',
    '01.13.2024',
    '01.02.2024 x',
    'epoch',
    'Infinity',
    ' -infinity',
  ),
)
const looseDays = table(
  'loose_days',
  { s: 'VARCHAR' },
  singles('1.2.2024', ' 01.02.2024 ', '01.02.24', '01.02.70'),
)
const clocks = table(
  'clocks',
  { s: 'VARCHAR' },
  singles(
    null,
    '2024-02-29 23:59:59',
    '2024-02-29 24:00:00',
    '2024-02-29 23:59:60',
    '2024-02-29 23:30:00-02:30',
    '2024-03-01 00:30:00Z',
    '2024-02-29',
    '1 Mar 2024 12:05 AM',
    'epoch',
  ),
)

export const TIME_CASES = [
  ...columnCases(times, [
    ['year', e => e.t.year(), 'F.year(t)'],
    ['month', e => e.d.month(), 'F.month(d)'],
    ['day', e => e.t.day(), 'F.dayofmonth(t)'],
    ['hour', e => e.t.hour(), 'F.hour(t)'],
    ['hour', e => e.d.hour(), 'F.hour(d)'],
    ['dayOfWeek', e => e.d.dayOfWeek(), 'F.dayofweek(d)'],
    ['minute', e => e.t.minute(), 'F.minute(t)'],
    ['second', e => e.t.second(), 'F.second(t)'],
    ['quarter', e => e.d.quarter(), 'F.quarter(d)'],
    ['dayOfYear', e => e.d.dayOfYear(), 'F.dayofyear(d)'],
    ['weekOfYear', e => e.d.weekOfYear(), 'F.weekofyear(d)'],
    ['lastDay', e => e.t.lastDay(), 'F.last_day(t)'],
    ['unixTimestamp', e => e.t.unixTimestamp(), 'F.unix_timestamp(t)'],
    ['unixTimestamp', e => e.d.unixTimestamp(), 'F.unix_timestamp(d)'],
    ['sequence', e => sequence(e.d, e.d.addDays(2)), 'F.sequence(d, F.date_add(d, 2))'],
    ['truncate', e => e.d.truncate('week'), 'F.trunc(d, "week")'],
    ['addDays', e => e.d.addDays(e.n), 'F.date_add(d, n)'],
    ['addDays', e => e.t.addDays(e.n), 'F.date_add(t, n)', ['adding days or months', 10]],
    ['addMonths', e => e.d.addMonths(e.n), 'F.add_months(d, n)'],
    ['addMonths', e => e.t.addMonths(e.n), 'F.timestamp_add("month", n, t)'],
    [
      'diffDays',
      e => e.t.diffDays(new Date('2024-02-01T12:00Z')),
      'F.datediff(t, F.lit("2024-02-01 12:00"))',
    ],
    ['format', e => e.t.format('%Y-%m-%d %H:%M:%S.%g'), 'F.date_format(t, "yyyy-MM-dd HH:mm:ss.SSS")'],
    ['format', e => e.d.format('%a %-d %B %y年 %j'), 'F.date_format(d, "E d MMMM yy年 DDD")'],
    ['gt', e => e.t.gt(e.d), 't > d'],
    ['cast', e => e.t.cast('DATE'), 't.cast("date")'],
    ['cast', e => e.t.cast('VARCHAR'), 't.cast("string")'],
    ['tryCast', e => e.t.tryCast('BIGINT'), 't.try_cast("bigint")', ['casts to integers', 24]],
  ]),
  ...UNITS.flatMap(unit =>
    columnCases(times, [['truncate', e => e.t.truncate(unit), `F.date_trunc("${unit}", t)`]]),
  ),
  ...columnCases(days, [
    ['parseDate', e => e.s.parseDate('%d.%m.%Y', OR_NULL), 'F.to_date(s, "dd.MM.yyyy")'],
    ['parseDate', e => e.s.parseDate('%d.%m.%Y'), 'F.to_date(s, "d.M.yyyy")', ['bad input', 8]],
  ]),
  ...columnCases(looseDays, [
    ['parseDate', e => e.s.parseDate('%d.%m.%Y', OR_NULL), 'F.to_date(s, "dd.MM.yyyy")', ['date formats', 2]],
    ['parseDate', e => e.s.parseDate('%d.%m.%y', OR_NULL), 'F.to_date(s, "dd.MM.yy")', ['date formats', 1]],
  ]),
  ...columnCases(clocks, [
    [
      'parseTimestamp',
      e => e.s.parseTimestamp('%Y-%m-%d %H:%M:%S', OR_NULL),
      'F.to_timestamp(s, "yyyy-MM-dd HH:mm:ss")',
    ],
    [
      'parseTimestamp',
      e => e.s.parseTimestamp('%Y-%m-%d %H:%M:%S%z', OR_NULL),
      'F.to_timestamp(s, "yyyy-MM-dd HH:mm:ssXXX")',
    ],
    [
      'parseTimestamp',
      e => e.s.parseTimestamp('%d %b %Y %I:%M %p', OR_NULL),
      'F.to_timestamp(s, "d MMM yyyy hh:mm a")',
    ],
    ['tryCast', e => e.s.tryCast('TIMESTAMP'), 's.try_cast("timestamp")', ['casts of text', 2]],
  ]),
]
