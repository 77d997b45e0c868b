import { describe, expect, test } from 'vitest'
import { metaData, PROTOCOL } from '../../../support/sql/delta-logs.ts'
import { copyOut, hasDeltalake, python } from '../../../support/sql/deltalake.ts'
import { T, useLocalTable } from '../../../support/sql/local-table.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const { mesh, rows, latest, commit, atPublish, warnings } = useLocalTable()

const CREATE = `create table t (id not null, n, p) partitioned by (p) as from (values (1, 10, 'a'), (2, 20, null))`
const objects = (from = 't'): Promise<object[]> => mesh.sql(`from ${from} order by all`).collect()

describe('renaming and dropping columns', () => {
  test('keeps the rows, NOT NULL, the partitioning and the history', async () => {
    await mesh.execute(CREATE)
    const before = await objects()
    expect(await mesh.execute('alter table t rename column ID to "the key"')).toMatchObject({
      command: 'ALTER TABLE',
      message: 'renamed the column "id" of t to "the key" (version 1)',
    })
    await mesh.execute('alter table t rename p to id; alter table t rename n to N')
    expect(await objects()).toEqual([
      { 'the key': 1, N: 10, id: 'a' },
      { 'the key': 2, N: 20, id: null },
    ])
    const { fields, metadata } = await latest()
    expect(fields.map(({ nullable }) => nullable)).toEqual([false, true, true])
    expect(metadata.partitionColumns).toEqual(['id'])
    expect(await rows(`select N from t where "the key" = 1 and id = 'a'`)).toEqual([[10]])
    expect(await objects('t at (version => 0)')).toEqual(before)
    await mesh.execute('restore t version as of 0')
    expect(await objects()).toEqual(before)
    expect(warnings).toEqual([])
  })

  test('leaves no values for a column that is added again', async () => {
    await mesh.execute(`${CREATE}; alter table t drop n; alter table t add n int`)
    expect(await rows('select n from t')).toEqual([[null], [null]])
  })

  test('takes the spellings of DuckDB and Spark', async () => {
    await mesh.execute(`create table t (a int, b int, c int, d int, e int, f int, partition int, z int);
      alter table t drop column a cascade; alter table t drop columns (b, c); alter table t drop columns d, e;
      alter table if exists t drop if exists f; alter table t drop partition; alter table if exists u drop z`)
    expect(await mesh.execute('alter table t drop column if exists a')).toMatchObject({ version: 5 })
    expect((await latest()).fields.map(({ name }) => name)).toEqual(['z'])
  })

  test('keeps instants in another time zone', async () => {
    const at = new Date('2026-06-01T23:30Z')
    await mesh.parallelize([{ at, p: at }]).saveAsTable('t', { partitionBy: 'p' })
    const berlin = { timeZone: 'Europe/Berlin' }
    await mesh.execute('alter table t rename "at" to a; alter table t rename p to q', berlin)
    expect(await mesh.sql('from t', berlin).collect()).toEqual([{ a: at, q: at }])
  })

  test('includes rows that are appended meanwhile', async () => {
    await mesh.execute('create table t (n int)')
    atPublish(async publish => {
      await mesh.execute('insert into t values (1)')
      await publish()
    })
    await mesh.execute('alter table t rename n to m')
    expect(await objects()).toEqual([{ m: 1 }])
  })

  test('makes a concurrent INSERT run again with the new columns', async () => {
    await mesh.execute('create table t (n int)')
    atPublish(async publish => {
      await mesh.execute('alter table t rename n to m')
      await publish()
    })
    await mesh.execute('insert into t values (1)')
    expect(await objects()).toEqual([{ m: 1 }])
  })

  test('refuses an append-only table', async () => {
    await commit(PROTOCOL, metaData({ a: 'long' }, { configuration: { 'delta.appendOnly': 'true' } }))
    await expect(mesh.execute('alter table t rename a to b')).rejects.toThrow('appendOnly')
  })

  test.skipIf(!hasDeltalake)('gives versions that deltalake reads', async () => {
    await mesh.execute(
      `${CREATE}; alter table t drop id; alter table t rename n to id; alter table t rename p to q`,
    )
    await using folder = await tempFolder('altered')
    copyOut(mesh.files, T, folder.path)
    const script = `
import sys, json
from deltalake import DeltaTable
print(json.dumps([DeltaTable(sys.argv[1], version=v).to_pyarrow_table().sort_by('id').to_pylist()[0] for v in (0, 3)]))`
    expect(JSON.parse(await python(script, folder.path))).toEqual([
      { id: 1, n: 10, p: 'a' },
      { id: 10, q: 'a' },
    ])
  })
})

