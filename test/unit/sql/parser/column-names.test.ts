import { expect, test, vi } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { Binder } from '../../../../src/sql/parser/binding/binder.ts'
import { readStatement } from '../../../../src/sql/parser/statement.ts'
import { allowFallback } from '../../../support/sql/fallbacks.ts'

/** The recorded results of `dialect.slow.test.ts` have the spelling of each kind of expression. */

const mesh = createLocal({ files: { '/v.csv': 'k,n\nx,2\ny,3\ny,4\ny,5\nz,6\n' } })
const PIVOT_AS_WRITTEN = `(pivot '/v.csv' on k in (select 'x') using sum(n::double), count(*))`

test('a column without an alias has one name, at any depth and in any plan', async () => {
  const sql = `select *, "main.list_value(n)"[1] from (select trim(k), [n], list_value(n) from '/v.csv' where n = 2)`
  for (const tuning of [{}, { wholeBytes: 0, parts: 2 }])
    expect(await mesh.sql(sql, { integers: 'number', tuning }).collect()).toEqual([
      {
        'main."trim"(k)': 'x',
        'main.list_value(n)': [2],
        'list_value(n)': [2],
        '"main.list_value(n)"[1]': 2,
      },
    ])
})

test('a query that runs as its text has the same names', async () => {
  allowFallback('PIVOT')
  const rows = mesh.sql(`select *, (true) from ${PIVOT_AS_WRITTEN}`, { integers: 'number' })
  expect(await rows.collect()).toEqual([
    { 'x_sum(CAST(n AS "DOUBLE"))': 2, 'x_count_star()': 1, "CAST('t' AS BOOLEAN)": true },
  ])
})

test("ORDER BY takes an inner column's name for that column, not for an item of the same name", async () => {
  const sql = `select count(*) from (select count(*) from '/v.csv' group by k) group by "count_star()" order by "count_star()"`
  const rows = await mesh.sql(sql, { integers: 'number' }).collect()
  expect(rows).toEqual([{ 'count_star()': 2 }, { 'count_star()': 1 }])
})

test("an error after such columns points into the user's text", async () => {
  const sql = `select trim('é'), [n], missing + 1 from '/v.csv'`
  await expect(mesh.sql(sql).collect()).rejects.toMatchObject({
    code: 'SQL_INVALID',
    details: { position: sql.indexOf('missing') },
  })
})

test('the names cost no statement beyond the parse', async () => {
  await using database = await Database.open({})
  const statements = vi.spyOn(database, 'rows')
  const { tree } = await readStatement(`select trim('once'), count(*)`, new Map(), new Binder(database))
  expect(tree).toMatchObject({ select_list: [{ alias: `main."trim"('once')` }, { alias: 'count_star()' }] })
  expect(statements).toHaveBeenCalledOnce()
})
