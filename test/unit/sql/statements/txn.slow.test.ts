import { afterAll, afterEach, expect, test, vi } from 'vitest'
import { loadSnapshot } from '../../../../src/sql/delta/log/table-log.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
const txn = (txnVersion: number) => ({ txnAppId: 'app', txnVersion })
const ids = async () => (await mesh.sql('select id::int id from t order by id').collect()).map(({ id }) => id)
const latest = async () => (await loadSnapshot(mesh.files, '/tables/t'))!

afterAll(() => mesh[Symbol.asyncDispose]())
afterEach(() => {
  vi.restoreAllMocks()
  mesh.files.clear()
  expect(warnings.splice(0)).toEqual([])
})

const WRITES = [
  ['insert into t values (2)', [1, 2]],
  ['update t set id = id + 1', [2]],
  ['delete from t where id = 1', []],
  ['truncate t', []],
  ['merge into t using (select 5 n) s on true when matched then update set id = id + n', [6]],
  ['create or replace table t as select id * 3 as id from t', [3]],
  ['insert into t select 2 where false', [1]],
  ['delete from t where id = 7', [1]],
] as const

test.each(WRITES)('%s records its txn, and is then skipped', async (statement, rows) => {
  await mesh.execute('create table t as select 1 as id')
  expect(await mesh.execute(statement, txn(4))).not.toHaveProperty('skipped')
  const again = await mesh.execute(statement, txn(4))
  expect(again).toMatchObject({ skipped: true, rowCount: 0, version: 1, name: 't' })
  expect((await latest()).transactions.get('app')?.version).toBe(4)
  expect(await ids()).toEqual(rows)
})

test.each([WRITES[0], WRITES[4], WRITES[5], WRITES[7], ['create table t as select 1 as id', [1]] as const])(
  '%s is skipped if another writer commits its txn first',
  async (statement, rows) => {
    if (!statement.startsWith('create table')) await mesh.execute('create table t as select 1 as id')
    const { store } = mesh.files
    const rename = store.rename.bind(store)
    const spy = vi.spyOn(store, 'rename').mockImplementation(async (from, to, options) => {
      if (to.startsWith('/tables/t')) {
        spy.mockRestore()
        await mesh.execute(statement, txn(0))
      }
      await rename(from, to, options)
    })
    expect(await mesh.execute(statement, txn(0))).toMatchObject({ skipped: true })
    expect(await ids()).toEqual(rows)
  },
)

test.each(['(id int)', 'as select 1 as id where false'])(
  'CREATE TABLE IF NOT EXISTS t %s and maintenance leave the txn to the write',
  async definition => {
    const script = `create table if not exists t ${definition}; optimize t; insert into t values (1); vacuum t`
    for (const version of [0, 0, 1]) await mesh.execute(script, txn(version))
    expect(await ids()).toEqual([1, 1])
  },
)

test('a MERGE that changes no row records its txn without adding columns', async () => {
  await mesh.execute('create table t (id int)')
  const merge = 'merge into t using (select 1 id, 2 n) s on t.id = s.id when matched then update set *'
  await mesh.execute(merge, { mergeSchema: true, ...txn(0) })
  expect(await latest()).toMatchObject({ version: 1, fields: [{ name: 'id' }] })
})

test('a statement that is skipped after a RESTORE, or for a higher version, warns', async () => {
  await mesh.execute('create table t (id int); insert into t values (1)', {})
  await mesh.execute('insert into t values (2)', txn(2))
  await mesh.execute('restore t to version as of 1')
  for (const version of [2, 1]) await mesh.execute('insert into t values (2)', txn(version))
  expect(warnings.splice(0)).toEqual([
    expect.stringContaining('version 3 has since restored'),
    expect.stringContaining('has recorded 2'),
  ])
})

test.each([
  ['drop table u', /keep DROP TABLE from running twice/],
  ['restore u to version as of 0', /RESTORE/],
  [`copy t to '/out'`, /COPY/],
  ['alter table t rename to u', /RENAME TO/],
  ['create or replace table u (id int)', /without IF NOT EXISTS or a query/],
  ['create table u (id int)', /without IF NOT EXISTS or a query/],
  ['delete from T', /tables\/t takes only one write/],
  [`insert into '/tables//t/' values (1)`, /tables\/t takes only one write/],
])('with a txn, %s is refused before any statement runs', async (statement, message) => {
  await expect(mesh.execute(`create table t as select 1 as id; ${statement}`, txn(0))).rejects.toMatchObject({
    code: 'SQL_REFUSED',
    message: expect.stringMatching(message),
  })
  expect(await mesh.storedTables()).toEqual([])
})

test.each([{ txnAppId: 'app' }, { txnVersion: 1 }, txn(-1), txn(0.5)])('%j is refused', async options => {
  await expect(mesh.execute('select 1', options)).rejects.toThrow('execute(): pass both txnAppId')
})
