import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Duck } from '../../../support/sql/duckdb.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { allowFallback } from '../../../support/sql/fallbacks.ts'

/** Each planner rule, with a similar case where it does not apply. Single-node DuckDB is the reference. */

const IN_PLACE = { wholeBytes: 0, broadcastBytes: Infinity, parts: 2 }
const BY_KEY = { wholeBytes: 0, broadcastBytes: 0, mergeRows: 0, parts: 2, ranges: false }

const mesh = createLocal()
let duck

beforeAll(async () => {
  duck = await Duck.open()
  await duck.query(`
    create table sales as select id, nullif(id % 13, 4)::integer as shop, nullif(id * 7 % 50, 9) as units,
      ['ale', 'Ale', 'tea'][id % 4 + 1] as item, (id % 7)::decimal(9, 2) as price, date '2024-01-01' + (id // 70)::integer as day,
      md5(id::varchar) as note, 1e9 + id % 5 as weight from range(600) r(id);
    create table shops as select nullif(id, 2) as shop, 'town ' || id % 3 as town, id::decimal(9, 1) as rent from range(1, 16) r(id);
    create table refunds as select id * 4 as sale from range(200) r(id)`)
  const parts = {
    '/sales/0': 'sales where id < 300',
    '/sales/1': 'sales where id >= 300',
    '/sales/2': 'sales limit 0',
    '/shops/0': 'shops',
    '/refunds/0': 'refunds where sale < 400',
    '/refunds/1': 'refunds where sale >= 400',
  }
  for (const [path, from] of Object.entries(parts)) {
    const file = duck.newPath('.parquet')
    await duck.query(`copy (from ${from}) to '${file}'`)
    mesh.files.write(path, await readFile(file))
  }
  mesh.registerTable('sales', '/sales')
  mesh.registerTable('shops', '/shops')
  mesh.registerTable('refunds', '/refunds')
})
afterAll(() => duck[Symbol.asyncDispose]())

async function explained(sql, tuning) {
  const table = mesh.sql(sql, { tuning, asText: true })
  expect(await table.collect()).toEqual(await duck.query(`select columns(*)::varchar from (${sql})`))
  return await table.explain()
}

