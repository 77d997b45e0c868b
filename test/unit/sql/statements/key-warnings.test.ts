import { afterAll, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })

afterAll(() => mesh[Symbol.asyncDispose]())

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
