import { beforeAll, expect, test, vi } from 'vitest'
import { readTree } from '../../../../src/postgres/dialect/tree/read-tree.ts'
import { ZoneFilter } from '../../../../src/sql/planner/skipping/zone-filter.ts'
import { comparable, useShop } from '../../../support/postgres/dialect/shop.ts'
import type { Outcome } from '../../../support/postgres/dialect/twins.ts'
import { WAYS } from '../../../support/sql/ways.ts'

const { twins, mesh, run } = useShop()

beforeAll(async () => {
  const columns = 'id INT, code VARCHAR, price DECIMAL(9, 2), day DATE, seen TIMESTAMPTZ, wall TIMESTAMP'
  const rowOf = (id: number, code: string, day: string) =>
    `(${id}, '${code}', ${id}, '${day}', '${day}', '${day}')`
  const files = [
    `${rowOf(1, 'a', '2020-01-05')}, ${rowOf(5, 'a', '2020-01-06')}`,
    rowOf(10, 'b', '2021-01-01'),
    rowOf(35, 'c', '2999-01-01'),
  ]
  await twins.create('events', columns, files.join())
  await mesh.execute(
    [`CREATE TABLE events (${columns})`, ...files.map(rows => `INSERT INTO events VALUES ${rows}`)].join(';'),
  )
})

const QUERIES = `
select * from public.orders order by price desc, id limit 5 offset 2
select id from orders order by qty * 2 nulls first, id limit 1 + 2
select id from orders order by 1 limit null offset 33
select qty / 10 * 10, count(*) from orders group by 1 order by 1
select 5, 'a', null, count(*) from orders group by 1, 2, 3
select round(price / 3, 1), price / 3 > 1 from orders group by price / 3 order by price / 3
select round(price / nullif(qty, 0), 2) as r, sum(bytes) from orders group by r having count(*) > 1 order by r
select customer, qty > 1, grouping(customer, qty > 1), sum(price) from orders group by rollup (1, 2) order by 3, 1, 2
select 'all', customer, count(*) from orders group by grouping sets ((1, 2), ()) order by 1, 2
select count(*) from orders group by ()
select round(sum(price), null) from orders
select 1 from orders having true
select distinct on (customer) id from orders order by customer, price desc, id
select * from (select distinct on (customer) id, qty from orders order by customer desc, id desc) o
select distinct qty, status from orders order by 2 desc, 1
select count(distinct (qty, status)), sum(distinct price), avg(distinct qty) filter (where id > 3) from orders
select sum(10 / qty) filter (where qty > 0), count(*) filter (where qty > 0 and 10 / qty > 1), array_agg(distinct 9 / qty) filter (where qty <> 0) from orders
select id, avg(ln(qty)) filter (where qty > 0) over (order by id) from orders order by 1
select percentile_cont(array[0.25, 0.5]) within group (order by 9 / qty) filter (where qty > 0) from orders
select string_agg(distinct status, ','), string_agg(status, ',' order by id desc) from orders
select percentile_cont(0.3) within group (order by price desc), percentile_disc(0.25) within group (order by id desc), mode() within group (order by id desc) from orders
select mode() within group (order by -id), percentile_disc(0.28) within group (order by id), percentile_disc(0.2) within group (order by id) from orders where id <= 25
select * from (select id from orders order by price, id desc) o limit 4
with o as (select id from orders order by id desc) select id, row_number() over () from o limit 3
select name, (select string_agg(status, ',') from (select * from orders where customer = c.id order by id desc limit 3) o) from customers c order by id
select name, o.id from customers c left join lateral (select id from orders where customer = c.id order by price, id limit 2) o on true order by 1, 2
select id, name, qty from customers full join orders using (id) order by 1
select count(*) from (customers a cross join customers b) right join orders o on a.id = o.customer and b.id < o.qty, customers d
select o.id, c is null, c is not null, (c).name from orders o left join customers c on c.id = customer order by 1
select count(c), count(c.*) from orders left join customers c on c.id = customer
select id, qty in (1, null), qty not in (1, 3), qty > all (array[0, 1]), qty = any ('{}'), qty = any (array(select id from customers)) from orders order by 1
select id, qty in (select id from customers), price > all (select id from customers), qty not in (select customer from orders) from orders order by 1
select id, (customer, qty) not in (select id, nullif(id, 3) from customers) from orders order by 1
select id from orders where (customer, price) in (select customer, max(price) from orders group by 1) order by 1
select id, (customer, qty) >= (2, 3), (customer, qty) = (select 1, 3), qty is distinct from 3, (qty > 1) is not false from orders order by 1
select id from customers c where not exists (select from orders where customer = c.id) order by 1
select customer + 1, (select max(name) from customers where id = o.customer) from orders o group by customer order by 1
select qty from orders union select price from orders union all select null except select 0 order by 1
(select fee from orders order by id limit 3) intersect all select fee from orders order by 1 desc
with recursive r(n, total) as (select 1, 1.5 union all select n + 1, total * 10 from r where n < 5) select * from r order by 1
with orders as (select 1 as id) select count(*) from orders, public.orders o
with r as (select random() as x) select a.x = b.x from r a, r b
select bool_and(x in (0, 1)) from (select round(random()) + 0 * floor(random()::numeric / 3) as x from orders) o
values (1, 1.5, 'a'), (2, 2.25, null) order by 1 desc
select generate_series(1, 3), generate_series(5, 6) * 2
select * from unnest(array[5, 4], array['a']) with ordinality
select id, n from customers, generate_series(2, id) n order by 1, 2
select n, count(id) from generate_series(0, 3) n left join orders on qty = n group by n order by n
select id, sum(price) over w, round(avg(qty) over w, 2), lag(price, 1, 0) over (order by id) from orders window w as (partition by customer order by id rows 2 preceding) order by 1
select id, count(*) over (order by qty range between 2 preceding and 4 following exclude ties), sum(id) over (order by price desc groups 1 preceding) from orders order by 1
select customer, round(100.0 * sum(bytes) / sum(sum(bytes)) over (), 1), rank() over (order by avg(price) desc) from orders group by 1 order by 1
select id, case qty when 0 then price when 1 then fee else price / qty end, greatest(price, fee, 1), nullif(price, 0) from orders order by 1
select id, bytes / qty from orders where qty <> 0 and bytes / qty > 1 order by 1
select case when false then 1 / (id - id) else 0 end from customers
select id as "a  (b} \\", 'it''s' as "true" from customers as "<>" order by 1
select bytes / qty from orders
select (select id from orders)
select 2147483647 + id from orders
select nothing from orders`