test.each([
  [
    'rows keep the order of the files',
    `select id from sales where units > 45`,
    /^1. \[.*] in place \(2 tasks\): sales$/,
  ],
  [
    'each task computes its own top rows for ORDER BY with LIMIT',
    `select item from sales order by -units, id limit 3 offset 2`,
    /→ 10 rows/,
  ],
  [
    'LIMIT reads only the first split of a table',
    `from sales limit 3`,
    /first rows of sales → 3 rows.*\n2. \[.*] merge/,
  ],
  [
    'LIMIT reads all splits when the first has too few rows',
    `select id from sales where id > 298 limit 3`,
    /2. \[.*] in place \(2 tasks\)/,
  ],
  [
    'a global aggregate over no rows returns one row',
    `select count(*), sum(units), avg(price), count(distinct item) from sales where id < 0`,
    /partial groups/,
  ],
  [
    'HAVING prefers an alias to a column of the same name',
    `select shop, sum(units) as units from sales group by 1 having units > 1100 order by 1`,
    /partial groups/,
  ],
  [
    'GROUP BY prefers a column to an alias of the same name',
    `select shop % 2 as shop, count(*) from sales group by shop order by all`,
    /partial groups/,
  ],
  [
    'grouping sets are computed from partial groups',
    `select item, shop, grouping(item), count(*) from sales group by rollup (item), shop order by all`,
    /partial groups/,
  ],
  [
    'variance keeps its precision for large values',
    `select round(stddev(weight), 5), round(var_pop(weight) filter (id > 400), 5) from sales`,
    /partial groups/,
  ],
  ['avg of dates is not partially aggregated', `select avg(day) from sales`, /values to aggregate/],
  [
    'a macro over aggregates is not partially aggregated',
    `select length(json_group_array(id)) from sales`,
    /values to aggregate/,
  ],
  [
    'a struct keeps the names of its fields',
    `select to_json(struct_pack(shop)) as j, count(*) from sales group by shop order by 1`,
    /partial groups/,
  ],
  [
    'a method call on a column counts as a use of that column',
    `select count(*) from sales where item.upper() = 'ALE'`,
    /partial groups/,
  ],
  [
    'WHERE is not pushed down to the nullable side of an outer join',
    `select count(*) from sales left join shops using (shop) where town is null`,
    /^1.*with all of shops/,
  ],
  [
    'ON is pushed down to the nullable side of an outer join',
    `select count(town) from sales s left join shops o on s.shop = o.shop and town > 'town 0'`,
    /of o, filtered/,
  ],
  [
    'semi-join reduction filters the table of a correlated subquery',
    `select count(*) from sales s join shops o using (shop) where o.shop < 4 and note > (select min(note) from sales t where t.shop = o.shop)`,
    /of t, only keys of o/,
  ],
  [
    'a wide column is not shuffled',
    `select count(*) from shops where shop in (select shop from sales where note like 'ab%' and sales.shop = shops.shop)`,
    /1 of 8 columns of sales/,
  ],
  [
    'tables sorted by the join key are joined by range',
    `select sum(a.units * b.units) from sales a join sales b using (id)`,
    /^1. \[.*] by range/,
  ],
  [
    'a group may span two files',
    `select day, median(units) from sales group by day order by day`,
    /^1. \[.*] by range/,
  ],
  [
    'a CTE that is used twice runs once',
    `with t(s, n) as (select shop, count(*) from sales group by 1) select s from t where n = (select max(n) from t) order by 1`,
    /inner result/,
  ],
  [
    'a CTE may shadow a table',
    `with sales as (from sales where id < 9) select count(*) from sales, (values (1), (2))`,
    /partial groups/,
  ],
  [
    'UNION ALL keeps its order',
    `select id from sales where units = 1 union all select 0.5 union all select shop from shops`,
    /in place \(4 tasks\): UNION ALL/,
  ],
  [
    'values cross an exchange unchanged',
    `select (id - 300)::hugeint * 567000000000000000000000000000000001 as a, (id % 2 * 2 - 1) * 0::double as b,
    to_months((id - 300)::integer) - to_microseconds(id * 9999999999) as c, '12:00:00+02'::timetz as d, item::enum('tea', 'ale', 'Ale') as e, {x: [price]} as f from sales order by e, id`,
    /merge/,
  ],
  [
    'a join key may span two files',
    `select count(*), sum(b.id) from sales a join sales b using (day)`,
    /^1. \[.*] by range/,
  ],
  [
    'a correlated subquery may have an anti join',
    `select count(*) from sales s where units > (select max(a.rent) from shops a anti join shops b on a.shop = b.shop + 9 where a.shop = s.shop)`,
    /partial groups/,
  ],
])('with broadcasts allowed, %s', async (_claim, sql, steps) => {
  const text = await explained(sql, IN_PLACE)
  expect(text).toMatch(steps)
  expect(text).not.toMatch(/whole.*because (?!it is small)/)
})

test.each([
  [
    'integer keys of different widths are joined',
    `select town, sum(units) from sales join shops using (shop) group by 1 order by 1`,
    /sales, shops by shop/,
  ],
  [
    'decimal keys of different scales are hashed as one type',
    `select count(*) from sales join shops on price = rent`,
    /by key .*sales, shops by price/,
  ],
  [
    'a full join is partitioned on both sides',
    `select count(*), count(id), count(town) from sales full join shops using (shop)`,
    /by shop/,
  ],
  [
    'a correlated subquery is partitioned by its key',
    `select shop from shops o where not exists (from sales s where s.shop = o.shop) order by 1`,
    /by shop/,
  ],
  [
    'NOT IN is partitioned by its key',
    `select count(*) from sales where shop not in (select shop from shops)`,
    /by key .*sales, an inner result by shop[^]*in-as-exists/,
  ],
  [
    'the NULLs of an outer join form one group',
    `select s.shop, count(*) from shops o left join sales s on s.shop = o.shop group by 1 order by 1`,
    /partial groups/,
  ],
  [
    'medians are partitioned by the group key',
    `select upper(item) as i, median(units), string_agg(id, '' order by -id) as ids from sales group by i order by i`,
    /by key \(2 tasks\): groups/,
  ],
  [
    'count(DISTINCT) is partitioned by value',
    `select count(distinct units), avg(price) from sales`,
    /by key.*distinct values/,
  ],
  [
    'windows are partitioned by their common key',
    `select id, sum(units) over (partition by shop % 3, item) from sales qualify rank() over (partition by shop % 3 order by id) < 3 order by id`,
    /by key/,
  ],
  [
    'EXCEPT ALL is partitioned by key',
    `select shop from shops except all select shop from sales order by 1`,
    /by key.*EXCEPT ALL/,
  ],
])('with shuffles forced, %s', async (_claim, sql, steps) => {
  expect(await explained(sql, BY_KEY)).toMatch(steps)
})

