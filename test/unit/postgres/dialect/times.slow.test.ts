import { beforeAll, describe, expect, test } from 'vitest'
import { RULES } from '../../../../src/postgres/dialect/rules/rules.ts'
import { EDGE_VALUES, samples } from '../../../support/postgres/dialect/edge-values.ts'
import { testRules, type Hints } from '../../../support/postgres/dialect/rule-tests.ts'
import { useTwins } from '../../../support/postgres/dialect/twins.ts'

const twins = useTwins()

const quoted = (words: string) => words.split(' ').map(word => `'${word}'`)
const listed = (column: string, texts: string) => samples(column, texts.split('|'))
/** Puts the calls for several units into one query. */
const forUnits = (name: string, units: string) => ({
  args: { 0: ['unit'] },
  write: (_: string, ...args: string[]) =>
    `concat_ws('|', ${quoted(units)
      .map(unit => `"${name}"(${unit}, ${args.join()})`)
      .join()})`,
})

const CLOCK_UNITS = 'microseconds ms second minute HOURS'
const DATE_UNITS = 'day week month quarter year decade century millennium dow doy isodow isoyear epoch'
const TRUNCATED_UNITS = `${CLOCK_UNITS} day month quarter year decade century millennium`
const FORMATS = [
  'YYYY-MM-DD"T"HH24:MI:SS.MS US FF1 FMFF4 OF TZH:TZM',
  'Month MONTH FMmonth Mon Day FMDay DY dy HH12 FMHH am PM',
  String.raw`YYY yy Y IYYY IYY IY I IW ID WW W Q DDD D J SSSS FMDDth DDTH FMYYYY "a\"Y" \" % é Week Mm`,
  '',
].map(format => `'${format}'`)
const FACTORS = samples('DOUBLE', '0 1 -1 0.5 3 7 49 -2.5 0.1246 0.3333333 1000.1')
const SECONDS = samples('DOUBLE', '0 7.0000005 59.9999999 60 61')
const FIELDS = Object.fromEntries(
  ['2026 -1 0', '3 10', '25 29 32', '2 24', '0 30'].map((each, at) => [at, samples('INTEGER', each)]),
)
const NEAR = listed(
  'TIMESTAMPTZ',
  '2020-03-28 02:30:00|2020-01-31 00:00:00|2020-10-24 02:30:00|2020-10-25 02:45:00+02|2020-10-27 02:30:00',
)
const LENGTHS = listed(
  'INTERVAL',
  '1 day -20 hours|5 hours|1 month|3 days 1.000001 seconds|-7 hours|100 hours',
)