test.for(QUERIES.trim().split('\n'))('%s', async sql => {
  const expected = comparable(await twins.expected(sql))
  for (const tuning of [{}, WAYS['by key']]) {
    const actual = await run(sql, tuning)
    expect(comparable(actual), Array.isArray(actual) ? '' : actual.message).toEqual(expected)
  }
})

test.for([
  'round(100000000000000.01 / 2, 2)',
  'to_timestamp(1700003599999999 / 1e6), floor(1700003599999999000 / 1e9)',
  'round(1.00005 / 1 - 1, 4)',
  'round((1.005::float8::numeric - 1), 2)',
  'trunc(-0.3 / 0.1), floor(0.3 / 0.1), ceil(0.9 / 0.3)',
  'round(avg(price), 2), round(sum(price * fee) / count(*), 3), (sum(price) / 7)::numeric(20, 4) from orders',
  'sum(fee::float8::numeric), sum(cast(fee as decimal)) from orders',
  'price * fee * fee * 1000000000 from orders order by id',
  '1e15::float8::text, 1e-5::float8, 1e20::float8::numeric',
])('%s has all its digits', async items => {
  expect(await run(`select ${items}`)).toEqual(await twins.expected(`select ${items}`))
})

test.for([
  ['1 / 3.0 * 3 = 1', 'round the number first', 'round(1 / 3.0 * 3, 6) = 1'],
  ['coalesce(price, 0)::text', 'as in round(x, 2)', 'round(coalesce(price, 0), 2)::text'],
  [
    `'123456789012345678'::text::numeric`,
    'numeric(38, 10)',
    `'123456789012345678'::text::numeric(38, 10) % 97`,
  ],
  ['weight::numeric % 2', 'numeric(30, 6)', 'weight::numeric(30, 6) % 2'],
  ['round(sqrt(id * 200.0), 14)', 'fewer decimals', 'round(sqrt(id * 200.0), 8)'],
  ['power(2.0, 60)', 'float8', 'power(2.0::float8, 60)'],
  ['1::float8 < 1e300', `'1e100'::float8`, `1::float8 < '1e300'::float8`],
  [`'NaN'::numeric`, `'NaN'::float8`, `'NaN'::float8`],
  ['1e100', `'1e100'::float8`, `'1e100'::float8`],
])('%s is refused with a remedy that works', async ([refused, advice, remedy]) => {
  expect(await run(`select ${refused} from orders`)).toEqual({
    sqlstate: '0A000',
    message: expect.stringContaining(advice!),
  })
  const sql = `select ${remedy} from orders order by id`
  expect(await run(sql)).toEqual(await twins.expected(sql))
})

test.for([
  ['select pg_sleep(100)', 'the function pg_sleep(float8)'],
  [`select '::1'::inet`, 'the type inet'],
  ['select id from orders order by qty fetch first 1 row with ties', 'WITH TIES'],
  ['select id from orders for key share', 'a plain SELECT'],
  ['select 1 from pg_class', 'pg_class'],
  ['select (select random() + qty) from orders', 'volatile'],
  ['select (select (select gen_random_uuid() where qty > 0)) from orders', 'volatile'],
  [
    'select 1 from orders o, lateral (select id from orders where qty = o.qty order by random() limit 1) s',
    'volatile',
  ],
  ['select 1 from orders, generate_series(1, (random() * qty)::int)', 'volatile'],
  ['select 1 from orders where id in (select (random() * qty)::int)', 'volatile'],
  ['select 1 from orders where (qty, random() < 0.5) in (select 1, true)', 'a random value'],
])('%s is refused by name', async ([sql, name]) => {
  expect(await run(sql!)).toMatchObject({ sqlstate: '0A000', message: expect.stringContaining(name!) })
})

