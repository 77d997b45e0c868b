import { readFileSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** By pyarrow 27: a DOUBLE `d` and a FLOAT `s.f`, each 1 and NaN, whose statistics say that all values are 1. */
const FILE = readFileSync(new URL('../../../fixtures/parquet/nan-statistics.parquet', import.meta.url))
const mesh = createLocal({ files: { '/t/a.parquet': FILE, '/t/b.parquet': FILE } })

test.for([
  'd > 5',
  'd >= 5',
  'd <> 1',
  `d = 'nan'`,
  `d in ('nan', 7)`,
  'd < 5',
  'd = 1',
  's.f > 5',
  's.f < 5',
])('WHERE %s is correct although the statistics omit NaN', async condition => {
  expect(await mesh.sql(`from '/t/a.parquet' where ${condition}`).count()).toBe(1)
  expect(await mesh.sql(`from '/t' where ${condition}`).count()).toBe(2)
})

test('NaN is the maximum, and sorts last', async () => {
  expect(await mesh.sql(`select max(d) as d from '/t'`).collect()).toEqual([{ d: NaN }])
  expect(await mesh.sql(`select d from '/t' order by d desc limit 2`).collect()).toEqual([
    { d: NaN },
    { d: NaN },
  ])
})

test.for(['double', 'float'])('the maximum of a %s column without NaN is a number', async type => {
  await mesh.execute(
    `create table ${type}s as select unnest([9, 100])::${type} x; copy ${type}s to '/${type}.parquet'`,
  )
  for (const from of [`${type}s`, `'/${type}.parquet'`])
    expect(await mesh.sql(`select min(x) low, max(x) high from ${from}`).first()).toEqual({
      low: 9,
      high: 100,
    })
})

test('small files are concatenated into one input even if the query sets can_have_nan', async () => {
  using run = vi.spyOn(Database.prototype, 'runLater')
  expect(await mesh.sql(`from read_parquet('/t', can_have_nan = true) where d > 5`).count()).toBe(2)
  expect(run.mock.calls.join().match(/\.data'/g)).toHaveLength(1)
})
