import { beforeEach, describe, expect, test } from 'vitest'
import type { PostgresMirrorOptions, PostgresSource, ShoalContext } from '../../../../src/index.ts'
import { environmentOf } from '../../../../src/rdd/dataset/context.ts'
import { SOURCE_TYPES, sourceTypesOf } from '../../../../src/sql/delta/log/source-types.ts'
import { loadSnapshot } from '../../../../src/sql/delta/log/table-log.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { localMesh, roleWith } from '../../../support/connectors/database.ts'
import { testsPostgres, usePostgres } from '../../../support/postgres-server.ts'
import { copyOut, hasDeltalake, python } from '../../../support/sql/deltalake.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

describe.runIf(testsPostgres)('mirrorPostgres with sourceTypes', () => {
  const postgres = usePostgres()
  const run = (sql: string) => postgres().client.query(sql)
  const mirror = (
    mesh: ShoalContext,
    options: Partial<PostgresMirrorOptions> = {},
    source: PostgresSource = 'orders',
  ) => mesh.mirrorPostgres(postgres().url, source, { into: 'orders', ...options })
  const recordOf = async (mesh: ShoalContext, version?: number) =>
    sourceTypesOf((await loadSnapshot(environmentOf(mesh).files, '/tables/orders', { version }))!.metadata)
  const enumOf = async (mesh: ShoalContext, version?: number) =>
    (await recordOf(mesh, version))?.columns.find(({ name }) => name === 'status')?.enum
  const declarations = async (mesh: ShoalContext) =>
    (await recordOf(mesh))?.columns.map(({ name, sql }) => `${name} ${sql}`)

  beforeEach(async () => {
    await run(`drop schema public cascade; create schema public;
      create type status as enum ('new', 'paid');
      create table orders (id int primary key, code char(4), status status);
      insert into orders values (1, 'a', 'new'), (2, 'b', 'paid')`)
  })

  test('it records the types below domains and arrays, and the key, with the first rows', async () => {
    const mesh = localMesh()
    await run(`create domain short as char(2); create domain state as status; create domain states as state[];
      alter table orders add land short, add earlier states`)
    expect(await mirror(mesh)).toMatchObject({ version: 0 })
    const status = {
      base: '',
      modifier: -1,
      enum: { schema: 'public', name: 'status', labels: ['new', 'paid'] },
    }
    expect(await recordOf(mesh)).toEqual({
      columns: [
        { name: 'id', base: 'int4', modifier: -1, isArray: false, sql: 'integer' },
        { name: 'code', base: 'bpchar', modifier: 8, isArray: false, sql: 'character(4)' },
        { name: 'status', ...status, isArray: false, sql: 'status' },
        { name: 'land', base: 'bpchar', modifier: 6, isArray: false, sql: 'character(2)' },
        { name: 'earlier', ...status, isArray: true, sql: 'status[]' },
      ],
      primaryKey: ['id'],
    })
  })

  test('it follows every change of an enum, in the commit that has its rows', async () => {
    const mesh = localMesh()
    await mirror(mesh)
    const changes = [
      [`alter type status add value 'held' before 'paid'`, { labels: ['new', 'held', 'paid'] }],
      [`alter type status rename value 'new' to 'open'`, { labels: ['open', 'held', 'paid'] }],
      ['alter type status rename to stage', { name: 'stage' }],
      [`alter type stage rename to step; update orders set status = 'held' where id = 2`, { name: 'step' }],
      ['create schema kinds; alter type step set schema kinds', { schema: 'kinds' }],
    ] as const
    for (const [at, [sql, expected]] of changes.entries()) {
      await run(sql)
      expect(await mirror(mesh), sql).toMatchObject({ version: at + 1 })
      expect(await enumOf(mesh), sql).toMatchObject(expected)
      expect(await mirror(mesh), sql).toEqual({ fetchedRows: 0, isIncremental: true, version: at + 1 })
    }
    expect(await mesh.sql('select status from orders order by id').collect()).toEqual([
      { status: 'open' },
      { status: 'held' },
    ])
  })

  test('it describes views and queries, and omits what columns and types leave out or change', async () => {
    const mesh = localMesh()
    await run('create view recent as select * from orders')
    const all = ['id integer', 'code character(4)', 'status status']
    for (const [source, options, columns, primaryKey] of [
      ['orders', { columns: ['id', 'status'] }, [all[0], all[2]], ['id']],
      ['orders', { columns: ['code'] }, [all[1]], []],
      ['orders', { types: { id: 'VARCHAR' } }, all.slice(1), ['id']],
      ['orders', { types: { id: 'DOUBLE' } }, all.slice(1), []],
      [
        { query: 'select max(status) as top, code from orders group by code' },
        {},
        ['top status', all[1]],
        [],
      ],
      ['recent', {}, all, []],
    ] as const) {
      await mesh.execute('drop table if exists orders')
      await mirror(mesh, { sourceTypes: true, ...options }, source)
      expect(await declarations(mesh)).toEqual(columns)
      expect(await recordOf(mesh)).toMatchObject({ primaryKey })
    }
    expect(mesh.warnings.splice(0)).toEqual([
      expect.stringContaining(`the option types stores 'id' (integer)`),
    ])
  })

  test('it records the key of a partitioned table in its declared order', async () => {
    const mesh = localMesh()
    await run(`create table parts (a int, b int, primary key (b, a)) partition by hash (a);
      create table part partition of parts for values with (modulus 1, remainder 0)`)
    await mirror(mesh, { sourceTypes: true }, 'parts')
    expect(await recordOf(mesh)).toMatchObject({ primaryKey: ['b', 'a'] })
  })

  test('it records no key for a parent by inheritance, also if the role may read only some columns', async () => {
    const mesh = localMesh()
    await run('create table child () inherits (orders); insert into child values (1)')
    const url = await roleWith(postgres(), 'narrow', 'usage on schema public', 'select (id) on orders')
    await mesh.mirrorPostgres(url, 'orders', { into: 'orders', columns: ['id'], sourceTypes: true })
    expect(await recordOf(mesh)).toMatchObject({ primaryKey: [] })
  })

  test('text with a nondeterministic collation is a type of its own', async () => {
    const mesh = localMesh()
    await run(`create schema if not exists hidden;
      create collation hidden."No case" (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
      create collation nocase from hidden."No case"; create domain login as varchar(9) collate nocase;
      alter table orders add c text collate hidden."No case", add logins login[]`)
    for (const source of ['orders', { query: 'table orders' }]) {
      await mirror(mesh, { sourceTypes: true }, source)
      expect((await recordOf(mesh))!.columns.slice(3)).toMatchObject([
        { base: '', sql: 'text COLLATE hidden."No case"' },
        { base: '', sql: 'character varying(9)[] COLLATE nocase', isArray: true },
      ])
    }
  })

  test('a mirror without a record gets one without a copy, and loses it by false', async () => {
    const mesh = localMesh()
    const unchanged = { fetchedRows: 0, isIncremental: true }
    await mirror(mesh, { sourceTypes: false })
    const stored = await mesh.sql('from orders order by id').collect()
    expect(await mirror(mesh)).toEqual({ ...unchanged, version: 1 })
    expect(await mesh.sql('from orders order by id').collect()).toEqual(stored)

    await run(`alter type status rename to stage; update orders set code = 'c' where id = 1`)
    expect(await mirror(mesh, {})).toEqual({ fetchedRows: 1, isIncremental: true, version: 2 })
    expect(await enumOf(mesh)).toMatchObject({ name: 'stage' })
    expect(mesh.warnings).toEqual([])

    expect(await mirror(mesh, { sourceTypes: false })).toEqual({ ...unchanged, version: 3 })
    expect(await recordOf(mesh)).toBeUndefined()
    expect(await mirror(mesh, { sourceTypes: true })).toEqual({ ...unchanged, version: 4 })
    await expect(mirror(mesh, JSON.parse('{"sourceTypes":"no"}'))).rejects.toThrow(
      'sourceTypes is true or false',
    )
  })

  test('its key pairs the changes of a query that asks for updates', async () => {
    const mesh = localMesh()
    await mirror(mesh)
    await run(`update orders set code = 'c' where id = 1`)
    await mirror(mesh)
    const codes = (type: string) =>
      mesh.sql(`select code from table_changes('orders', 1) where _change_type = '${type}'`).collect()
    expect(await codes('update_postimage')).toEqual([{ code: 'c   ' }])
    expect(await codes('delete')).toEqual([{ code: 'a   ' }])
  })

  test('users see the record but cannot change it, and RESTORE brings back that of the rows', async () => {
    const mesh = localMesh()
    await mirror(mesh)
    for (const change of [
      `set tblproperties ('${SOURCE_TYPES}' = '{}')`,
      `unset tblproperties (${SOURCE_TYPES})`,
    ])
      await expect(mesh.execute(`alter table orders ${change}`)).rejects.toThrow(
        'does not support the table property',
      )
    await expect(
      mesh.sql('select 1 as id').saveAsTable('other', { properties: { [SOURCE_TYPES]: '{}' } }),
    ).rejects.toThrow('does not support the table property')
    const { table } = await mesh.execute(`show tblproperties orders (${SOURCE_TYPES})`)
    expect(await table!.collect()).toEqual([{ key: SOURCE_TYPES, value: expect.stringContaining('"paid"') }])

    await run(`alter type status rename value 'new' to 'open'`)
    await mirror(mesh)
    await mesh.execute('restore orders version as of 0')
    expect(await enumOf(mesh)).toMatchObject({ labels: ['new', 'paid'] })
    expect(await mirror(mesh)).toMatchObject({ isIncremental: false })
    expect(await enumOf(mesh)).toMatchObject({ labels: ['open', 'paid'] })
  })

  test.runIf(hasDeltalake)('deltalake reads the table across changes of the record', async () => {
    const mesh = createLocal({ onWarning: () => {} })
    await mirror(mesh, { sourceTypes: false })
    await mirror(mesh)
    await run(`alter type status rename to stage; insert into orders values (3, 'c', 'new')`)
    expect(await mirror(mesh)).toMatchObject({ isIncremental: true, version: 2 })
    await using folder = await tempFolder('mirror')
    copyOut(mesh.files, '/tables/orders', folder.path)
    const script = `import sys, json, pyarrow as pa; from deltalake import DeltaTable, QueryBuilder
rows = QueryBuilder().register('t', DeltaTable(sys.argv[1])).execute('select code from t order by id').read_all()
print(json.dumps(pa.table(rows)['code'].to_pylist()))`
    expect(JSON.parse(await python(script, folder.path))).toEqual(['a   ', 'b   ', 'c   '])
  })

  test('a loop over the changes continues across changes of the record', async () => {
    const mesh = localMesh()
    const changes = async () => {
      const all = []
      for await (const { rows } of mesh.tableChanges('orders', { checkpoint: 'changes' }))
        all.push(...(await rows.select('id', '_change_type').collect()))
      return all
    }
    await mirror(mesh)
    expect(await changes()).toHaveLength(2)
    await run('alter type status rename to stage')
    await mirror(mesh)
    expect(await changes()).toEqual([])
    await run('alter type stage rename to step; insert into orders values (3)')
    await mirror(mesh)
    expect(await changes()).toEqual([{ id: 3, _change_type: 'insert' }])
  })
})