test.for([
  'select count(distinct x) from (select random() + (select r) x from (values (1), (1)) t(r)) s',
  'select count(distinct x) from (select r + (select random()) x from (values (1), (1)) t(r)) s',
  'select count(*) from (select distinct on (a.id) b.id from orders a join orders b using (qty) order by a.id, random()) s',
  'with w as (select qty, random() r from orders) select count(*) from orders o where exists (select 1 from w where qty = o.qty and r < 1)',
  'select count(*) from orders where (qty, id) in (select qty, id from orders order by random())',
])('a volatile call outside a correlated subquery works: %s', async sql => {
  expect(await run(sql)).toEqual(await twins.expected(sql))
})

test('a negative OFFSET has its own code', async () => {
  expect(await run('select 1 offset -1')).toEqual(await twins.expected('select 1 offset -1'))
})

test.for([
  'select customer as a, customer as b, count(*) from orders group by a, rollup(b)',
  'select customer as a, customer as b, customer as c from orders group by cube(c, a, b)',
  'select qty + 1 as a, qty + 1 as b from orders group by grouping sets ((a), (b))',
  'select customer as a, customer as b, grouping(customer) from orders group by rollup(b), a',
  'select customer as a, customer as b, customer + 1 from orders group by rollup((a, b)), rollup(status)',
  'select a, b, a + 1 from (select customer as a, customer as b from orders) o group by rollup(b), a',
  'select customer, +customer, grouping(customer, +customer) from orders group by cube(1, 2)',
  'select status, status::varchar from orders group by status, rollup(status::varchar)',
  'select 1 as a, 1 as b, count(*) from orders group by a, rollup(b)',
  'select customer as a, customer as b, count(*) over (partition by customer) from orders group by a, rollup(b)',
])('grouping sets tell equal keys apart in %s', async sql => {
  const expected = await twins.expected(sql)
  expect(expected).toBeInstanceOf(Array)
  const sorted = (outcome: Outcome) => [comparable(outcome)].flat().toSorted()
  for (const tuning of [{}, WAYS['by key']]) expect(sorted(await run(sql, tuning))).toEqual(sorted(expected))
})

test('an expression that could mean either of two equal keys is refused', async () => {
  expect(
    await run('select customer as a, customer as b, customer + 1 from orders group by rollup(b), a'),
  ).toEqual({
    sqlstate: '0A000',
    message: expect.stringContaining('give it two names in a subquery'),
  })
})

test('a product of narrow decimals that exceeds 18 digits asks for a cast', async () => {
  expect(await run('select 999999999.99 * 999999999.99')).toEqual({
    sqlstate: '22003',
    message: expect.stringContaining('cast to a bigger decimal'),
  })
  expect(await run('select 999999999.99::numeric(38, 2) * 999999999.99')).toEqual([
    ['999999999980000000.0001'],
  ])
})

test('a tree with an unknown field is refused', () => {
  expect(() => readTree('{QUERY :commandType 1 :novelty true}')).toThrow('the field novelty of QUERY')
})

test('parameters stay values', async () => {
  const text = `'); select 1 -- \\`
  expect(
    await run('select $1::text, id / $2 from orders where id = any($3) limit $4', {}, [
      text,
      '2',
      '{7,99}',
      '5',
    ]),
  ).toEqual([[text, '3']])
})

test.for([
  'id = 5',
  'id < 5.5',
  'id::bigint in (1, 2)',
  'id between 30 and 10 * 4',
  `id = any('{3,4}')`,
  `code = 'b'`,
  'price > 20',
  `day >= current_date - interval '7 days'`,
  `day < date '2020-01-01' + interval '1 month'`,
  `seen >= date_trunc('month', now())`,
  `seen between '2020-01-01' and '2020-02-01'`,
  `wall < to_timestamp('2020-02-01', 'YYYY-MM-DD')`,
])('the filter %s skips files', async filter => {
  const { sql } = await twins.print(`select id from events where ${filter}`)
  using needed = vi.spyOn(ZoneFilter.prototype, 'needed')
  await mesh.sql(sql).collect()
  expect(needed.mock.calls[0]![0].zones).toHaveLength(3)
  expect(await needed.mock.results[0]!.value).toHaveLength(1)
})

test('nested calls do not grow exponentially', async () => {
  const nested = (wrap: (inner: string) => string, start: string) =>
    Array.from({ length: 20 }).reduce<string>(wrap, start)
  const items = [
    nested(x => `round(${x} * 1.5)`, 'weight'),
    nested(x => `(${x} / id + 1)`, 'weight'),
    nested(x => `round(${x} / id + 1, 2)`, 'price'),
    nested(x => `nullif(${x}, id)`, 'qty'),
  ]
  for (const item of items)
    expect((await twins.print(`select ${item} from orders`)).sql.length).toBeLessThan(200_000)
})
