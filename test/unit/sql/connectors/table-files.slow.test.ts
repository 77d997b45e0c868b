import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { localMesh } from '../../../support/connectors/database.ts'
import { serverFolder, testsPostgres, usePostgres } from '../../../support/postgres-server.ts'
import { copyOut, hasDeltalake, python } from '../../../support/sql/deltalake.ts'

type Mesh = ReturnType<typeof localMesh>

const ROWS = 60_000
/** Its 15 MB are read in three ranges. */
const ORDERS = `create table orders as
  select i as id, md5(i::text) || repeat('x', 100) as pad, 'shop ' || i % 1500 as shop, (i / 7.0)::numeric(12,2) as amount,
    (i % 3)::float8 as ratio, date '2027-01-01' + i % 300 as due, timestamp '2027-01-01' + i * interval '1 s' as local_at,
    timestamptz '2027-01-01Z' + i * interval '1 s' as at, array[i, null] as items, nullif(i % 5, 0)::text::bytea as data
  from generate_series(1, ${ROWS}) i`

/** Counts the tasks that encode a table's file while `write` runs. The read itself encodes without a subquery `__fitted`. */
async function encodingsIn(write: () => Promise<unknown>): Promise<number> {
  const run = vi.spyOn(Database.prototype, 'run')
  onTestFinished(() => run.mockRestore())
  await write()
  const count = run.mock.calls.filter(([sql]) => sql.startsWith('COPY') && sql.includes('__fitted')).length
  run.mockRestore()
  return count
}

/** The schema, and the statistics of each file. */
function logOf(mesh: Mesh, table: string): unknown[] {
  const log = Buffer.from(mesh.files.read(`/tables/${table}/_delta_log/${'0'.repeat(20)}.json`)).toString()
  return log
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
    .flatMap(({ metaData, add }) => metaData?.schemaString ?? add?.stats ?? [])
}

