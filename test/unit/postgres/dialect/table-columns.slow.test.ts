import { afterAll, beforeAll, expect, test } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { Analyzer } from '../../../../src/postgres/dialect/analyzer.ts'
import { resolveTables } from '../../../../src/sql/serving.ts'

const local = createLocal()
let analyzer: Analyzer

const NANOS = '1960-01-01 00:00:00.123456789'
const LONG = '340282366920938463463374607431768211455'

/** In Shoal's SQL, with PostgreSQL's text. */
const VALUES: Record<string, string | null> = {
  '(-128)::tinyint': '-128',
  '255::utinyint': '255',
  '65535::usmallint': '65535',
  '4294967295::uinteger': '4294967295',
  '18446744073709551615::ubigint': '18446744073709551615',
  [`'-${'9'.repeat(38)}'::hugeint`]: `-${'9'.repeat(38)}`,
  '7::uhugeint': '7',
  '7::bignum': '7',
  '0.5::decimal(2, 2)': '0.50',
  "'a'::enum('b', 'a')": 'a',
  "'101'::bit": '101',
  "'ab'::blob": '\\x6162',
  "'10:00:00+02'::timetz": '10:00:00+02',
  "'10:00:00.5'::time_ns": '10:00:00.5',
  "'2024-01-01 10:00:01'::timestamp_s": '2024-01-01 10:00:01',
  "'2024-01-01 10:00:01.5'::timestamp_ms": '2024-01-01 10:00:01.5',
  "'1960-01-01 10:00:01.123456'::timestamp_ns": '1960-01-01 10:00:01.123456',
  "'POINT (1 2)'::geometry": 'POINT (1 2)',
  null: null,
  'null::variant': null,
  '{a: 1}::variant': '{"a":1}',
  "'[1.50, 2]'::json": '[1.50, 2]',
  '[1, null]::int[2]': '{1,NULL}',
  '[1.5]::decimal(4, 2)[]': '{1.50}',
  '[1]::ubigint[]': '{1}',
  '[[1], [], null]': '[[1],[],null]',
  "{a: 'nan'::double, b: 'NaN', c: ['-inf'::float]}": '{"a":"NaN","b":"NaN","c":["-Infinity"]}',
  [`map {1: ${LONG}::uhugeint}`]: `{"1":${LONG}}`,
  'union_value(n := 2)': '{"n":2}',
}

beforeAll(async () => {
  analyzer = await Analyzer.open()
  await local.execute(
    `create view kinds as select ${Object.keys(VALUES)
      .map((each, at) => `${each} as k${at}`)
      .join()}`,
  )
  await local.execute(`create view digits as select '${NANOS}'::timestamp_ns as stamp, '23:59:59.999999999'::time_ns as clock,
    ${LONG}::uhugeint as hash, ['${LONG}0'::bignum] as numbers`)
}, 180_000)
afterAll(() => analyzer[Symbol.asyncDispose]())

async function firstRow(sql: string, timeZone = 'UTC') {
  const resolved = await resolveTables(
    local,
    [/from (\w+)/.exec(sql)![1]!],
    { timeZone },
    AbortSignal.timeout(60_000),
  )
  const tables = Array.from(resolved.columns, ([name, columns]) => ({ name, columns }))
  const { query } = await analyzer.translate({
    sql,
    parameters: [],
    values: [],
    inputZones: { literals: timeZone, values: timeZone },
    tables,
  })
  const texts = query!.texts.map((text, at) => `${text} AS t${at}`)
  const [row] = await resolved.query(`SELECT ${texts.join()} FROM (${query!.sql})`, sql).collect()
  return Object.values(row!)
}

test.for(['kinds', '(select * from kinds) k'])('all types can be selected from %s', async source => {
  expect(await firstRow(`select * from ${source}`)).toEqual(Object.values(VALUES))
})

test('a selected column keeps all its digits', async () => {
  expect(await firstRow('select * from digits order by stamp, hash')).toEqual([
    NANOS,
    '23:59:59.999999999',
    LONG,
    `{${LONG}0}`,
  ])
})

test.for([
  `stamp > '1960-01-01 00:00:00.123456'`,
  `stamp < '1960-01-01 00:00:00.123457'`,
  `stamp > date '1960-01-01'`,
])('nanoseconds count in %s', async condition => {
  expect(await firstRow(`select ${condition} from digits`)).toEqual(['t'])
})

test('a column of nanoseconds can be compared with any time', async () => {
  await local.execute(`create view whole as select '2024-01-01'::timestamp_ns as stamp`)
  const sql = `select stamp < '9999-12-31', stamp = timestamptz '2023-12-31 15:00Z' from whole`
  expect(await firstRow(sql, 'Asia/Tokyo')).toEqual(['t', 't'])
})

test.for([
  ['stamp', 'TIMESTAMP'],
  ['clock', 'TIME'],
  ['hash', 'VARCHAR'],
])('a calculation does not drop digits of %s, unless a view casts it to %s', async ([column, type]) => {
  await expect(firstRow(`select max(${column}) from digits`)).rejects.toThrow(`to ${type} in a view`)
  await local.execute(`create or replace view shorter as select ${column}::${type} as x from digits`)
  expect(await firstRow('select count(distinct x) from shorter')).toEqual(['1'])
})

test.for([
  ['UTC', '2024-01-01 23:00:00+00'],
  ['Asia/Tokyo', '2024-01-02 08:00:00+09'],
])('a stored instant is the same in %s', async ([zone, text]) => {
  const seen = new Date('2024-01-01T23:00Z')
  const tables = {
    given: { rows: local.parallelize([{ seen, times: [seen], nested: { seen } }]), nested: true },
  }
  await local.execute('create or replace table visits as from given', { tables })
  expect(
    await firstRow(`select seen, times, nested ->> 'seen' from visits where seen = '${text}'`, zone),
  ).toEqual([text, `{"${text}"}`, seen.toISOString()])
})

test('the planner runs aggregates of JSON and arrays', async () => {
  await local.execute(
    `create table events as select range::int as id, '{"n":' || range || '.50,"k":"x"}' as data from range(3)`,
  )
  const sql = `select data::jsonb ->> 'k', jsonb_agg(data::jsonb -> 'n' order by id desc), array_agg(id order by id), jsonb_object_agg(id, e.key)
    from events, json_each_text(data::json) e where e.value = 'x' and data::jsonb @> '{"k":"x"}' group by 1`
  expect(await firstRow(sql)).toEqual([
    'x',
    '[2.50, 1.50, 0.50]',
    '{0,1,2}',
    '{"0": "k", "1": "k", "2": "k"}',
  ])
})
