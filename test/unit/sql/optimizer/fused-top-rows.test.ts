import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const files = {
  '/t/0.csv': new TextEncoder().encode('day,code\n1,none\n2,20\n'),
  '/t/1.csv': new TextEncoder().encode('day,code\n3,30\n4,40\n'),
}
const options = { tables: { t: '/t' }, tuning: { wholeBytes: 0, mergeRows: 0, parts: 2 } }
const DAYS = '(select day, min(code) as code from t group by day)'

test.for([
  `select code::int as n from ${DAYS} order by day desc limit 1`,
  `select n from (select day, code::int as n from ${DAYS}) where day < 9 order by day desc limit 1`,
])('a top-N computes its other columns only for the rows that it keeps: %s', async sql => {
  await using mesh = createLocal({ files })
  expect(await mesh.sql(sql, options).collect()).toEqual([{ n: 40 }])
})

test.for([
  `select code, -day as d from ${DAYS} order by d limit 1`,
  `select code, -day as d from ${DAYS} order by 2 limit 1`,
  `select code, -day as d from ${DAYS} order by -day limit 1`,
])('a top-N that computes only its sort keys is fused: %s', async sql => {
  await using mesh = createLocal({ files })
  const table = mesh.sql(sql, options)
  expect(await table.collect()).toMatchObject([{ code: '40' }])
  expect((await table.steps()).at(-1)!.what).toContain('fuse-outer-query')
})
