import { expect, test } from 'vitest'
import { createLocal } from '../../../../../src/sql/index.ts'

const mesh = createLocal({ files: { '/t.csv': 'n,due\n1,2020-01-01\n3,9999-12-31\n' } })

test.for([
  `select avg(due) as v from '/t.csv'`,
  `select mean(due::timestamp_s) over () as v from '/t.csv' limit 1`,
  `select avg(distinct d) as v from (select make_date(year(due), month(due), day(due)) as d from '/t.csv')`,
  `select avg(d) as v from (select due::text::date as d from '/t.csv')`,
  `select avg(d) as v from (values (date '2020-01-01'), (date '9999-12-31')) v(d)`,
])('the average of dates is a TIMESTAMP: %s', async sql => {
  const table = mesh.sql(sql, { dates: 'string' })
  expect(await table.columns()).toEqual([{ name: 'v', type: 'TIMESTAMP' }])
  expect(await table.collect()).toEqual([{ v: '6009-12-31 00:00:00' }])
})

test('averages keep their names, and those of numbers their type', async () => {
  expect(await mesh.sql(`select avg(due), avg(n), avg(year(due)) from '/t.csv'`).columns()).toEqual([
    { name: 'avg(due)', type: 'TIMESTAMP' },
    { name: 'avg(n)', type: 'DOUBLE' },
    { name: 'avg("year"(due))', type: 'DOUBLE' },
  ])
})

test('SUMMARIZE takes the dates of a small table beyond the year 2262', async () => {
  expect(await mesh.sql(`select avg, max from (summarize select due from '/t.csv')`).collect()).toEqual([
    { avg: '6009-12-31 00:00:00', max: '9999-12-31' },
  ])
})