test('a table is still broadcast if only its filter column exceeds the broadcast limit', async () => {
  const sql = `select max(other.note), count(sales.id)
    from sales other left join sales on sales.shop = other.id and sales.note not like 'ab%'`
  // The steps report their bytes, and buckets have more than one file.
  const broadcast = await explained(sql, IN_PLACE)
  expect(broadcast).toMatch(/2 of 8 columns of sales, filtered/)
  expect(await explained(sql, { ...IN_PLACE, broadcastBytes: 10_000 })).toBe(broadcast)
})

test('semi-join reduction is skipped if reading the keys costs most of what it saves', async () => {
  const sql = `select count(*) from refunds where sale > 9 and not exists (from sales where id = sale)`
  const tuning = { ...IN_PLACE, ranges: false }
  expect(await explained(sql, tuning)).toMatch(/only keys of refunds/)
  const steps = await explained(sql, { ...tuning, wholeBytes: 2_000 })
  expect(steps).toMatch(/^1. \[.*] in place \(2 tasks\): partial groups of refunds, with all of sales/)
})

test('partial aggregates are merged correctly when some tasks have few groups and others many', async () => {
  const sql = `select if(id < 300, id % 3, id - 300) as k, count(*) from sales group by k order by k`
  const files = { wholeBytes: 0, mergeRows: 60, parts: 3 }
  const three = `with t as (select id from sales union all select 1) ${sql.replace('sales', 't')}`
  expect(await explained(three, files)).toMatch(/by key \(3 tasks\): groups/)
})

test.each([
  [
    'no common PARTITION BY',
    `select sum(units) over (order by id range 3 preceding) from sales order by id limit 4`,
  ],
  ['all rows of each table', `select count(*) from sales full join shops on units < rent`],
  ['all rows of each table', `select sum(id * rent) from sales positional join shops where id > 3`],
  ['percentage', `select id from sales order by id limit 1%`],
  [
    'recursive',
    `with recursive n(i) as (select 1 union all select i + 1 from n where i < 3) select count(*) from n join sales on shop = i`,
  ],
  ['random', `select count(*) from sales having random() < 2`],
  ['sample', `select count(*) from (from sales using sample reservoir(10 rows) repeatable (1))`],
  ['COLLATE', `select count(*) from (select distinct item collate nocase from sales)`],
  ['rows around it', `select (select sum(units)) from sales`],
  ['cannot be shuffled', `select [id::hugeint << 100] as l from sales order by id limit 2`],
  ['cannot be shuffled', `select len(list((shop, item))) as n, mad(id) from sales where weight < 1e400`],
  ['does not print', `select 1 operator(main.*) sum(units) as n from sales`],
  ['PIVOT', `pivot sales on shop in (select 1) using sum(units) group by item order by item`],
])('a query runs in a single task, and explain() gives the reason: %s', async (reason, sql) => {
  allowFallback(reason)
  expect(await explained(sql, BY_KEY)).toMatch(new RegExp(`whole \\(1 task\\): because .*${reason}`))
})

test('all tasks have the same now()', async () => {
  const table = mesh.sql(
    `select count(distinct epoch_us(now()) + 0 * id) as n, max(current_timestamp) as t from sales`,
    { tuning: IN_PLACE },
  )
  const before = Date.now()
  const [{ n, t }] = await table.collect()
  expect(n).toBe(1n)
  expect(t.getTime()).toBeGreaterThanOrEqual(before)
  expect(await table.explain()).toMatch(/2 tasks/)
})