const HINTS: Hints = {
  ...Object.fromEntries(
    'now() transaction_timestamp() statement_timestamp() current_timestamp localtimestamp current_date'
      .split(' ')
      .map(call => [
        call.replace('()', ''),
        { isVolatile: true, write: () => `${call}::date - now()::date` },
      ]),
  ),
  localtime: { isVolatile: true, write: () => 'localtime(2) - now()::time(2)' },
  'age(stamp)': { isVolatile: true, write: a => `age(${a}) - age(current_date, ${a})` },
  'time(time int4), timestamp(stamp int4), timestamptz(stamp int4)': { args: { 1: ['0', '1', '6'] } },
  'interval(interval int4)': { args: { 1: ['0', '3'] }, write: (a, digits) => `${a}::interval(${digits})` },
  '::date, ::timestamp, ::timestamptz': {
    args: {
      0: listed(
        'VARCHAR',
        '2024-02-29| 2024-2-3 |20240203|2024/02/03|2023-02-29|0000-01-01|2020-03-29 02:30|2020-10-25T02:30:00|2024-01-01T23:00:00.1234567Z|' +
          '2024-01-01 1:02-0330|2024-01-01 24:00:00|2024-01-01 10:00:00 UTC|2024-01-01 10:00:00 +05:45|2024-01-01 25:00|-infinity|1/2/2024|x|',
      ),
    },
  },
  '::time': {
    args: { 0: listed('VARCHAR', '1:02| 10:20:30.5 |23:59:59.9999999|24:00|24:01|1:2:3|1:02 pm|10:20.5|') },
  },
  '::interval': {
    args: {
      0: listed(
        'VARCHAR',
        '1 day|-3 MONTHS|2weeks|2.00 days|1 year 2 mons -3 days +04:05:06.5|1 day -02:00:00|-00:30|100:30|-0.5 hours|1.000001 mins|0.29 seconds|2 hrs 5 secs|' +
          '15 milliseconds|1.5 days|1 day 1 day|1 quarter|5|PT0S|P1Y2M3DT4H5M6.789S|P-1Y-1M2DT-100H-0.000001S|P2W|PT2562047788H|P9999999999D|P|PT|P1.5D|P1H|',
      ),
    },
  },
  '*(interval float8), /': { args: { 1: FACTORS } },
  '*(float8 interval)': { args: { 0: FACTORS } },
  'overlaps(stamp any stamp any)': { args: { 0: NEAR, 1: NEAR, 2: NEAR, 3: LENGTHS } },
  'overlaps(time any time any)': { args: { 1: EDGE_VALUES['time']![0]!, 3: EDGE_VALUES['time']![0]! } },
  'timezone(text timestamptz), timezone(text timestamp)': {
    args: { 0: quoted('utc europe/berlin Asia/Kolkata Etc/GMT+3 +02 UTC-03:30 CET No/Where') },
  },
  'timezone(interval timestamptz), timezone(interval timestamp)': { args: { 0: [`interval '-03:30:00.5'`] } },
  ...Object.fromEntries(
    ['extract', 'date_part'].flatMap(name => [
      [`${name}(text date)`, forUnits(name, DATE_UNITS)],
      [`${name}(text time)`, forUnits(name, `${CLOCK_UNITS} epoch`)],
      [`${name}(text stamp)`, forUnits(name, `${CLOCK_UNITS} ${DATE_UNITS}`)],
      [`${name}(text interval)`, forUnits(name, `${CLOCK_UNITS} day month year century millennium epoch`)],
    ]),
  ),
  date_trunc: forUnits('date_trunc', `${TRUNCATED_UNITS} week`),
  'date_trunc(text interval)': forUnits('date_trunc', TRUNCATED_UNITS),
  'date_trunc(text timestamptz text)': { args: { 0: ['unit'], 2: samples('VARCHAR', 'Asia/Kolkata UTC') } },
  date_bin: { args: { 0: LENGTHS, 2: [`'2001-01-01 00:07'`] } },
  make_date: { args: FIELDS },
  make_time: { args: { 0: samples('INTEGER', '0 23 24 -1'), 1: samples('INTEGER', '0 59 60'), 2: SECONDS } },
  'make_timestamp, make_timestamptz': { args: { ...FIELDS, 5: SECONDS, 6: quoted('America/New_York') } },
  make_interval: {
    args: { 0: samples('INTEGER', '0 -3 70') },
    write: n =>
      `make_interval(${n}, 1, ${n}, hours => ${n}, mins => 2, secs => ${n} * 0.1) + make_interval()`,
  },
  to_char: { args: { 1: FORMATS } },
  'to_char(interval text)': { args: { 1: [`'YYYY MM DD HH24:MI:SS.MS HH12 AM SSSS'`] } },
  'to_date, to_timestamp(text text)': {
    args: {
      0: listed(
        'VARCHAR',
        '2024-02-29 1:02:03.4|2026/3/29 02:30:00.123|2023-02-29 0:0:0.0|24-00-00 12:00:00.0|2024-01-01 24:00:00.0|2024-01-01 13:00:60.0|x',
      ),
      1: [`'YYYY-MM-DD'`, `'yyyy-mm-dd HH24:MI:SS.MS'`, `'YYYY MM DD HH:MI'`],
    },
  },
  generate_series: {
    args: { 0: NEAR, 1: NEAR, 2: listed('INTERVAL', '1 month|-2 days|1 day|500 hours|0 days') },
  },
  mode: { write: a => `mode() within group (order by ${a})` },
  'sum, avg, min, max, mode': { args: { 0: LENGTHS } },
  ...Object.fromEntries(
    ['percentile_cont', 'percentile_disc'].flatMap(name => [
      [
        name,
        {
          args: { 0: ['0', '0.5', '0.9'], 1: LENGTHS },
          write: (p: string, a: string) => `${name}(${p}) within group (order by ${a})`,
        },
      ],
      [
        `${name}(_float8 interval)`,
        {
          args: { 0: ['array[0.3, 1]'], 1: LENGTHS },
          write: (p: string, a: string) => `unnest(${name}(${p}) within group (order by ${a} desc))`,
        },
      ],
    ]),
  ),
}

