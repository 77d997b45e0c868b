import { expect, test } from 'vitest'
import { Duck } from '../../../support/sql/duckdb.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const tuning = WAYS['by key']
const mesh = createLocal()

test('an anti join keeps the NULL keys of a stored result', async () => {
  await mesh.sql('select i::int k from range(6) r(i)').saveAsParquet('/keys')
  await mesh.sql('select i::int id, null::int k from range(30) r(i)').saveAsParquet('/rows')
  const stored = mesh.sql(`from '/rows' qualify row_number() over (order by id) > 0`, { tuning })
  const sql = `select id from stored s where not exists (from '/keys' t where t.k = s.k)`
  expect(await mesh.sql(sql, { tuning, tables: { stored } }).collect()).toHaveLength(30)
})

test('a query with IS TRUE runs in parallel, and keeps the names of its columns', async () => {
  const values = 'from (values (1), (2), (null)) v(n)'
  await mesh.sql(values).saveAsParquet('/numbers')
  const select = (from: string): string =>
    `select n, (n > 1) is false from (${from}) where (n > 1) is not true order by n`
  const query = mesh.sql(select(`from '/numbers'`), { tuning })
  await using duck = await Duck.open()
  expect(await query.collect()).toEqual(await duck.query(select(values)))
  expect(await query.explain()).not.toContain('whole')
})
