import { beforeAll, describe, expect, test } from 'vitest'
import { comparable, useShop } from '../../../support/postgres/dialect/shop.ts'
import { Dice } from '../../../support/sql/dice.ts'
import { WAYS } from '../../../support/sql/ways.ts'

/** Arithmetic on DECIMAL(38, 18), which is how a plain `numeric` of PostgreSQL is stored. */

const { twins, mesh, run } = useShop()

const TOTAL = 'price * items * (1 - discount) * (1 + tax)'

async function create(name: string, numerics: string[], rows: string[][]) {
  const columns = ['id INT', ...numerics.map(each => `${each} DECIMAL(38, 18)`)].join()
  const tuples = rows.map(
    (row, at) => `(${at}, ${row.map(each => (each === 'NULL' ? each : `'${each}'`)).join()})`,
  )
  await twins.create(name, columns, tuples.join())
  await mesh.execute(`CREATE TABLE ${name} (${columns})`)
  for (const half of [tuples.slice(0, 2), tuples.slice(2)])
    await mesh.execute(`INSERT INTO ${name} VALUES ${half.join()}`)
}

beforeAll(async () => {
  const dice = new Dice(1)
  const choices = [
    '19.99 250 0.01 0 -10.05 1234567.89 98765432109876.54 NULL',
    '12 2 1 0.75 1000 -3',
    '0 0.05 0.125 1',
    '0 0.19 0.0825 NULL',
  ]
  const sales = Array.from({ length: 60 }, () => choices.map(each => dice.one(...each.split(' '))))
  await create('sales', ['price', 'items', 'discount', 'tax'], sales)
  const digits = (length: number) =>
    Array.from({ length }, () => dice.one(...'0123456789'.split(''))).join('')
  const long = () => `${dice.one('', '-')}0${digits(dice.one(0, 1, 9, 20))}.${digits(dice.one(1, 9, 18))}`
  const nines = `${'9'.repeat(20)}.${'9'.repeat(18)}`
  const extremes = [
    [nines, `-${nines}`],
    [nines, '0'],
    [nines, 'NULL'],
    ['0.000000000000000001', '-0.000000000000000001'],
  ]
  await create('extremes', ['a', 'b'], [...extremes, ...Array.from({ length: 60 }, () => [long(), long()])])
  // At 36 decimals, the small values of a window's segment fill 16 bytes, and a segment with a large one makes them overflow.
  const carries = Array.from({ length: 200 }, (_, at) => [
    at % 16 < 4 ? '0.005' : at % 64 === 5 ? '320' : '1.3',
    '1',
  ])
  await create('carries', ['a', 'b'], carries)
  // Around the powers of 256, at which a BIGNUM gets another byte. DuckDB keeps up to 9 of them inline.
  const border = () => {
    const units = String(256n ** BigInt(dice.between(0, 15)) + BigInt(dice.between(-1, 1))).padStart(19, '0')
    return `${dice.one('', '-')}${units.slice(0, -18)}.${units.slice(-18)}`
  }
  const factor = () => dice.rule(border, () => dice.one('0.000000000000000001', '1', '-1', '0', 'NULL'))
  const borders = Array.from({ length: 80 }, () => [border(), factor()])
  await create('borders', ['a', 'b'], borders)
}, 120_000)

describe.for(['in place', 'by key', 'by range'] as const)('%s', way => {
  test.for([
    `select price * items, price * items * (1 - discount), ${TOTAL} from sales order by id`,
    `select sum(price * items), sum(${TOTAL}), round(sum(${TOTAL}), 2), min(${TOTAL}), max(${TOTAL}) from sales`,
    `select tax, round(avg(${TOTAL}), 2), round(avg(price * items), 4) from sales where price < 1e9 group by 1 order by 1`,
    `select round(sum(price * items) / sum(items), 2), round(100 * sum(price * items * discount) / sum(price * items), 3) from sales`,
    `select price * items as total, count(*) from sales group by 1 having price * items <> 500 order by 1 desc`,
    `select id, sum(price * items) over (order by id), rank() over (order by ${TOTAL}) from sales order by id`,
    `select id from sales where price * items > (select avg(price * items) from sales) order by price * items, id limit 5`,
    `select count(*), count(distinct a.price * a.items) from sales a join sales b on a.price * a.items = b.price`,
    `select sum(net * (1 + tax)) from (select price * items - discount as net, tax from sales) s`,
    `select a * b, a * b * a - b, sum(a * b) over () from extremes order by id`,
    `select price * items - price * items, round(price * items - least(price * items, 100), 2) from sales order by id`,
    `select id, x - y, y, -x = 0 - x, -x < y from (select id, a * b as x, b * b as y from extremes) e order by id`,
    `select sum(a * b) over (order by id rows 40 preceding) from carries order by id`,
    `select id, a > 0.1234567890123456789, a in (-1e-30, 1e-18, null), a between -1e-25 and b from extremes order by id`,
  ])('%s', async sql => {
    const expected = await twins.expected(sql)
    expect(expected).toBeInstanceOf(Array)
    expect(await run(sql, WAYS[way])).toEqual(expected)
  })
})