async function expectSame(sql: string) {
  const expected = await twins.expected(sql)
  expect(expected).toBeInstanceOf(Array)
  expect(await twins.actual(sql)).toEqual(expected)
}

describe('each rule, with daylight saving', () => {
  beforeAll(() => twins.setTimeZone('Europe/Berlin'))
  testRules(twins, RULES['Dates and times']!, HINTS)
})

const each = (units: string, write: (unit: string) => string) => quoted(units).map(write).join()
const comparisons = (a: string, b: string) => ['=', '<', '>='].map(operator => `${a} ${operator} ${b}`).join()

// Havana changes its clocks at midnight.
describe.each(['UTC', 'Europe/Berlin', 'America/Havana'])('in %s', zone => {
  beforeAll(async () => {
    await twins.setTimeZone(zone)
    const times = [
      'NULL',
      ...quoted(
        '2024-02-29T23:59:59.999999 1969-12-31T12:00:00.5 2020-03-29T02:30:00 2020-10-25T00:30:07.75Z',
      ),
      ...quoted(
        'infinity -infinity 1800-01-01 0001-01-01 2020-03-08 2020-11-01 2020-10-31 2020-11-01T04:30:00Z',
      ),
      ...quoted(
        '2020-03-28T02:30:00 2020-03-29T03:30:00 2020-10-24T02:30:00 2020-09-25T02:30:00 2020-10-25T01:30:00Z',
      ),
    ]
    await twins.create(
      'moments',
      'id INT, d DATE, t TIMESTAMP, z TIMESTAMPTZ',
      times.map((time, id) => `(${[id, time, time, time].join()})`).join(),
    )
  })

  test.each([
    'd, t, z, d::timestamptz, t::timestamptz, z::date, z::timestamp, z::time, z::timestamptz(0), isfinite(z)',
    `d - 400, d + time '10:00', t - interval '13 months', z + interval '1 day', z + interval '1 month', z - interval '1 month -1 day 2 hours'`,
    `z + (id % 2) * interval '1 day', z + null::interval, z at time zone 'Asia/Tokyo', t at time zone '-5', date_bin('15 min', z, '2001-01-01')`,
    each('minute hour day week year', unit => `date_trunc(${unit}, z)`),
    each('hour year epoch timezone timezone_hour timezone_minute', unit => `date_part(${unit}, z)`),
    each(DATE_UNITS, unit => `date_part(${unit}, d - 400)`),
    `date_trunc('century', t - interval '2 years'), date_trunc('month', d), extract(month from d), to_char(d - 400, 'YYYY IYYY'), to_char(z, ${FORMATS[0]})`,
    [
      comparisons('d', 'z'),
      comparisons('t', 'z'),
      comparisons('d', 't'),
      comparisons('z', `date '2020-11-01'`),
    ].join(),
    each('2020-03-08 2020-11-01 2020-11-01T04:30Z 2020-03-29T00:00Z infinity', time =>
      comparisons('d', `timestamptz ${time}`),
    ),
    each(
      '2020-03-29T01:30Z 2020-10-25T00:30:07.75Z 2020-03-08',
      time =>
        `${comparisons('t', `timestamptz ${time}`)}, ${comparisons('d::timestamptz', `timestamptz ${time}`)}`,
    ),
    each(
      '2020-03-29T02:30 2020-10-25T02:30 2020-11-01',
      time =>
        `${comparisons('z::timestamp', `timestamp ${time}`)}, ${comparisons('z::date', `date ${time}`)}`,
    ),
    each(
      '2020-03-01 2020-10-25 2020-10-01T01:00',
      time => `${comparisons(`date_trunc('month', z)`, time)}, ${comparisons(`date_trunc('day', t)`, time)}`,
    ),
    `t::date = 'infinity', d < timestamp 'infinity', date_trunc('day', t) <= 'infinity', d > now() - interval '1 day'`,
    `d in (select z from moments), z in (select d from moments), d in (select timestamptz '2020-11-01')`,
    'case when isfinite(z) then floor(extract(epoch from z) / 300) * 300 end',
  ])('%s', items => expectSame(`select id, ${items} from moments order by id`))
})

