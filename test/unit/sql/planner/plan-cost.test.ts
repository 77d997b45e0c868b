import { expect, test, vi } from 'vitest'
import { BIGINT, VARCHAR } from '../../../../src/rows/types/data-type.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { Binder } from '../../../../src/sql/parser/binding/binder.ts'
import { RowGroups } from '../../../../src/sql/sources/parquet/row-groups.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const columnsOf = (...names) => names.map((name, at) => ({ name, type: at % 2 === 0 ? BIGINT : VARCHAR }))

test('tables of known types are declared without a call of their own, unless that could fail', async () => {
  await using database = await Database.open({})
  const binder = new Binder(database)
  await binder.declare('first', columnsOf('a', 'b'))
  using run = vi.spyOn(database, 'run')
  await binder.declare('second', columnsOf('c', 'd', 'e'))
  expect(run).not.toHaveBeenCalled()
  await expect(binder.declare('third', columnsOf('c', 'C'))).rejects.toThrow('already exists')
  expect(await binder.describeText('from second')).toEqual(columnsOf('c', 'd', 'e'))
})

test("a table's row groups are derived once for each version", async () => {
  await using mesh = createLocal()
  const total = async () => (await mesh.sql('select sum(n)::int as n from t').first()).n
  await mesh.execute('create table t as select 1 as n')
  expect(await total()).toBe(1)
  using add = vi.spyOn(RowGroups.prototype, 'add')
  expect(await total()).toBe(1)
  expect(add).not.toHaveBeenCalled()
  await mesh.execute('create or replace table t as select 5 as n')
  expect(await total()).toBe(5)
})