test.for([
  `select round(x, 2), round(x), round(x, -2), trunc(x, 3), trunc(x), trunc(x, -1), floor(x), ceil(x) from (select id, a * b as x from extremes where abs(a) < 1e10) e order by id`,
  `select abs(a * b), -(a * b), sign(a * b), (a * b)::float8, (a * b)::text, to_json(a * b) from extremes order by id`,
  `select (price * items)::numeric(30, 2), (price * items)::bigint, to_char(${TOTAL}, 'FM999999999999999990.00') from sales order by id`,
  `select price * items = 239.88, price * items in (500, 0.12, null), price * items between price and 3000, price * items >= all (select tax from sales where tax > 0) from sales order by id`,
  `select round(price * 1.19 * 0.975, 2), price * items * id, round(price / 1.19 * items, 2) from sales order by id`,
  `select round(price * items * (1 - discount / 100) * (1 + tax), 2), round(price * items / 7, 2) from sales where price < 1e9 order by id`,
  `select round(coalesce(price * items, 0), 4), round(case when tax > 0 then ${TOTAL} else price end, 9), round(greatest(price * items, tax, 5), 4) from sales order by id`,
  `select round(x, 4) from (select price * items from sales union select price from sales) s(x) order by 1`,
  `select array_agg(price * items order by id), array_agg(price * items) @> array[239.88], percentile_disc(0.5) within group (order by price * items) from sales`,
  `select count(*) over (order by discount * tax range between 0.01 preceding and current row) from sales order by id`,
  `select round(var_pop(a * b) over (order by id rows 40 preceding), 4) from carries order by id`,
  `select (discount * tax) % 0.003, width_bucket(price * items, 0, 1000, 10) from sales order by id`,
  `with recursive r(n, x) as (select 1, 1.5::numeric(38, 24) + 0 union all select n + 1, x * 2 from r where n < 4) select x from r order by n`,
])('%s', async sql => {
  const expected = await twins.expected(sql)
  expect(expected).toBeInstanceOf(Array)
  expect(await run(sql)).toEqual(expected)
})

test('a sum of volatile products adds each once', async () => {
  const sql = `select sum(case when random() < 0.5 then a * b end) between 1 and 1e5 from carries`
  expect(await run(sql)).toEqual([['t']])
})

test('random expressions that repeat their parts are exact', async () => {
  const dice = new Dice(3)
  for (let round = 0; round < 12; round++) {
    const parts = ['x', 'y', '(a * b)', '(1e-18 * 256e-18)', '(0e-18 * 0e-18)']
    const part = () => dice.one(...parts.slice(dice.one(0, -2)))
    for (let step = 0; step < 4; step++) {
      const [p, q] = [part(), part()]
      const choice = `case when ${p} < ${q} then ${p} else ${q} end`
      parts.push(
        dice.one(
          `(${p} - ${q})`,
          `(${p} - ${p})`,
          `(${p} + ${q})`,
          `(- ${p})`,
          `abs(${p})`,
          `(${p} - ${choice})`,
          `(${p} - greatest(${p}, ${q}))`,
        ),
      )
    }
    const [p, q] = [parts.at(-1)!, part()]
    const rows = `(select *, a * b as x, a * a as y from ${dice.one('borders', 'extremes')}) s`
    const sql = dice.one(
      `select ${p}, ${q}, ${p} = ${q}, ${p} > ${q}, (${p})::text, x, y from ${rows} order by ${p}, id`,
      `select ${p}, count(*), sum(${q}), sum(distinct ${q}), max(${q}) - min(${q}) from ${rows} group by 1 order by 1`,
      `select sum(${p}) - sum(${p}), -sum(${q}) filter (where b > 0), count(distinct ${p}) from ${rows}`,
      `select ${p} - sum(${p}) over (order by id rows 40 preceding), ${q} - lag(${q}) over (order by id),
        sum(${q}) over (order by id), ${q} - sum(${q}) over (partition by id % 3) from ${rows} order by id`,
    )
    const expected = await twins.expected(sql)
    expect(expected, sql).toBeInstanceOf(Array)
    expect(await run(sql, WAYS[dice.one('in place', 'by key', 'by range')]), sql).toEqual(expected)
  }
})

test('a quotient of products has 15 digits', async () => {
  const sql = `select avg(${TOTAL}), sum(price * items) / sum(items), sqrt(max(price * items)) from sales where price < 1e9`
  expect(comparable(await run(sql))).toEqual(comparable(await twins.expected(sql)))
})

test.for([
  ['select round(a * b, 30) from extremes where abs(a) < 1e9 order by id', 'as in round(x, 6)', ['30', '6']],
  [
    'select (price * items) % 7 from sales order by id',
    'as in round(x, 6)',
    ['(price * items)', 'round(price * items, 6)'],
  ],
  ['select a * 1.19 from extremes where id = 0', 'price::DECIMAL(38, 2)', ['a *', 'a::DECIMAL(38, 2) *']],
  ['select sum(abs(a)) from extremes', 'sum(price::DECIMAL(38, 2))', ['abs(a)', 'abs(a)::DECIMAL(38, 2)']],
] as const)('%s fails with a remedy that works', async ([sql, remedy, [before, after]]) => {
  expect(await run(sql)).toMatchObject({ message: expect.stringContaining(remedy) })
  const changed = sql.replace(before, after)
  expect(await run(changed)).toEqual(await twins.expected(changed))
})

test.for(['price * items', 'price * items * (1 - discount)'])(
  "in Shoal's dialect, %s fails with a remedy that works",
  async product => {
    const sum = (term: string) => `select sum(${term}) as total from sales`
    await expect(mesh.sql(sum(product)).collect()).rejects.toThrow(
      'Cast each operand to the decimals that its values have, as in price::DECIMAL(38, 2) * items::DECIMAL(38, 0)',
    )
    const cast = sum(product.replaceAll(/price|items|discount/g, '$&::DECIMAL(38, 3)'))
    const [row] = await mesh.sql(cast, { asText: true }).collect()
    expect([[row!['total']]]).toEqual(await twins.expected(cast))
  },
)
