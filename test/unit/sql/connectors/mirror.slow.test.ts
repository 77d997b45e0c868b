import { describe, expect, test } from 'vitest'
import type { PostgresMirrorOptions } from '../../../../src/index.ts'
import { environmentOf } from '../../../../src/rdd/dataset/context.ts'
import {
  localMesh,
  roleWith,
  session,
  untilConnections,
  valuesOf,
} from '../../../support/connectors/database.ts'
import { testsPostgres, usePostgres } from '../../../support/postgres-server.ts'

type Options = Partial<PostgresMirrorOptions> & { url?: string }

describe.runIf(testsPostgres)('mirrorPostgres', () => {
  const postgres = usePostgres()
  const run = (sql: string) => postgres().client.query(sql)

  /** Creates the source anew. */
  const createOrders = () =>
    run(`drop schema public cascade; create schema public; grant usage on schema public to public;
      create type status as enum ('new', 'paid');
      create table orders (id int primary key, amount numeric(9,2), status status);
      insert into orders select i, i, 'new' from generate_series(1, 20) i`)

  /** Refreshes the mirror, and compares it with what a plain driver reads. */
  async function refresh(
    mesh: ReturnType<typeof localMesh>,
    { url = postgres().url, ...options }: Options = {},
  ) {
    const result = await mesh.mirrorPostgres(url, 'orders', { into: 'orders', ...options })
    const client = url === postgres().url ? postgres().client : await session(url)
    const text = `select ${options.columns?.join() ?? '*'} from orders`
    const { rows } = await client.query({ text, types: { getTypeParser: () => String } })
    const mirrored = await mesh.sql('select columns(*)::text from orders').collect()
    const sorted = (all: object[]) => all.map(row => JSON.stringify(row)).toSorted()
    expect(sorted(mirrored)).toEqual(sorted(rows))
    return result
  }

  test.each([1, 4])(
    'it follows inserts, updates, deletes and late commits with only SELECT, on %i workers',
    async workers => {
      const mesh = localMesh(workers)
      await createOrders()
      const url = await roleWith(postgres(), `reader_${workers}`, 'select on orders')
      expect(await refresh(mesh, { url })).toEqual({ fetchedRows: 20, isIncremental: false, version: 0 })
      expect(await refresh(mesh, { url })).toEqual({ fetchedRows: 0, isIncremental: true, version: 0 })

      const late = await session(postgres().url)
      await late.query('begin; savepoint inner_one; update orders set amount = -1 where id = 1')
      await run('insert into orders values (21, 0, null); update orders set amount = null where id = 2')
      expect(await refresh(mesh, { url })).toEqual({ fetchedRows: 2, isIncremental: true, version: 1 })
      await late.query('commit')
      // The source keeps its number of rows.
      await run(
        'delete from orders where id = 3; insert into orders values (22); update orders set id = 40 where id = 4',
      )
      expect(await refresh(mesh, { url })).toEqual({ fetchedRows: 5, isIncremental: true, version: 2 })
      await run('delete from orders where id = 5')
      expect(await refresh(mesh, { url })).toEqual({ fetchedRows: 0, isIncremental: true, version: 3 })

      const { table: properties } = await mesh.execute('show tblproperties orders')
      expect(await properties!.collect()).toEqual([
        { key: 'delta.autoOptimize.autoCompact', value: 'true' },
        { key: 'delta.enableDeletionVectors', value: 'true' },
        { key: 'shoal.mirror', value: 'postgres' },
        { key: 'shoal.mirror.sourceTypes', value: expect.stringContaining('"primaryKey":["id"]') },
      ])
      expect(await mesh.fs.ls('/.sessions').catch(() => [])).not.toContainEqual(
        expect.objectContaining({ type: 'file' }),
      )
      await untilConnections(postgres().client, 0)
    },
  )

  test.each([
    'alter table orders add note text default 7',
    'alter table orders drop amount, add amount numeric(9,2)',
    'alter table orders alter amount type numeric(9,2) using amount + 1',
    `alter type status rename value 'new' to 'open'`,
    'truncate orders',
    'alter table orders drop constraint orders_pkey',
    'create table child () inherits (orders); insert into child values (1)',
  ])('it copies everything after %s', async sql => {
    const mesh = localMesh()
    await createOrders()
    await refresh(mesh)
    await run(sql)
    expect(await refresh(mesh)).toMatchObject({ isIncremental: false })
  })

  test.each(['mirror', 'read'])('a %s starts again if an enum is renamed after its snapshot', async way => {
    const mesh = localMesh()
    const { url, client } = postgres()
    await createOrders()
    const holder = await session(url)
    await holder.query('select pg_advisory_lock(1)')
    const query = 'select id, status from orders where pg_advisory_xact_lock_shared(1) is not null'
    const rows =
      way === 'read'
        ? mesh.read.postgres(url, { query }).collect()
        : mesh
            .mirrorPostgres(url, { query }, { into: 'orders', sourceTypes: true })
            .then(() => mesh.table('orders').collect())
    await untilConnections(client, 1, `wait_event = 'advisory'`)
    await run(`delete from orders where id > 1; alter type status rename value 'new' to 'open'`)
    await holder.query('select pg_advisory_unlock(1)')
    expect(await rows).toEqual([{ id: 1, status: 'open' }])
  })

  test('it copies everything after another writer, a RESTORE or the loss of its commit, but not after maintenance', async () => {
    const mesh = localMesh()
    await createOrders()
    await refresh(mesh)
    await run('update orders set amount = 0 where id = 1')
    await refresh(mesh)
    await mesh.execute(`alter table orders set tblproperties (owner = 'me'); optimize orders`)
    expect(await refresh(mesh)).toEqual({ fetchedRows: 0, isIncremental: true, version: 3 })
    for (const sql of ['update orders set amount = 9 where id = 2', 'restore orders version as of 0']) {
      await mesh.execute(sql)
      expect(await refresh(mesh), sql).toMatchObject({ isIncremental: false })
    }
    const { version } = await refresh(mesh)
    for (let count = 0; count < 10; count++)
      await mesh.execute(`alter table orders set tblproperties (n = '${count}')`)
    await mesh.fs.rm(`/tables/orders/_delta_log/${String(version).padStart(20, '0')}.json`)
    expect(await refresh(mesh)).toMatchObject({ isIncremental: false })
  })

  test('it copies everything for other types, another role, columns without the key, and under row security', async () => {
    const mesh = localMesh()
    await createOrders()
    const url = await roleWith(postgres(), 'tenant', 'select on orders')
    const whole = { isIncremental: false }
    await refresh(mesh)
    expect(await refresh(mesh, { url })).toMatchObject(whole)
    expect(await refresh(mesh, { url, types: { amount: 'VARCHAR' } })).toMatchObject(whole)
    expect(mesh.warnings.splice(0)).toEqual([expect.stringContaining(`types stores 'amount'`)])
    await refresh(mesh, { columns: ['amount'] })
    expect(await refresh(mesh, { columns: ['amount'] })).toMatchObject(whole)
    await run('alter table orders enable row level security; create policy few on orders using (id < 5)')
    await refresh(mesh, { url, replace: true })
    await run('alter policy few on orders using (id > 16)')
    expect(await refresh(mesh, { url, replace: true })).toMatchObject({ ...whole, fetchedRows: 4 })
  })

  test('it follows rows between partitions by a key of two columns, and notices an attached partition', async () => {
    const mesh = localMesh()
    await run(`drop table if exists orders cascade;
      create table orders (id uuid, "the day" date, "order" text[], primary key (id, "the day")) partition by range ("the day");
      create table a partition of orders for values from ('2027-01-01') to ('2027-02-01');
      create table b partition of orders for values from ('2027-02-01') to ('2027-03-01');
      create table c (like orders); insert into c values (md5('c')::uuid, '2027-03-01');
      insert into orders select md5(i::text)::uuid, date '2027-01-01' + i from generate_series(1, 40) i`)
    await refresh(mesh)
    await run(`update orders set "the day" = '2027-02-20' where "the day" = '2027-01-05'`)
    expect(await refresh(mesh)).toMatchObject({ fetchedRows: 1, isIncremental: true })
    await run(`alter table orders attach partition c default`)
    expect(await refresh(mesh)).toMatchObject({ fetchedRows: 41, isIncremental: false })
  })

  test('it follows the name in a regclass, and refuses a condition', async () => {
    const mesh = localMesh()
    await createOrders()
    await run(`create table before (); alter table orders add origin regclass default 'before'`)
    await refresh(mesh)
    await run('alter table before rename to after')
    expect(await refresh(mesh)).toMatchObject({ isIncremental: false })
    await expect(refresh(mesh, { where: 'id > 5' } as Options)).rejects.toThrow(/mirror a view/)
  })

  test('it copies everything after a virtual column has got another expression', async ({ skip }) => {
    const [version] = await valuesOf(postgres().client, 'show server_version_num')
    skip(Number(version) < 180_000, 'virtual columns need PostgreSQL 18')
    const mesh = localMesh()
    await run(`drop table if exists orders cascade;
      create table orders (id int primary key, net int, gross int generated always as (net * 2) virtual) partition by hash (id);
      create table part partition of orders for values with (modulus 1, remainder 0);
      insert into orders values (1, 10), (2, 20)`)
    await refresh(mesh)
    await run('update orders set net = 11 where id = 1')
    expect(await refresh(mesh)).toMatchObject({ fetchedRows: 1, isIncremental: true })
    await run('alter table orders alter gross set expression as (net * 3)')
    expect(await refresh(mesh)).toMatchObject({ isIncremental: false })
    await run('alter table part alter gross set expression as (net * 4)')
    expect(await refresh(mesh)).toMatchObject({ isIncremental: false })

    const columns = ['id', 'net']
    await refresh(mesh, { columns })
    await run('alter table orders alter gross set expression as (net * 5)')
    expect(await refresh(mesh, { columns })).toMatchObject({ isIncremental: true })
  })

  test('it refuses a table that it has not created, and mirrors a query', async () => {
    const mesh = localMesh()
    await mesh.execute('create table mine as select 1 as n')
    const mirror = (into: string) => mesh.mirrorPostgres(postgres().url, { query: 'select 2 as n' }, { into })
    await expect(mirror('mine')).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
    await mirror('/copies/n')
    expect(await mesh.sql(`from mine union all from '/copies/n' order by n`).collect()).toEqual([
      { n: 1 },
      { n: 2 },
    ])
  })

  test.each(['new', 'existing'])(
    'a call that another has overtaken does not commit its older snapshot to a %s table',
    async state => {
      const mesh = localMesh()
      await createOrders()
      if (state === 'existing') await refresh(mesh)
      await run('update orders set amount = 100 where id = 1')
      // The other call runs when the first has fetched its rows, and is about to store them.
      const { files } = environmentOf(mesh)
      const { keep } = files
      Object.assign(files, {
        keep: async (...given: Parameters<typeof keep>) => {
          Object.assign(files, { keep })
          await run('update orders set amount = 200 where id in (1, 2)')
          await refresh(mesh)
          return await keep(...given)
        },
      })
      await refresh(mesh)
      expect(await valuesOf(postgres().client, 'select amount from orders where id = 1')).toEqual(['200.00'])
    },
  )
})