describe('renaming a table', () => {
  test('moves all its versions, and frees its name', async () => {
    await mesh.execute(`${CREATE}; delete from t where id = 1`)
    expect(await mesh.execute('alter table t rename to U')).toMatchObject({
      name: 'U',
      path: '/tables/u',
      version: 1,
    })
    expect(await rows('select id from u')).toEqual([[2]])
    expect(await rows('select count(*) from u at (version => 0)')).toEqual([[2]])
    await expect(rows('from t')).rejects.toMatchObject({ code: 'SQL_INVALID' })
    await mesh.execute('create table t as select 7')
    expect(await rows('from t')).toEqual([[7]])
  })

  test('fails a concurrent write, which reaches neither name', async () => {
    await mesh.execute('create table t (n int)')
    atPublish(async publish => {
      await mesh.execute('alter table t rename to u')
      await publish()
    })
    await expect(mesh.execute('insert into t values (1)')).rejects.toThrow('there is no table t')
    expect(await rows('from u')).toEqual([])
  })
})

test('the message lists the views that name what was changed', async () => {
  await mesh.execute(`${CREATE}; create view every as from T; create view ns as select n from '${T}';
    create view other as select 1 n`)
  const messageOf = async (change: string): Promise<string> =>
    (await mesh.execute(`alter table t ${change}`)).message
  expect(await messageOf('drop id')).toBe('dropped 1 column of t (version 1)')
  expect(await messageOf('rename n to m')).toContain('update ns with CREATE OR REPLACE VIEW')
  expect(await messageOf('rename to u')).toContain('update every, ns with')
})

test('a statement that cannot apply names the cause, and changes nothing', async () => {
  await mesh.execute(`create table t (a int, s struct(x int), p int) partitioned by (p);
    create table u (a int); create view v as select 1 a`)
  mesh.registerTable('r', mesh.parallelize([{ a: 1 }]))
  for (const [change, code, reason] of [
    ['t rename b to c', 'SQL_INVALID', 'no column "b"; it has a, s, p'],
    ['t rename s.x to c', 'SQL_REFUSED', 'fields of a struct'],
    ['t rename a to P', 'SQL_INVALID', '"p" exists already'],
    ['t rename p to __proto__', 'SQL_INVALID', '__proto__'],
    ['t rename a', 'SQL_INVALID', 'expected TO'],
    ['t drop', 'SQL_INVALID', 'empty'],
    ['t drop p', 'SQL_INVALID', '"p" is a partition column'],
    ['t drop columns (a, s)', 'SQL_INVALID', 'must keep a column'],
    ['t drop columns (a, A)', 'SQL_INVALID', 'twice'],
    ['t drop partition (p = 1)', 'SQL_REFUSED', 'drops columns'],
    ['t add s.y int', 'SQL_REFUSED', 'mergeSchema'],
    ['t rename to u', 'ALREADY_EXISTS', 'drop u first'],
    ['t rename to v', 'ALREADY_EXISTS', 'drop v first'],
    ['t rename to r', 'SQL_REFUSED', 'registered'],
    [`t rename to '/t'`, 'SQL_INVALID', 'fs mv'],
    ['v rename to w', 'SQL_INVALID', 'is a view'],
    ['w rename to x', 'SQL_INVALID', 'no table w'],
  ] as const)
    await expect(mesh.execute(`alter table ${change}`), change).rejects.toMatchObject({
      code,
      message: expect.stringContaining(reason),
    })
  mesh.unregisterTable('r')
  expect((await latest()).version).toBe(0)
})
