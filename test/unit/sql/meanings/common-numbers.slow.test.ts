import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { Binder } from '../../../../src/sql/parser/binding/binder.ts'
import { WAYS } from '../../../support/sql/ways.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
afterAll(() => mesh[Symbol.asyncDispose]())
beforeAll(() =>
  mesh.execute(`create table d as select 1.25::decimal(9,2) a, 1.2549::decimal(9,4) b, 1.25::decimal(38,2) wide,
    16777217 n, 1::float f, 1 k`),
)

async function textOf(query: string, options = {}): Promise<string> {
  const rows = await mesh.sql(`select v::varchar as v from (${query}) t(v) order by 1`, options).collect()
  return rows.map(({ v }) => v).join(' ')
}

test.for([
  ['select sum(a) from d union all select sum(b) from d', '1.2500 1.2549'],
  ['select sum(a) from d union select 0 union select sum(a * 0.075) from d', '0.00000 0.09375 1.25000'],
  ['select sum(a) v, 1 w from d union all by name select 2 w, sum(b) v from d', '1.2500 1.2549'],
  ['select sum(a) from d union all select sum(b) from d order by sum(a) desc limit 1', '1.2549'],
  ['select wide from d union all select x from (select n - b x from d)', '1.2500 16777215.7451'],
  ['select wide from d union all select list_sum([b]) from d', '1.2500 1.2549'],
  ['select wide, wide from d union all select b, b from d', '1.2500 1.2549'],
  ['select [wide] from d union all select [b] from d', '[1.2500] [1.2549]'],
  ['select wide from d intersect select b from d', ''],
  ['select wide from d except select b from d', '1.2500'],
  ['select coalesce(sum(b), sum(a)) from d', '1.2549'],
  ['select coalesce(null::hugeint, null::decimal(2,1), b) from d', '1.2549'],
  ['select coalesce({x: b}, {x: wide}) from d', `{'x': 1.2549}`],
  ['select coalesce((b, 1), (wide, 2)) from d', '(1.2549, 1)'],
  ['select coalesce(map([1], [b]), map([1], [wide])) from d', '{1=1.2549}'],
  ['select coalesce(coalesce(b * 0.1, wide), coalesce(wide, b)) from d', '0.12549'],
  ['select if(k = 1, b, wide) from d group by if(k = 1, b, wide) having if(k = 1, b, wide) > 1', '1.2549'],
  ['select case when x > 0 then y else x end from (select sum(a) x, sum(a * a) y from d)', '1.5625'],
  ['select least(sum(b), round(sum(b), 2) + 1) from d', '1.2549'],
  ['select greatest(b, wide) from d', '1.2549'],
  ['select [wide, b] from d', '[1.2500, 1.2549]'],
  ['select list_append([wide], b) || [b * 0.1] from d', '[1.25000, 1.25490, 0.12549]'],
  ['select coalesce(0.0049, 1.25::decimal(38,2))', '0.0049'],
  ['values (1.25::decimal(38,2)), (0.0049)', '0.0049 1.2500'],
  ['select value from (unpivot (select k, sum(a) a, sum(b) b from d group by k) on a, b)', '1.2500 1.2549'],
  ['select value from (unpivot (select wide, b from d) on columns(*))', '1.2500 1.2549'],
  ['select x from (select wide x from d) p full join (select b x from d) q using (x)', '1.2500 1.2549'],
  ['select count(*) from d where wide in (select b from d)', '0'],
  ['select count(*) from d where b in (select sum(a) from d)', '0'],
  [
    'select [(wide, k) = (b, k), [wide] = [b], wide in [b], list_contains([wide], b)] from d',
    '[false, false, false, false]',
  ],
  ['select f v from d union all by name select n v from d', '1.0 16777217.0'],
  ['select f from d union all from range(16777219, 16777220)', '1.0 16777219.0'],
  ['select i::int from generate_series(16777219, 16777219) r(i) union select f from d', '1.0 16777219.0'],
  ['select f from d union all select unnest([16777219])', '1.0 16777219.0'],
  ['select f from d union all select 16777216 + 3', '1.0 16777219.0'],
  ['select f from d union all values (16777219), (1234567.89)', '1.0 1234567.89 16777219.0'],
  ['select f from d union all select 1234567.89', '1.0 1234567.89'],
] as const)('keeps all digits: %s', async ([query, expected]) => {
  for (const tuning of [{}, WAYS['by key']]) expect(await textOf(query, { tuning })).toBe(expected)
  expect(warnings.filter(warning => warning.includes('digits'))).toEqual([])
})