describe.runIf(testsPostgres)('a table that is saved from PostgreSQL', () => {
  const postgres = usePostgres()
  beforeAll(() => postgres().client.query(ORDERS))
  const digestOf = (mesh: Mesh, table: string) =>
    mesh.sql(`select count(*) as n, md5(string_agg(t::text)) as digest from ${table} t`).first()

  test.each([
    { workers: 1, timeZone: 'UTC' },
    { workers: 3, timeZone: 'Asia/Tokyo' },
  ])(
    'gets the row groups of the read, and equals one that is encoded again, with $workers workers in $timeZone',
    async ({ workers, timeZone }) => {
      const mesh = localMesh(workers)
      const orders = mesh.read.postgres(postgres().url, 'orders', {
        timeZone,
        tuning: { parts: workers, wholeBytes: 0 },
      })
      expect(await encodingsIn(() => orders.saveAsTable('copied'))).toBe(0)
      expect(
        await encodingsIn(() => orders.filter(({ id }) => id!.isNotNull()).saveAsTable('encoded')),
      ).toBeGreaterThan(0)
      expect(logOf(mesh, 'copied')).toEqual(logOf(mesh, 'encoded'))
      expect(await digestOf(mesh, 'copied')).toEqual(await digestOf(mesh, 'encoded'))
      expect(await mesh.sql(`from copied where shop = 'shop 1499'`).count()).toBe(ROWS / 1_500)

      expect(await encodingsIn(() => orders.saveAsTable('copied', { mode: 'append' }))).toBe(0)
      await mesh.execute('delete from copied where id > 10')
      expect(await mesh.table('copied').count()).toBe(20)
      await mesh.execute('drop table copied')
      expect(await orders.count()).toBe(ROWS)
    },
  )

  test.runIf(hasDeltalake)(
    'is read by deltalake, and keeps its Bloom filters, also as a mirror',
    async () => {
      const mesh = localMesh()
      expect(await encodingsIn(() => mesh.mirrorPostgres(postgres().url, 'orders', { into: 'orders' }))).toBe(
        0,
      )
      await using resources = new AsyncDisposableStack()
      const { folder } = serverFolder(resources)
      await mesh.read.postgres(postgres().url, 'orders').saveAsTable('plain')
      copyOut(mesh.files, '/tables/plain', folder)
      const script = `
import sys, deltalake
rows = deltalake.DeltaTable(sys.argv[1]).to_pyarrow_table().to_pylist()
print(len(rows), sum(row['id'] for row in rows), all(row['items'] == [row['id'], None] for row in rows))`
      expect(await python(script, folder)).toBe(`${ROWS} ${(ROWS * (ROWS + 1)) / 2} True\n`)

      await using database = await Database.open({})
      copyOut(mesh.files, '/tables/orders', database.directory())
      const excluded = async (shop: string) =>
        await database.rows(
          `select distinct bloom_filter_excludes from parquet_bloom_probe('${database.directory()}/data-*/*.parquet', 'shop', '${shop}')`,
        )
      expect([await excluded('shop 7'), await excluded('shop 7x')]).toEqual([[[false]], [[true]]])
    },
  )

  test('is converted and checked wherever the write needs that', async () => {
    const mesh = localMesh()
    const query = 'select * from (values (1, 2), (3, null)) t(a, b)'
    const pairs = mesh.read.postgres(postgres().url, { query })
    const written = async (table: string) =>
      (await mesh.sql(`select t::text as row from ${table} t`).collect()).map(({ row }) => row).join()
    const cases = {
      'create table t as select b as a, a as b from pairs': `{'a': 2, 'b': 1},{'a': NULL, 'b': 3}`,
      'create table t as select a as x, b from pairs': `{'x': 1, 'b': 2},{'x': 3, 'b': NULL}`,
      'create table t as select a from pairs': `{'a': 1},{'a': 3}`,
      'create table t as from pairs limit 1': `{'a': 1, 'b': 2}`,
      'create table t as from pairs where a > 1': `{'a': 3, 'b': NULL}`,
      'create table t as from pairs order by a desc': `{'a': 3, 'b': NULL},{'a': 1, 'b': 2}`,
      'create table t (a int, b int); insert into t by position (b, a) from pairs': `{'a': 2, 'b': 1},{'a': NULL, 'b': 3}`,
      'create table t (b int, a int); insert into t by position from pairs': `{'b': 1, 'a': 2},{'b': 3, 'a': NULL}`,
      'create table t (a double, b int); insert into t from pairs': `{'a': 1.0, 'b': 2},{'a': 3.0, 'b': NULL}`,
      'create table t (a int, b int, c int); insert into t by name from pairs': `{'a': 1, 'b': 2, 'c': NULL},{'a': 3, 'b': NULL, 'c': NULL}`,
    }
    for (const [script, rows] of Object.entries(cases)) {
      await mesh.execute(`drop table if exists t; ${script}`, { tables: { pairs } })
      expect([script, await written('t')]).toEqual([script, rows])
    }
    await pairs.saveAsTable('parted', { partitionBy: 'a' })
    expect(mesh.files.list('/tables/parted').filter(path => path.includes('/a='))).toHaveLength(2)
    await mesh.execute('create table strict (a int, b int not null)')
    await expect(pairs.saveAsTable('strict', { mode: 'append' })).rejects.toThrow(/"b" is NOT NULL/)
    expect(await mesh.table('strict').count()).toBe(0)
  })

  test('has no file if there are no rows', async () => {
    const mesh = localMesh()
    const none = mesh.read.postgres(postgres().url, 'orders', { where: 'false' })
    expect(await none.saveAsTable('none')).toMatchObject({ rowCount: 0 })
    expect(logOf(mesh, 'none')).toHaveLength(1)
  })

  test('keeps negative zeros', async () => {
    const mesh = localMesh()
    const query = `select (array['0', '-0'])[1 + i % 2]::float8 as zero from generate_series(1, 100) i`
    await mesh.read.postgres(postgres().url, { query }).saveAsTable('zeros')
    expect(await mesh.sql('from zeros where signbit(zero)').count()).toBe(50)
  })

  test('is encoded again if its rows are long', async () => {
    const query = `select repeat(md5(i::text), 30000) as text from generate_series(1, 20) i`
    const long = localMesh().read.postgres(postgres().url, { query })
    expect(await encodingsIn(() => long.saveAsTable('long'))).toBeGreaterThan(0)
  })
})
