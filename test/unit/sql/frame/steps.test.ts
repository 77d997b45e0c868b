import { afterAll, describe, expect, test } from 'vitest'
import { count, createLocal, lit, rowNumber, udf } from '../../../../src/index.ts'

const mesh = createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())

const sales = mesh
  .sql<{ shop: string; day: number; cents: number }>(
    `from (values ('Oslo', 1, 250), ('Rome', 2, 100), ('Oslo', 3, 50)) t(shop, day, cents)`,
  )
  .toDF()
const shops = mesh.sql<{ shop: string; land: string }>(`from (values ('Oslo', 'NO')) t(shop, land)`).toDF()

const sqlOf = async frame => (await frame.explain()).split('\n\n')[0]
const selectsOf = async frame => (await sqlOf(frame)).match(/SELECT/g).length

describe('the query of a DataFrame', () => {
  test('is one SELECT where SQL allows it, with bound values', async () => {
    const totals = sales
      .where(e => e.shop.ne(`Ro'me`))
      .join(shops, 'shop', 'left')
      .withColumns(e => ({ euros: e.cents.div(100) }))
      .groupBy('land')
      .agg(e => ({ orders: count(), euros: e.euros.sum() }))
      .where(e => e.orders.gt(1))
      .orderBy('euros')
      .limit(5)
    expect(await totals.collect()).toEqual([{ land: 'NO', orders: 2, euros: 3 }])
    expect(await selectsOf(totals)).toBe(1)
    expect(await sqlOf(totals)).not.toContain('Ro')
  })

  test('does not mention columns that nothing reads', async () => {
    const first = sales
      .orderBy('day')
      .limit(2)
      .groupBy('shop')
      .agg(() => ({ n: count() }))
    expect(await sqlOf(first)).not.toContain('cents')
  })

  test('grows in proportion to its steps', async () => {
    let [doubled, diamonds] = [sales.select('day'), sales.select('day')]
    for (let step = 0; step < 24; step++) doubled = doubled.withColumns(e => ({ day: e.day.add(e.day) }))
    for (let step = 0; step < 12; step++) diamonds = diamonds.unionByName(diamonds).distinct()
    expect(await doubled.orderBy('day').first()).toEqual({ day: 2 ** 24 })
    expect((await sqlOf(doubled)).length).toBeLessThan(10_000)
    expect(await selectsOf(diamonds)).toBeLessThan(50)
  })

  test('calls no function for the rows beyond a limit', async () => {
    const small = udf('INTEGER', (cents: number) => {
      if (cents > 50) throw new Error('too large')
      return cents
    })
    const cheapest = sales
      .orderBy('cents')
      .limit(1)
      .select(e => ({ cents: small(e.cents) }))
    expect(await cheapest.collect()).toEqual([{ cents: 50 }])
  })

  test('does not repeat a call for the steps that use its result', async () => {
    const draw = udf('DOUBLE', (day: number) => day + Math.random())
    const drawn = sales.withColumns(e => ({ x: draw(e.day) })).where(e => e.x.gt(0))
    const rows = await drawn.select(e => ({ zero: e.x.sub(e.x) })).collect()
    expect(rows).toEqual([{ zero: 0 }, { zero: 0 }, { zero: 0 }])
  })

  test('keeps the order of a column that is gone', async () => {
    const sorted = sales
      .orderBy(e => e.cents.desc())
      .drop('cents')
      .withColumns(e => ({ nth: rowNumber().over({ orderBy: e.day }) }))
      .where(e => e.day.gt(0))
      .limit(3)
      .withColumns(e => ({ day: e.day.neg() }))
    expect((await sorted.collect()).map(row => row.day)).toEqual([-1, -2, -3])
  })

  test('keeps the elements of a sorted list in order, and all columns of a distinct', async () => {
    const lists = mesh.sql('select 1 as k, list_reverse(range(300)::int[]) as n').toDF()
    const elements = await lists.orderBy('k').explode('n').limit(3).collect()
    expect(elements.map(row => row.n)).toEqual([299, 298, 297])
    expect(await sales.distinct().select('shop').count()).toBe(3)
  })

  test('gives NULL for a constant of a side without a match', async () => {
    const known = shops.withColumns(() => ({ known: lit(true) }))
    const rows = await sales.join(known, 'shop', 'left').orderBy('day').collect()
    expect(rows.map(row => row.known)).toEqual([true, null, true])
  })
})

const loose = mesh.sql(`select 'Oslo' as shop, 1 as day, 250 as cents, {a: 1} as info`).toDF()

test.each([
  [
    () => loose.where(e => e.cnets.gt(1)).limit(1),
    /^where\(\) at steps.test.ts:\d+: there is no column "cnets"; the nearest names are "cents"/,
  ],
  [() => loose.drop('day').orderBy('day'), /^orderBy\(\) at .*no column "day"/],
  [() => loose.drop('days'), /^drop\(\) at .*no column "days"/],
  [() => loose.drop('shop', 'day', 'cents', 'info'), /would have no column/],
  [() => loose.rename({ day: 'shop' }), /two columns "shop"/],
  [() => loose.withColumns(e => ({ Day: e.day })), /cannot tell the columns "day" and "Day" apart/],
  [() => loose.join(loose, 'shop'), /two columns "day": rename or drop/],
  [() => loose.withColumns(() => ({ n: count() })), /count\(\) is an aggregate: use it in agg\(\)/],
  [() => loose.groupBy('shop').agg(e => ({ day: e.day })), /"day" is no key of groupBy\(\)/],
  [() => loose.agg(() => ({ one: lit(1) })), /needs an aggregate/],
  [() => loose.unionByName(loose.drop('day')), /second DataFrame has no column "day"/],
  [() => loose.explode('info'), /is a struct, not a list/],
  [() => loose.select(e => e.day), /returns named columns/],
  [() => loose.select(['shop']), /names of columns/],
  [() => loose.withColumns(() => ({ one: 1 })), /lit\(5\)/],
  [() => loose.where('day > 1'), /synchronous function/],
  [() => loose.join(loose, 'shop', 'outer'), /one of the types/],
  [() => loose.join(loose.rdd, 'shop'), /toDF\(\)/],
  [() => loose.select(e => ({ n: Array.from({ length: 40 }).reduce(n => n.add(n), e.day) })), /too large/],
  [() => loose.limit(-1), /whole number/],
])('a wrong step names its cause: %s', async (make, message) => {
  await expect((async () => await make().collect())()).rejects.toThrow(message)
})