test.for([
  ['select sum(a) from d union all select sum(a * 2.0) from d', 'DECIMAL(38,2)'],
  ['select coalesce(round(sum(b), 2), sum(a)) from d', 'DECIMAL(38,2)'],
  ['select coalesce(sum(a), 0, 0.000, 0::decimal(9,4)) from d', 'DECIMAL(38,2)'],
  ['select coalesce(columns(*), 0) from (select sum(a), sum(b) from d)', 'DECIMAL(38,2)'],
  ['select coalesce(b, a) from d', 'DECIMAL(11,4)'],
  ['select coalesce(wide, b, f::double) from d', 'DOUBLE'],
  ['select f from d union all select 0', 'FLOAT'],
  ['select f from d union all values (-1), (0.1), (null::int), (2::bigint)', 'FLOAT'],
  ['select coalesce(f, n) from d', 'FLOAT'],
] as const)('keeps a type that loses nothing: %s', async ([query, type]) => {
  expect(await textOf(`select distinct typeof(v) from (${query}) t(v)`)).toBe(type)
})

test('a value that leaves no room for the places fails the query', async () => {
  const query = (fee: string): string =>
    `select ${'9'.repeat(36)}::decimal(38,2) union all select ${fee} from d`
  await expect(textOf(query('b'))).rejects.toThrow('DECIMAL(38,4)')
  expect(await textOf(query('round(b, 2)'))).toBe(`1.25 ${'9'.repeat(36)}.00`)
})

test('a table stores the places, and a narrow column refuses them', async () => {
  const totals = 'select sum(a) as v from d union all select sum(b) from d'
  await mesh.execute(`create table totals as ${totals}; create table cents (v decimal(38,2))`)
  expect(await textOf('from totals')).toBe('1.2500 1.2549')
  await expect(mesh.execute(`insert into cents ${totals}`)).rejects.toThrow('1.2549')
  await mesh.execute(`insert into cents select round(v, 2) from (${totals})`)
  expect(await textOf('from cents')).toBe('1.25 1.25')
})

test('ordinary sums of money ask DuckDB for no types', async () => {
  using probe = vi.spyOn(Binder.prototype, 'failureOf')
  await mesh
    .sql(`select k, sum(case when n > 0 then a * (1 - b) else 0 end), coalesce(sum(a), 0.0) from d where b < 0.05 group by k
      union all select k, sum(a * b), sum(wide) from d group by k`)
    .collect()
  expect(probe).not.toHaveBeenCalled()
})

test('the mean of decimals and long integers is the same in every plan', async () => {
  for (let file = 0; file < 3; file++)
    await mesh
      .sql(`select i % 50 as k, i * 3 + ${file} as id, 0.10::decimal(9,2) as dime, null::decimal(9,2) as nothing,
        ((hash(i, ${file}) % 100000)::int * 0.01)::decimal(38,18) as price, (hash(i, ${file}) >> 2)::bigint as long from range(100) r(i)`)
      .saveAsParquet('/prices', { mode: 'append' })
  const means = (over: string): string =>
    ['dime', 'nothing', 'price', 'long'].map(x => `avg(${x}) ${over} as ${x}`).join()
  for (const query of [
    `select k, ${means('')} from '/prices' group by k order by k`,
    `select ${means('over (order by id)')} from '/prices' order by id`,
    `select q.k, ${means('')} from '/prices' p join (select k from '/prices') q using (k) group by 1 order by 1`,
  ]) {
    const whole = await mesh.sql(query).collect()
    expect(new Set(whole.map(({ dime }) => dime))).toEqual(new Set([0.1]))
    for (const tuning of Object.values(WAYS))
      expect(await mesh.sql(query, { tuning }).collect(), query).toEqual(whole)
  }
})

test('a view without sqlVersion keeps all places too', async () => {
  const sql = 'select sum(a) as v from d union all select sum(b) from d'
  mesh.files.write('/tables/old/_view.json', JSON.stringify({ version: 1, type: 'view', sql }))
  expect(await textOf('from old')).toBe('1.2500 1.2549')
})
