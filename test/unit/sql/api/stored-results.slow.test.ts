import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { collectGarbage } from '../../../support/garbage.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const files = { '/t.csv': 'k,n,d\na,1,0.5\na,2,0.25\nb,3,1.5\n' }
const RANDOM = 'select range as id, random() as r from range(50)'

/** The directories of stored results. */
const storedIn = mesh => [...new Set(mesh.files.list('/.sessions').map(path => path.split('/')[3]))]

async function isStored(content) {
  const mesh = createLocal({ files })
  mesh.registerTable('t', '/t.csv')
  mesh.registerTable('result', content(mesh))
  await mesh.sql('from result').count()
  return storedIn(mesh).length > 0
}

test.each([
  'select random() from t',
  'select uuidv7() from t',
  'select list_transform([1], lambda x: x + random()) from t',
  'from range((random() * 5)::integer)',
  'from t where n in (select n from t where random() < 0.5)',
  `select age(timestamp '2020-01-01')`,
  'select pg_postmaster_start_time()',
  'from t using sample 2',
  'from t tablesample 50%',
  'from t limit 2',
  'from t order by k offset 1',
  'with few as (from t limit 50%) from few',
  'select row_number() over () from t',
  'select lag(n) over (order by k) from t',
  'select sum(n) over (order by k rows 1 preceding) from t',
  'select k, first(n) from t group by k',
  'select any_value(n) from t',
  'select list(n order by k) from t',
  'select arg_max(n, k) from t',
  'select mode(n) from t',
  'select geomean(n) from t',
  'select sum(d) from t',
  `select k from t group by k having sum(n / 3) > 'nan'::double`,
  'select avg(d) over () from t',
  'select distinct on (k) n from t',
  'select distinct k collate nocase from t',
  'from t positional join t u',
  'from t asof join t u using (n)',
  'pivot t on k using first(n)',
  `pivot t on k in ('a') using first(n)`,
  'summarize t',
])('the result of a non-deterministic query is stored: %s', async sql => {
  expect(await isStored(mesh => mesh.sql(sql))).toBe(true)
})

test.each([
  'select upper(k), d * 2, now() from t where n > 1 order by k',
  'select k, count(*), sum(n), avg(n), sum(d::decimal(9, 2)), max(d), median(n) from t group by all',
  'select distinct k from t union select k from t join t u using (k)',
  'from t where n = (select max(n) from t) and exists (from t)',
  'select rank() over (order by k), sum(n) over (partition by k), count(*) over (order by k) from t',
  'with recursive r(x) as (select 1 union all select x + 1 from r where x < 3) from r',
])('the result of a deterministic query is not stored: %s', async sql => {
  expect(await isStored(mesh => mesh.sql(sql))).toBe(false)
})

test('a dataset is stored when a function or a query computes it', async () => {
  expect(await isStored(mesh => mesh.range(3).map(id => ({ id })))).toBe(true)
  expect(await isStored(mesh => mesh.sql(RANDOM).repartition(2))).toBe(true)
  expect(await isStored(mesh => mesh.csv('/t.csv', { header: true }))).toBe(false)
  expect(await isStored(mesh => mesh.parallelize([{ id: 1 }]))).toBe(false)
})

test('a stored result has the types, values and order of the query, even when empty', async () => {
  const mesh = createLocal()
  const sql = `select range::hugeint << 70 as h, to_days(range::integer) as i, -0.0::double as z, [range] as l from range(9) order by 1 desc`
  for (const limit of [5, 0]) {
    const table = () => mesh.sql(`${sql} limit ${limit}`)
    const reader = mesh.sql('from t', { tables: { t: table() } })
    expect(await reader.collect()).toEqual(await table().collect())
    expect(await reader.columns()).toEqual(await table().columns())
  }
})

