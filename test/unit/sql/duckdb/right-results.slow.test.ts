import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { WAYS } from '../../../support/sql/ways.ts'

/** Results that some version of DuckDB gets wrong even without its optimizer, or that no other DuckDB can judge. */

const mesh = createLocal({ onWarning() {} })
afterAll(() => mesh[Symbol.asyncDispose]())
beforeAll(() =>
  mesh.execute(`create table t as select i as id, i % 2 as k from range(30000) r(i);
    create table u as from (values (0, null::int), (1, 1)) v(k, n)`),
)

async function check(query: string, expected: unknown[], options = {}): Promise<void> {
  for (const tuning of [{}, WAYS['by key']]) {
    const rows = await mesh.sql(query, { ...options, tuning, integers: 'number' }).collect()
    expect(
      rows.flatMap(row => Object.values(row)),
      query,
    ).toEqual(expected)
  }
}

test('a text is rounded by all its digits, and compared with all of them', async () => {
  await check(`select v::decimal(9,2)::varchar from unnest(['5e-05', '9E-7', '5e-3']) x(v)`, [
    '0.00',
    '0.00',
    '0.01',
  ])
  await check(`select '1.254' in (select 1.25::decimal(9,2) from u)`, [false])
  await mesh.fs.put('/long.jsonl', '{"a":123456789.123456789012}\n')
  await check(`select a::varchar from read_json('/long.jsonl', columns = {a: 'DECIMAL(38,12)'})`, [
    '123456789.123456789012',
  ])
})

test('a row is NOT IN a subquery whose NULL cannot make it equal', async () => {
  await check('select count(*) from t where id < 10 and (k, id) not in (from u)', [4])
})

test('a pattern that is a parameter keeps its inner anchor', async () => {
  await check(`select s from unnest(['ab', 'c']) v(s) where regexp_matches(s, $1)`, [], { values: ['a$b'] })
})

test('each reader of a CTE draws its sample once', async () => {
  const tenths = (condition: string): string =>
    `(select round(count(*) / 1500) from recent where ${condition})`
  const readers = ['random() < 0.5', 'k = 0 and random() < 0.1', 'k = 1'].map(tenths)
  await check(`with recent as (from t where id >= 0) select ${readers.join()}`, [10, 1, 10])
})

test.for([
  'select count(distinct v) from t, lateral (select uuid() as v from u where u.k = t.k)',
  'select count(distinct (select uuid() from u where u.k = t.k)) from t',
])('a correlated subquery draws for each row: %s', async query => {
  await check(query, [30_000])
})

test('BIGNUMs keep their carries', async () => {
  const factor = 'if(id % 16 < 4, 5, if(id % 64 = 5, 320000, 1300))'
  const rows = `(select id, ${factor} as n, (n || repeat('0', 33))::bignum as x from t where id < 600)`
  const same = (rest: string): string => `(sum(x) ${rest})::varchar = sum(n) ${rest} || repeat('0', 33)`
  await check(`select count_if(x - x = 0::bignum), ${same('')}, ${same('filter (id > 9)')} from ${rows}`, [
    600,
    true,
    true,
  ])
  await check(
    `select count_if(ok) from (select ${same('over (order by id rows 40 preceding)')} as ok from ${rows})`,
    [600],
  )
})

describe('intervals are ordered by their length', () => {
  const lengths = `(select id, id % 90 + 1 as days, if(id % 2, to_days(days), to_hours(days * 24)) as i from t where id < 3000)`

  test('by functions', async () => {
    const day = `interval '1 day'`
    await check(
      `select epoch(greatest(${day}, '100 hours')) / 3600, epoch(least([${day}], [to_hours(2)], null)[1]) / 3600,
        greatest(least(1, id), 0.5)::double from t where id = 3`,
      [100, 2, 1],
    )
    await check(
      `select epoch(max(i, 40)[40]) / 86400, epoch(min(i, 40)[40]) / 86400, count_if(greatest(i, to_days(45)) = i) from ${lengths}`,
      [89, 2, 1518],
    )
  })

  test.for(Object.entries(WAYS))('in a distributed plan: %s', async ([, tuning]) => {
    const run = (query: string) => mesh.sql(query, { tuning, integers: 'number' }).collect()
    const windows = (x: string, seconds: string): string =>
      `select id, ${seconds}(max(${x}) over w) as most, ${seconds}(min(${x}) over v) as fewest, rank() over (order by ${x}) as place
        from ${lengths} window w as (order by days, id), v as (order by days desc, id) order by id`
    expect(await run(windows('i', 'epoch'))).toEqual(await run(windows('days', '86400 * ')))
    expect(await run(`select id from ${lengths} order by i, id`)).toEqual(
      await run(`select id from ${lengths} order by days, id`),
    )
  })
})

describe('date_trunc', () => {
  const berlin = { timeZone: 'Europe/Berlin' }
  const times = `(select timestamptz '2026-10-24 23:00Z' + to_minutes(id * 10) as at from t where id < 24)`

  test.for([`date_trunc('hour', "at")`, `datetrunc('HOURS', "at")`, `date_trunc(lower('Hour'), "at")`])(
    'keeps both hours when clocks go back: %s',
    async hour => {
      const query = `select hour(timezone('UTC', ${hour})), count(*) from ${times} group by ${hour} order by ${hour}`
      await check(query, [23, 6, 0, 6, 1, 6, 2, 6], berlin)
    },
  )

  test('is compared as its value', async () => {
    await check(
      `select count(*) from ${times} where date_trunc('hour', "at") = '2026-10-25 00:00:00Z'`,
      [6],
      berlin,
    )
  })

  test('computes a random time once', async () => {
    const hour = `date_trunc('hour', timestamptz '2026-10-25 00:00:00Z' + to_seconds(random() * 7199))`
    expect(await mesh.sql(`select distinct ${hour} from range(500)`, berlin).count()).toBe(2)
  })

  test('takes other types too', async () => {
    const values = [
      `date '2026-10-25'`,
      `timestamp '2026-10-25 02:30'`,
      `interval '-90 minutes'`,
      'null::timestamptz',
    ]
    const items = values.map((value, at) => `date_trunc('hour', coalesce(${value}))::varchar as c${at}`)
    await check(
      `select ${items.join()}`,
      ['2026-10-25 00:00:00', '2026-10-25 02:00:00', '-01:00:00', null],
      berlin,
    )
  })
})

test.for([
  ['t.k = s.x::varchar', ''],
  [`t.k = concat(s.x, '')`, 'when matched then update set k = s.x'],
  ['t.k = s.x::varchar and random() < 2', 'when matched then update set k = s.x'],
] as const)('MERGE tells equal floats apart if its condition does: %s %s', async ([on, matched]) => {
  await mesh.execute(`create or replace table texts as select unnest(['0.0', 'nan']) as k;
    merge into texts t using (select unnest(['0.0', '-0.0', 'nan', '-nan'])::double as x) s on ${on}
    ${matched} when not matched then insert values (s.x::varchar)`)
  await check('from texts order by k', ['-0.0', '-nan', '0.0', 'nan'])
})
