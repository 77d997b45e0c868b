import { afterAll, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })

afterAll(() => mesh[Symbol.asyncDispose]())

test('a write warns of an empty text in a partition column, unless the query has made it NULL', async () => {
  await mesh.execute(`create table parts (p varchar, n int) partitioned by (p)`)
  await mesh.execute(`insert into parts values ('a', 1), (null, 2), (nullif('', ''), 3)`)
  expect(warnings).toEqual([])
  await mesh.execute(
    `merge into parts using (select '' as p, 4 as n) s using (p) when not matched then insert *`,
  )
  expect(warnings.splice(0)).toEqual([expect.stringContaining('partition column "p" got an empty text')])
  expect(await mesh.sql('select n from parts where p is null order by n').collect()).toEqual(
    [2, 3, 4].map(n => ({ n })),
  )
})

test.each(['names', 'given'])('a MERGE warns of the collation that its source %s loses', async source => {
  await mesh.execute(`create or replace table people as select 'ann' as name;
    create or replace view names as select 'ANN' collate nocase as name`)
  const tables = { given: mesh.sql(`select 'ANN' collate nocase as name`) }
  const merge = (on: string) =>
    mesh.execute(`merge into people p using ${source} s on ${on} when matched then delete`, { tables })
  expect((await merge('p.name = s.name')).rowCount).toBe(0)
  expect(warnings.splice(0)).toEqual([expect.stringContaining('a COLLATE on a column has no effect')])
  expect((await merge('p.name = s.name collate nocase')).rowCount).toBe(1)
  warnings.length = 0
})
