import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import { MeshStore } from '../../../src/node/client/files/mesh-store.ts'
import { commitName } from '../../../src/sql/delta/log/log-files.ts'
import { LocalFiles } from '../../../src/rdd/local/local-files.ts'
import { hasDeltalake, python } from '../../support/sql/deltalake.ts'
import { compareRandomChanges } from '../../support/sql/random-changes.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { useSharedCluster } from '../../support/cluster/use-shared-cluster.ts'
import { runs } from '../../support/seeds.ts'

describe('writes to tables on a mesh', () => {
  const cluster = useSharedCluster()
  let mesh
  beforeAll(async () => {
    mesh = await cluster().connect()
  })

  test('batches of new files keep their text, and one with a leading zero waits for mergeSchema', async () => {
    const load = async (mergeSchema: boolean): Promise<void> => {
      for await (const batch of mesh.newFiles('/nights', { checkpoint: 'nights' }))
        await mesh.read.csv(batch.paths).saveAsTable('nights', { mode: 'append', mergeSchema, ...batch.txn })
    }
    await mesh.fs.put('/nights/0.csv', 'zip,release\n80331,1.2.3\n', { parents: true })
    await load(false)
    await mesh.fs.put('/nights/1.csv', 'zip,release\n01067,1.10\n')
    await expect(load(false)).rejects.toThrow(/"zip" .* leading zero/)
    await load(true)
    expect(await mesh.sql('from nights order by zip').collect()).toEqual([
      { zip: '01067', release: '1.10' },
      { zip: '80331', release: '1.2.3' },
    ])
  })

  test('the errors of tasks tell mergeSchema which columns to widen', async () => {
    const merging = { mode: 'append', mergeSchema: true }
    await mesh.execute('create table widened as select 1 a, 1 b, 1 c')
    await mesh.parallelize([{ a: 0.5, b: 0.5, c: 1 }], 2).saveAsTable('widened', merging)
    await mesh.fs.put('/widened.csv', 'a,b,c\n1,1,0.25\n')
    await mesh.read.csv('/widened.csv').saveAsTable('widened', merging)
    expect(await mesh.sql('select sum(a + b + c) as total from widened').first()).toEqual({ total: 7.25 })
  })

  test.each(['mesh', 'memory'])(
    'the %s store meets the contract for put, rename, list, read and remove',
    async kind => {
      const store = kind === 'mesh' ? new MeshStore(mesh.fs) : new LocalFiles().store
      const content = Buffer.from('abc')
      const fails = (request: Promise<unknown>, code: string) =>
        expect(request).rejects.toMatchObject({ code })
      await fails(store.put('/s/a/f', content), 'NOT_FOUND')
      await store.put('/s/a/f', content, { parents: true })
      await store.put('/s/b/f', content, { parents: true })
      await fails(store.put('/s/a/f', content), 'ALREADY_EXISTS')
      await fails(store.rename('/s/none', '/s/a/f'), 'NOT_FOUND')
      await fails(store.rename('/s/b/f', '/s/a/f'), 'ALREADY_EXISTS')
      await fails(store.rename('/s/b', '/s/c/b'), 'NOT_FOUND')
      await fails(store.rename('/s/b', '/s/a', { overwrite: true }), 'DIRECTORY_NOT_EMPTY')
      await fails(store.rename('/s/b', '/s/a/f', { overwrite: true }), 'NOT_A_DIRECTORY')
      const [{ modifiedMs } = {}] = await store.list('/s/b')
      await store.rename('/s/b', '/s/c/*', { parents: true })
      expect(await store.list('/s/c/*')).toEqual([
        { name: 'f', isDirectory: false, sizeBytes: 3, modifiedMs },
      ])
      expect(Buffer.from((await store.read('/s/c/*/f'))!)).toEqual(content)
      expect([await store.list('/s/b'), await store.list('/s/a/f'), await store.read('/s/b/f')]).toEqual([
        [],
        [],
        undefined,
      ])
      expect([await store.remove('/s'), await store.remove('/s')]).toEqual([true, false])
    },
  )

  test('concurrent appends of several clients all succeed, across a log checkpoint', async () => {
    const clients = await Promise.all([0, 1, 2, 3].map(() => cluster().connect()))
    const append = (first: number, end: number) =>
      Promise.all(
        clients.map(async (client, at) => {
          for (let id = first + at; id < end; id += clients.length)
            await client
              .sql(`select ${id} id, ${at} client`)
              .saveAsTable('events', { mode: 'append', partitionBy: 'client' })
        }),
      )
    await append(0, 8)
    await Promise.all(
      Array.from({ length: 88 }, (_, at) =>
        mesh.fs.put(`/tables/events/_delta_log/${commitName(8 + at)}`, '{"commitInfo":{}}'),
      ),
    )
    await append(8, 20)
    const rows = await mesh.sql('select id from events order by id').collect()
    expect(rows.map(({ id }) => id)).toEqual(Array.from({ length: 20 }, (_, id) => id))
    const log = (await mesh.fs.ls('/tables/events/_delta_log')).map(({ name }) => name)
    expect(log.filter(name => !name.endsWith('.json'))).toEqual([
      expect.stringMatching(/checkpoint\.parquet$/),
      '_last_checkpoint',
    ])
  })

  test('a saved PIVOT keeps its rows and the sign of negative zero', async () => {
    const query = `pivot (select i, 'k' k, if(i % 2 = 0, '0', '-0')::double v from range(100) r(i)) on k using first(v)`
    await mesh.sql(query).saveAsTable('pivoted')
    expect(await mesh.sql('select count_if(signbit(k))::int n from pivoted').collect()).toEqual([{ n: 50 }])
  })

  test('a dataset overwrites partitions, and an earlier query still works after VACUUM', async () => {
    await mesh.fs.mkdir('/tables/days', { parents: true })
    const rows = (days: number, amount: number) =>
      mesh.parallelize(
        Array.from({ length: 3_000 }, (_, id) => ({ day: `a/${id % days} %`, amount })),
        3,
      )
    await rows(3, 1).saveAsTable('days', { partitionBy: 'day' })
    const earlier = mesh.sql('select amount from days', { tuning: { reuse: false } })
    await earlier.count()
    const bound = mesh.sql(
      `select count(*)::int n, max(filename) f from read_parquet('/tables/days', filename = true)`,
    )
    await bound.columns()
    await rows(1, 2).saveAsTable('days', { mode: 'overwritePartitions' })
    await expect(rows(1, 2).saveAsParquet('/tables/days', { mode: 'append' })).rejects.toThrow(
      'the Delta table /tables/days',
    )
    await expect(mesh.sql(`select 'x' amount`).saveAsTable('days', { mode: 'append' })).rejects.toThrow(
      'column "amount"',
    )
    expect((await mesh.execute('vacuum days retain 0 hours')).message).toContain('3 files')
    expect(await mesh.sql('select sum(amount) s from days').collect()).toEqual([{ s: 8_000 }])
    expect(await earlier.collect()).toHaveLength(3_000)
    expect(await bound.collect()).toEqual([{ n: 3_000, f: expect.stringMatching(/^\/tables\/days\/data-/) }])
    await expect(mesh.table('days', { version: 0 }).collect()).rejects.toThrow('VACUUM')
  })

  test('a bound but unplanned query reads vacuumed files from the trash, and a missing live file fails', async () => {
    await mesh.execute('create table gone as select 1 id')
    const bound = mesh.table('gone')
    await bound.columns()
    await mesh.execute('create or replace table gone as select 2 id; vacuum gone retain 0 hours')
    expect(await bound.collect()).toEqual([{ id: 1 }])
    const live = (await mesh.fs.ls('/tables/gone')).find(({ name }) => name.startsWith('data-'))
    await mesh.fs.rm(live.path, { recursive: true })
    await expect(mesh.table('gone').collect()).rejects.toThrow('is missing')
  })

  test('OPTIMIZE runs concurrently with appends, and earlier versions stay readable by timestamp', async () => {
    await mesh.execute('create table busy as select 0 id; insert into busy values (1)')
    const appends = [2, 3, 4].map(id => mesh.execute('insert into busy values ($1)', { values: [id] }))
    await Promise.all([mesh.execute('optimize busy'), ...appends])
    await mesh.execute('alter table busy add note text; optimize busy')
    const summary = `select count(distinct f)::int files, sum(id)::int total from delta_scan('/tables/busy', filename = 'f')`
    expect(await mesh.sql(summary).first()).toEqual({ files: 1, total: 10 })
    const history = await (await mesh.execute('describe history busy')).table.collect()
    const first = mesh.sql('from busy at (timestamp => $1)', { values: [history.at(-1).timestamp] })
    expect(await first.collect()).toEqual([{ id: 0 }])
    await mesh.execute('restore table busy to version as of 0')
    expect(await mesh.table('busy').collect()).toEqual([{ id: 0 }])
  })

  test.each([101, 102].slice(0, runs(1, 2)))(
    'random statements of seed %i leave the same table as in one DuckDB, and deltalake reads each version',
    async seed => {
      await mesh.execute('drop table if exists t')
      const versions = await compareRandomChanges(mesh, seed, 30)
      if (!hasDeltalake) return
      await using folder = await tempFolder('delta')
      for await (const { type, path } of mesh.fs.walk('/tables/t')) {
        if (type !== 'file') continue
        const copy = join(folder.path, path)
        await mkdir(dirname(copy), { recursive: true })
        await writeFile(copy, (await new MeshStore(mesh.fs).read(path))!)
      }
      const script = `
import json, sys, pyarrow as pa
from deltalake import DeltaTable, QueryBuilder
def rows(version):
    table = DeltaTable(sys.argv[1], version=int(version))
    order = ', '.join(field.name for field in table.schema().fields)
    return pa.table(QueryBuilder().register('t', table).execute(f'select * from t order by {order}').read_all()).to_pylist()
print(json.dumps([rows(version) for version in sys.argv[2:]]))`
      const read = await python(script, join(folder.path, 'tables/t'), ...versions.keys().map(String))
      expect(JSON.parse(read)).toEqual([...versions.values()])
    },
    240_000,
  )
})
