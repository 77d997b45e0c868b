import { beforeEach, describe, expect, test } from 'vitest'
import type { PostgresMirrorOptions, PostgresSource, ShoalContext } from '../../../../src/index.ts'
import { environmentOf } from '../../../../src/rdd/dataset/context.ts'
import { sourceTypesOf } from '../../../../src/sql/delta/log/source-types.ts'
import { loadSnapshot } from '../../../../src/sql/delta/log/table-log.ts'
import { localMesh } from '../../../support/connectors/database.ts'
import { testsPostgres, usePostgres } from '../../../support/postgres-server.ts'

describe.runIf(testsPostgres)('mirrorPostgres with sourceTypes', () => {
  const postgres = usePostgres()
  const run = (sql: string) => postgres().client.query(sql)
  const mirror = (
    mesh: ShoalContext,
    options: Partial<PostgresMirrorOptions> = { sourceTypes: true },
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
      ['orders', { types: { id: 'VARCHAR' } }, all.slice(1), []],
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
  })
})
