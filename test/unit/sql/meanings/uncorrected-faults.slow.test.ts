import { afterAll, beforeEach, expect, test } from 'vitest'
import { createLocal } from '../../../../src/index.ts'
import { allowFallback } from '../../../support/sql/fallbacks.ts'

const mesh = createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())
beforeEach(() => allowFallback('PIVOT'))
await mesh.execute(`create table t as select 1.25::decimal(9,2) as price, 0.0049::decimal(9,4) as fee,
  timestamptz '2025-10-26 00:30:00+00' as seen, date '2026-01-22' as due, 16777219 as n, 'a' as k`)

const BERLIN = { timeZone: 'Europe/Berlin' }
/** A subquery for its values leaves it without a syntax tree. */
const pivot = (source: string, value = 'max(v)'): string =>
  `select a::text as a from (pivot ${source} on k in (select 'a') using ${value})`

test.each([
  [`sum(fee) as v from t union all select 'a', sum(-price) from t`, 'round decimals', '0.0049'],
  [`coalesce(sum(fee), sum(price)) as v from t`, 'round decimals', '0.0049'],
  [`1::float as v union all select 'a', n from t`, 'FLOAT', '16777219.0'],
  [`date_trunc('hour', seen) as v from t`, 'clocks go back', '2025-10-26 02:00:00+02'],
  [`sum(1::bignum) as v from t`, 'BIGNUM', '1'],
  [`greatest(interval 1 day, interval 100 hour)::text as v`, 'intervals', '100:00:00'],
])('%s is refused without a syntax tree, and right in a query of its own', async (items, fault, a) => {
  const inner = `select 'a' as k, ${items}`
  await expect(mesh.sql(pivot(`(${inner})`), BERLIN).collect()).rejects.toMatchObject({
    code: 'SQL_REFUSED',
    message: expect.stringContaining(fault),
  })
  const tables = { s: mesh.sql(inner, BERLIN) }
  expect(await mesh.sql(pivot('s'), { ...BERLIN, tables }).collect()).toEqual([{ a }])
  const listed = pivot(`(${inner})`).replace(`(select 'a')`, `('a')`)
  expect(await mesh.sql(listed, BERLIN).collect()).toEqual([{ a }])
})

test('a short year is refused', async () => {
  await expect(mesh.sql(pivot(`(from t where due > '23/01/26')`, 'count(*)')).collect()).rejects.toThrow(
    'year',
  )
})

test.each([
  ['t', 'sum(price + fee)', '1.2549'],
  ['(select k, coalesce(price, 0) as v from t)', 'sum(v)', '1.25'],
  ['(select k, coalesce(fee, price) as v from t)', 'max(v)', '0.0049'],
  [`(select k, date_trunc('day', seen) as v from t)`, 'max(v)', '2025-10-26 00:00:00+02'],
])('a PIVOT of %s with %s has no such fault, and runs', async (source, value, a) => {
  expect(await mesh.sql(pivot(source, value), BERLIN).collect()).toEqual([{ a }])
})

test('a query that repeats a subquery in GROUP BY keeps its tree, and so its corrections', async () => {
  const key = '(select count(*) from t u where u.n <= t.n)::int'
  const sql = `select ${key} as key, coalesce(sum(fee), sum(price))::text as v from t group by ${key}`
  expect(await mesh.sql(sql).collect()).toEqual([{ key: 1, v: '0.0049' }])
})