describe('queries', () => {
  beforeAll(async () => {
    await twins.setTimeZone('UTC')
    await twins.create(
      'spans',
      'i INTERVAL, d DATE, z TIMESTAMPTZ',
      [...LENGTHS.values, 'NULL'].map(i => `(${i}, '2024-01-31', '2024-01-31')`).join(),
    )
  })

  test.each([
    `i, ${comparisons('i', `interval '4 hours'`)}, i in ('4 hours', '30 days'), greatest(i, '270 min'), greatest(i, '1 day'), least(i, '40 days', '720 hours'), greatest(array[i], array[interval '1 day']), least(i, null), rank() over (order by i desc) from spans order by i`,
    `i in (select interval '4 hours'), i > all (select interval '4 hours'), sum(i) over (order by i), min(i) over () from spans order by i`,
    'distinct i from spans order by i',
    'sum(distinct i), avg(distinct i) from spans',
    'i from spans union all select -i from spans order by 1',
    'distinct on (i) i, d from spans order by i',
    'i, count(*), count(distinct i), mode() within group (order by i) from spans group by i order by i',
    `sum(interval '1 day'), avg(i) filter (where false), percentile_cont(0.5) within group (order by i) filter (where i > '0') from spans`,
    `date '1998-12-01' - interval '90' day, interval '-1 year -1 mon 1 day -1 sec', interval '49 days' / 49, time '24:00'`,
    `* from generate_series(timestamp '2024-01-31', '2024-06-30', '1 month')`,
    `x::date from generate_series((select min(d) from spans), date '2024-02-03', '1 day') x`,
    `generate_series(min(z), max(z) + '1 day', '1 day') from spans`,
    `age(timestamp '2023-03-01' + n * interval '17 days 5 hours', timestamp '2024-01-31 10:00' - n * interval '11 days') from generate_series(0, 60) n`,
    `to_date('20240229', 'YYYYMMDD'), to_date('5 MAR 69', 'DD Mon YY'), to_date('May  7, 1970', 'Month DD, YYYY'), to_date('03', 'MM')`,
    `to_timestamp('01/02/70 12:05 am', 'MM/DD/YY HH12:MI PM'), to_timestamp('2024-01-02T03:04:05.06Z', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')`,
  ])('select %s', sql => expectSame(`select ${sql}`))

  test('units, zones and formats can be parameters', async () => {
    const sql = 'select to_char(date_trunc($1, ($2::timestamptz + $3::interval) at time zone $4), $5)'
    expect(await twins.actual(sql, ['hour', 'Jan 31 2024', 'P1M', 'Asia/Kolkata', 'Mon DD HH24:MI'])).toEqual(
      [['Feb 29 05:00']],
    )
  })

  test.each([
    [`z at time zone 'CET'`, 'Europe/Oslo', `z at time zone 'Europe/Oslo'`],
    [`'1/2/2024'::text::date`, 'to_date', `to_date('1/2/2024', 'MM/DD/YYYY')`],
    [`'1:02 pm'::text::time`, 'to_timestamp', `to_timestamp('1:02 pm', 'HH:MI am')::time`],
    [`'1.5 days'::text::interval`, 'multiply', `1.5 * interval '1 day'`],
    ['i::interval day', 'date_trunc', `date_trunc('day', i)`],
    [`to_char(i, 'HH24')`, 'cast it to text', 'i::text'],
    [`z - 'infinity'`, 'isfinite', `case when isfinite(date 'infinity') then z - 'infinity' end`],
    [`generate_series(z, z, '1 day 12 hours')`, 'one unit', `generate_series(z, z, '36 hours')`],
    [
      `make_timestamptz(2024, 1, 1, 0, 0, 0, '+02')`,
      'name',
      `make_timestamptz(2024, 1, 1, 0, 0, 0, 'Africa/Cairo')`,
    ],
  ])('%s is refused with a remedy that works', async (refused, advice, remedy) => {
    expect(await twins.actual(`select ${refused} from spans`)).toEqual({
      sqlstate: '0A000',
      message: expect.stringContaining(advice),
    })
    await expectSame(`select ${remedy} from spans`)
  })

  test.each([
    [`interval 'infinity'`, '0A000'],
    [`to_char(z, 'TZ')`, '0A000'],
    [`extract(year from date 'infinity')`, '0A000'],
    ['i / 0', '22012'],
    ['make_date(2023, 2, 29)', '22008'],
    [`z at time zone 'No/Where'`, '22023'],
    [`z at time zone interval '1 day'`, '22023'],
  ])('%s fails with %s', async (item, sqlstate) => {
    expect(await twins.actual(`select ${item} from spans`)).toMatchObject({ sqlstate })
  })
})
