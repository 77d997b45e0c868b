import { afterAll, describe, expect, test } from 'vitest'
import { count, createLocal, lit, sql, udf } from '../../../../src/index.ts'

const mesh = createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())

const query = text => mesh.sql(text).toDF()
const valuesOf = async frame => (await frame.collect()).map(row => Object.values(row).map(String).join(' '))
const sales = query(
  `from (values ('Oslo', 'tea', 1), ('Oslo', 'tea', 3), ('Oslo', null, 5), ('Rome', 'cup', null)) t(shop, item, n)`,
)

test('fillNulls keeps the types of the columns', async () => {
  const nulls = query('select null::bigint id, null::decimal(9,2) price, null::date sold, null::text note')
  const filled = nulls.fillNulls({ id: 0, price: 0.5, sold: new Date(0), note: '' })
  expect(await filled.first()).toEqual({ id: 0n, price: 0.5, sold: new Date(0), note: '' })
  expect(await filled.columns()).toEqual(await nulls.columns())
  expect(await nulls.fillNulls({ id: 0.5 }).first()).toMatchObject({ id: 0.5 })
  const long = query('select 9007199254740993 as id').fillNulls({ id: 0.5 })
  await expect(long.first()).rejects.toThrow('9007199254740993')
  await expect(query('select true ok').fillNulls({ ok: 0 }).first()).rejects.toThrow('type of column "ok"')
})

describe('sample', () => {
  const ids = query('from range(4000) r(id)')

  test.each([undefined, 7])('is the same in each action, with the seed %s', async seed => {
    const sample = ids.sample(0.25, seed)
    const drawn = await valuesOf(sample)
    expect(Math.abs(drawn.length - 1000)).toBeLessThan(200)
    expect(new Set([...drawn, ...(await valuesOf(ids.except(sample)))]).size).toBe(4000)
  })

  test('of the remaining rows is independent, even with the same seed', async () => {
    const rest = ids.except(ids.sample(0.5, 1))
    expect(Math.abs((await rest.sample(0.5, 1).count()) - 1000)).toBeLessThan(200)
  })

  test('is drawn after the earlier steps', async () => {
    expect(await ids.except(ids).sample(0.5).count()).toBe(0)
    const sizes = ids.select(e => ({ size: count().over({ partitionBy: e.id.mod(10) }) }))
    expect(await valuesOf(sizes.sample(0.5).distinct())).toEqual(['400'])
  })

  test('depends on its seed, and draws equal rows one by one', async () => {
    expect(await ids.sample(0.5, 1).except(ids.sample(0.5, 1)).count()).toBe(0)
    expect(Math.abs((await ids.sample(0.5, 1).intersect(ids.sample(0.5, 2)).count()) - 1000)).toBeLessThan(
      200,
    )
    const equal = ids.select(() => ({ one: lit(1) }))
    expect(Math.abs((await equal.sample(0.5, 1).count()) - 2000)).toBeLessThan(200)
  })
})

test('intersect and except compare all columns by name, even those that nothing reads', async () => {
  const other = query(`from (values (5, null, 'Oslo'), (9, 'cup', 'Rome')) t(n, item, shop)`)
  expect(await valuesOf(sales.intersect(other).select('shop'))).toEqual(['Oslo'])
  expect(await valuesOf(sales.except(other).select('shop').orderBy('shop'))).toEqual(['Oslo', 'Oslo', 'Rome'])
  await expect(sales.except(other.drop('n')).count()).rejects.toThrow('second DataFrame has no column "n"')
})

test('except keeps bigints, also against numbers', async () => {
  const rest = query('from range(2) r(id)').except(mesh.parallelize([{ id: 0 }]).toDF())
  expect(await rest.collect()).toEqual([{ id: 1n }])
})

test('empty lists do not change the elements of a union', async () => {
  const lists = [[], [7]].map(ids => mesh.parallelize([{ ids }]).toDF())
  expect(await lists[0].unionByName(lists[1]).explode('ids').collect()).toEqual([{ ids: 7 }])
})

test('unpivot names the columns whose types differ', () =>
  expect(sales.unpivot([], ['item', 'n'], 'k', 'v').first()).rejects.toThrow('"n" and "item"'))

test('a constant list of texts can be exchanged', async () => {
  const tags = query('from range(3)')
    .select(() => ({ tags: lit(['x']) }))
    .cache()
  expect(await valuesOf(tags)).toEqual(['x', 'x', 'x'])
})

test('a window sees the same random numbers as its rows', async () => {
  const counted = mesh.sql(
    'select x, count(x) over (partition by x) n from (select random() x from range(3))',
  )
  expect((await counted.collect()).map(row => row.n)).toEqual([1n, 1n, 1n])
})