test('all actions of a cached table give the same rows, until it is unpersisted', async () => {
  const mesh = createLocal()
  const table = mesh.sql(RANDOM)
  const before = await table.collect()
  mesh.runner.cacheBytesMax.memory = 0
  const rows = await table.cache().collect()
  expect(rows).not.toEqual(before)
  expect(await table.collect()).toEqual(rows)
  expect(await table.take(2)).toEqual(rows.slice(0, 2))
  await table.saveAsParquet('/saved')
  expect(await mesh.parquet('/saved').collect()).toEqual(rows)
  expect(String(await buffer(table.bytes('csv')))).toContain(`0,${String(rows[0].r)}`)
  expect(await mesh.sql('from t', { tables: { t: table } }).collect()).toEqual(rows)

  const other = mesh.sql(RANDOM).cache()
  const first = await other.collect()
  expect(await other.unpersist().collect()).not.toEqual(first)
})

test('a registered table and concurrent queries over it return the same rows', async () => {
  const mesh = createLocal()
  const table = mesh.sql(RANDOM)
  mesh.registerTable('t', table)
  const [own, ...read] = await Promise.all(
    [table, mesh.sql('from t'), mesh.sql('from T')].map(each => each.collect()),
  )
  expect(read).toEqual([own, own])
})

test.each(['checkpoint', 'localCheckpoint'])('queries read the rows of a %s', async method => {
  const mesh = createLocal()
  const table = await mesh.sql(RANDOM)[method]()
  expect(await mesh.sql('from t', { tables: { t: table } }).collect()).toEqual(await table.collect())
})

test('a cached table keeps random rows of types that Parquet lacks, and is saved only after a cast', async () => {
  await using mesh = createLocal()
  mesh.runner.cacheBytesMax.memory = 0
  const table = mesh.sql('select [random(), 1]::double[2] as point').cache()
  expect(await table.collect()).toEqual(await table.collect())
  const cast = mesh.sql('select [random(), 1]::double[2]::double[] as point').cache()
  await cast.saveAsJsonLines('/points')
  await expect(table.saveAsJsonLines('/points', { mode: 'overwrite' })).rejects.toMatchObject({
    code: 'TASK_NONDETERMINISTIC',
    message: expect.stringContaining('cast'),
  })
  expect(await mesh.jsonLines('/points').collect()).toEqual(await cast.collect())
})

test('a deterministic checkpoint of such types is saved', async () => {
  await using mesh = createLocal()
  const table = await mesh.sql('select [2, 1]::double[2] as point').checkpoint()
  await table.saveAsJsonLines('/points')
  expect(await mesh.jsonLines('/points').collect()).toEqual([{ point: [2, 1] }])
})

test('a stored result is deleted once it is unregistered and its last reader is garbage-collected', async () => {
  const mesh = createLocal()
  const table = mesh.sql(RANDOM)
  mesh.registerTable('t', table)
  const held = {
    reader: mesh
      .sql('from t')
      .map(({ r }) => r)
      .cache(),
    unrelated: mesh.sql('select 1 as total'),
  }
  const rows = await held.reader.collect()
  mesh.unregisterTable('t')
  await collectGarbage()
  expect(await held.reader.unpersist().collect()).toEqual(rows)
  expect(storedIn(mesh)).toHaveLength(1)
  delete held.reader
  await expect.poll(async () => (await collectGarbage(), storedIn(mesh))).toEqual([])
  expect([await table.count(), await held.unrelated.count()]).toEqual([50, 1])
})

test('a loop that replaces a table with a query over it retains only the last stored result', async () => {
  const mesh = createLocal()
  mesh.registerTable('t', mesh.sql(RANDOM))
  for (let round = 0; round < 4; round++) {
    mesh.registerTable('t', mesh.sql('select id, r + random() as r from t'))
    await mesh.sql('from t').count()
  }
  const last = storedIn(mesh).at(-1)
  // The pause between forced collections grows with the heap, which other test files share.
  await expect.poll(() => storedIn(mesh), { timeout: 180_000 }).toEqual([last])
  expect(await mesh.sql('from t').count()).toBe(50)
}, 240_000)