describe('a template', () => {
  const draw = udf('DOUBLE', () => Math.random())

  test('draws one random number, however often a method needs it', async () => {
    const lengths = query('from range(200)').select(() => ({
      n: sql('INTEGER')`floor(random() * 20)`.padStart(2).length(),
    }))
    expect(await valuesOf(lengths.distinct())).toEqual(['2'])
  })

  test('sees no hidden columns', async () => {
    const halves = query('select 1.15 price').select(e => ({ half: e.price.div(2) }))
    const rows = halves.select(e => ({
      all: sql('VARCHAR')`concat_ws('|', *COLUMNS(*))`,
      rounded: e.half.round(2),
      lot: draw(),
    }))
    expect(await rows.first()).toMatchObject({ all: '0.575', rounded: 0.58 })
  })

  test('makes rows that each call a volatile udf', async () => {
    const rows = query('select 1').select(() => ({ n: sql('INTEGER')`unnest([1, 2, 3])`, lot: draw() }))
    expect(await rows.select('lot').distinct().count()).toBe(3)
  })
})

test('describe gives five statistics', async () => {
  expect(await valuesOf(sales.describe('item', 'n'))).toEqual([
    'count 3 3',
    'mean null 3',
    'stddev null 2',
    'min cup 1',
    'max tea 5',
  ])
  expect(await sales.limit(0).describe().first()).toEqual({ summary: 'count', shop: '0', item: '0', n: '0' })
})

test('pivot makes columns of values, and unpivot rows of columns', async () => {
  const byItem = sales.orderBy('n').groupBy('shop').pivot('item', ['tea', null])
  const totals = byItem.agg(e => ({ total: e.n.sum() })).orderBy('shop')
  expect(await totals.first()).toEqual({ shop: 'Oslo', tea: 4, null: 5 })
  const several = byItem.agg(e => ({ rows: count(), last: e.n.last().neg() })).orderBy('shop')
  expect(await several.first()).toEqual({
    shop: 'Oslo',
    tea_rows: 2,
    tea_last: -3,
    null_rows: 1,
    null_last: -5,
  })
  const long = totals.unpivot(['shop'], ['tea', 'null'], 'item', 'total')
  expect(await long.first()).toEqual({ shop: 'Oslo', item: 'tea', total: 4 })
  expect(await valuesOf(long)).toEqual(['Oslo tea 4', 'Oslo null 5', 'Rome tea null', 'Rome null null'])
})

test('a template is aggregated before a pivot, as the refusal advises', async () => {
  const product = e => ({ n: sql('INTEGER')`product(${e.n})` })
  expect(() => sales.groupBy().pivot('item', ['tea']).agg(product)).toThrow('pivot its first()')
  const pivoted = sales.groupBy('item').agg(product).groupBy().pivot('item', ['tea'])
  expect(await pivoted.agg(e => ({ n: e.n.first() })).collect()).toEqual([{ tea: 3 }])
})

describe('a chain of unions', () => {
  const base = query('select 1 a, 2 b')

  test('may have a frame for each day of a year', async () => {
    const days = Array.from({ length: 365 }, (_, day) => base.withColumns(() => ({ day: lit(day) })))
    expect(await days.reduce((a, b) => a.unionByName(b)).count()).toBe(365)
  })

  test('respects the steps in between', async () => {
    const twice = base.unionByName(base)
    const missing = twice.drop('b').unionByName(base, { allowMissingColumns: true })
    expect(await valuesOf(missing.orderBy('b'))).toEqual(['1 null', '1 null', '1 2'])
    const later = twice.drop('b').unionByName(base.drop('b')).unionByName(base, { allowMissingColumns: true })
    expect(await later.dropNulls('b').count()).toBe(1)
    const swapped = base.unionByName(twice.rename({ a: 'b', b: 'a' }))
    expect(await valuesOf(swapped.orderBy('a'))).toEqual(['1 2', '2 1', '2 1'])
  })
})

test('unpivot keeps the order of a distributed sort', async () => {
  const rows = [4, 2, 6, 1, 5, 3].map(x => ({ x, y: -x }))
  const frame = mesh.parallelize(rows, 2).toDF({ tuning: { wholeBytes: 0, parts: 2 } })
  const long = await frame.orderBy('x').unpivot([], ['y', 'x'], 'name', 'value').collect()
  expect(long.map(({ name, value }) => name + value).join(' ')).toBe(
    'y-1 x1 y-2 x2 y-3 x3 y-4 x4 y-5 x5 y-6 x6',
  )
})
