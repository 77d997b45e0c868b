import { appendFileSync, existsSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { udf, type Mesh, type RDD } from '../../../src/index.ts'
import { LocalCluster } from '../../support/cluster/local-cluster.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { waitFor } from '../../support/wait-for.ts'

const cluster = useCluster(3, { workers: 1 })

/** More than a query rewrites before it reads them. */
const MANY = 120_000
const PARTITIONS = 6
const SUM = 'select count(*)::int as n, sum((r * 1e6)::bigint) as total from t'

/** Random rows. Each computation of a partition adds a byte to the file. */
function drawn(mesh: Mesh, file: string, count = MANY): RDD<{ id: number; r: number }> {
  return mesh.range(0, count, 1, PARTITIONS).map(id => {
    if (id % (count / PARTITIONS) === 0) appendFileSync(file, '.')
    return { id, r: Math.random() }
  })
}

/** Counts the jobs that store a result with replicas. */
function countStores(mesh: Mesh): { count: number } & Disposable {
  const listening = mesh.onJobEvent(({ type, name }) => {
    if (type === 'settled' && name.includes('store the result')) stores.count++
  })
  const stores = { count: 0, [Symbol.dispose]: () => listening[Symbol.dispose]() }
  return stores
}

async function setUp(peer?: Parameters<ReturnType<typeof cluster>['connect']>[0]) {
  const stack = new AsyncDisposableStack()
  const folder = stack.use(await tempFolder('pinned-rows')).path
  const mesh = stack.use(await cluster().connect(peer))
  const file = join(folder, 'computed')
  const computed = (): number => statSync(file).size
  return Object.assign(stack, { mesh, folder, file, computed, stores: stack.use(countStores(mesh)) })
}

describe('the rows of an RDD in a query', () => {
  test.for([
    ['many rows', MANY, {}],
    ['few rows', 600, {}],
    ['declared columns', MANY, { columns: { id: 'BIGINT', r: 'DOUBLE' } }],
  ] as const)('get replicas only for a second action: %s', async ([, count, schema]) => {
    await using run = await setUp()
    const query = run.mesh.sql(SUM, { tables: { t: { rows: drawn(run.mesh, run.file, count), ...schema } } })
    const first = await query.first()
    expect([first['n'], run.stores.count]).toEqual([count, 0])
    expect(await query.collect()).toEqual([first])
    expect([run.stores.count, run.computed()]).toEqual([1, PARTITIONS])
  })

  test('need none for collect and count, also with unread columns, a shuffle and nested values', async () => {
    await using run = await setUp()
    const rows = drawn(run.mesh, run.file)
    const sql = (text: string, t: RDD<object>) => run.mesh.sql(text, { tables: { t } })
    expect(await sql('select id from t where id < 2', rows).collect()).toEqual([{ id: 0 }, { id: 1 }])
    const nested = rows.repartition(2).map(({ id }) => ({ ids: [id, id] }))
    expect(await sql('select unnest(ids) from t', nested).count()).toBe(2 * MANY)
    expect([run.stores.count, run.computed()]).toEqual([0, 2 * PARTITIONS])
  })

  test('are the same for actions that run together', async () => {
    await using run = await setUp()
    const query = run.mesh.sql(SUM, { tables: { t: drawn(run.mesh, run.file) } })
    const [collected, streamed] = await Promise.all([
      query.collect(),
      Array.fromAsync(query.toLocalIterator()),
    ])
    expect(collected).toEqual(streamed)
    expect(run.computed()).toBe(PARTITIONS)
  })

  type Use = (mesh: Mesh, t: RDD<{ id: number }>) => Promise<unknown>
  const sql = (mesh: Mesh, t: RDD<object>) => mesh.sql('select count(*) as n from t', { tables: { t } })
  test.for<[string, Use]>([
    ['a cached query', (mesh, t) => sql(mesh, t).cache().collect()],
    ['a registered RDD', (mesh, t) => (mesh.registerTable('t', t), mesh.sql('from t').count())],
    ['a DataFrame', (_, t) => t.toDF().count()],
    [
      'a table that is named twice',
      (mesh, t) => mesh.sql('from t a join t b using (id)', { tables: { t } }).count(),
    ],
    ['another query', (mesh, t) => mesh.sql('from q', { tables: { q: sql(mesh, t) } }).collect()],
    ['an iterator', (mesh, t) => Array.fromAsync(sql(mesh, t).toLocalIterator())],
    ['RDD functions', (mesh, t) => sql(mesh, t).map(String).collect()],
    ['a save', (mesh, t) => sql(mesh, t).saveAsParquet('/pinned-save')],
    [
      'mapAsync',
      (mesh, t) =>
        sql(
          mesh,
          t.mapAsync(async row => row),
        ).collect(),
    ],
    [
      'flatMapAsync',
      (mesh, t) =>
        sql(
          mesh,
          t.flatMapAsync(async row => [row]),
        ).collect(),
    ],
    [
      'mapBatches',
      (mesh, t) =>
        sql(
          mesh,
          t.mapBatches(rows => rows, { batchSize: 100 }),
        ).collect(),
    ],
    [
      'pipe',
      (mesh, t) =>
        sql(
          mesh,
          t
            .map(({ id }) => String(id))
            .pipe('cat')
            .map(id => ({ id })),
        ).collect(),
    ],
    [
      'an accumulator',
      (mesh, t) => {
        const seen = mesh.accumulator(0)
        return sql(
          mesh,
          t.map(row => (seen.add(1), row)),
        ).collect()
      },
    ],
  ])('keep their replicas for %s', async ([, use]) => {
    await using run = await setUp()
    await use(run.mesh, drawn(run.mesh, run.file, 600))
    expect([run.stores.count, run.computed()]).toEqual([1, PARTITIONS])
  })
})

describe('a query over random rows without replicas', () => {
  /** The CTE is one step, which two others read. They agree only if they see the same rows. */
  const BOTH = `with w as materialized (select id, waited(id) + (r * 1e6)::bigint as v from t)
    select (select count(distinct id) from w)::int as n, (select sum(v) from w) - sum(v) as gap, sum(v) as total from w`

  test.for(['a holder', 'the leader'] as const)('gives one answer when %s dies', async victim => {
    const [follower, attached] = await cluster().followers()
    const dying = victim === 'the leader' ? await cluster().leader() : follower!
    await using run = await setUp(attached)
    const [begun, open] = [join(run.folder, 'begun'), join(run.folder, 'open')]
    // No task that reads the rows can end before the peer is dead.
    const waited = udf('BIGINT', () => {
      if (Reflect.get(globalThis, open) === true) return 0n
      appendFileSync(begun, '.')
      while (!existsSync(open)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
      Reflect.set(globalThis, open, true)
      return 0n
    })
    const options = { tables: { t: onAllPeers(run.mesh, run.folder) }, functions: { waited } }
    const query = run.mesh.sql(BOTH, { ...options, tuning: { wholeBytes: 0, parts: 3 } })
    const answer = query.collect()
    await waitFor('a task to read the rows', () => existsSync(begun), 60_000)
    expect(run.stores.count).toBe(0)
    await dying.kill()
    writeFileSync(open, '')
    expect(await answer).toMatchObject([{ n: MANY, gap: 0n }])
    expect(await query.collect()).toEqual(await answer)
    await cluster().heal()
  })

  test('starts over with replicas when a holder dies before the first step', async () => {
    const [dying, attached] = await cluster().followers()
    await using run = await setUp(attached)
    const [begun, open] = [join(run.folder, 'begun'), join(run.folder, 'open')]
    // The query computes this table after the other.
    const late = run.mesh.range(0, 1, 1, 1).map(one => {
      appendFileSync(begun, '.')
      while (!existsSync(open)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
      return { one }
    })
    const query = run.mesh.sql(`${SUM}, late`, { tables: { t: onAllPeers(run.mesh, run.folder), late } })
    const answer = query.collect()
    await waitFor('the first table to be computed', () => existsSync(begun), 60_000)
    await dying!.kill()
    writeFileSync(open, '')
    expect(await answer).toMatchObject([{ n: MANY }])
    const stores = run.stores.count
    expect(stores).toBeGreaterThan(0)
    expect([await query.collect(), run.stores.count]).toEqual([await answer, stores])
    await cluster().heal()
  })

  test('is refused in a later action if its holder has died, unlike the same rows or registered ones', async () => {
    const [dying, attached] = await cluster().followers()
    await using run = await setUp(attached)
    const { mesh, folder } = run
    const fixed = (name: string) => onAllPeers(mesh, folder, name).map(({ id }) => ({ id, r: id / MANY }))
    const columns = { id: 'BIGINT', r: 'DOUBLE' } as const
    mesh.registerTable('t', onAllPeers(mesh, folder, 'registered'))
    const queries = [
      mesh.sql(SUM, { tables: { t: fixed('inferred') } }),
      mesh.sql(SUM, { tables: { t: { rows: fixed('declared'), columns } } }),
      mesh.sql(SUM),
    ]
    const random = mesh.sql(SUM, { tables: { t: onAllPeers(mesh, folder) } })
    const answers = []
    for (const query of queries) answers.push(await query.first())
    await random.first()
    await dying!.kill()
    await expect(random.first()).rejects.toMatchObject({
      code: 'TASK_NONDETERMINISTIC',
      message: expect.stringContaining('registerTable'),
    })
    for (const [at, query] of queries.entries()) expect(await query.first()).toEqual(answers[at])
    await cluster().heal()
  })
})

test('rows that do not fit in the cache get replicas', async () => {
  await using small = await LocalCluster.start(1, { cacheDiskBytes: 2 ** 16 })
  await using mesh = await small.connect()
  using stores = countStores(mesh)
  const t = mesh.range(0, MANY, 1, 2).map(() => ({ r: Math.random() }))
  expect(await mesh.sql(SUM, { tables: { t } }).first()).toMatchObject({ n: MANY })
  expect(stores.count).toBe(1)
})

/** Random rows of which each peer holds some: no task ends before all three workers have begun one. */
function onAllPeers(mesh: Mesh, folder: string, name = 'workers') {
  const begun = join(folder, name)
  return mesh.range(0, MANY, 1, PARTITIONS).map(id => {
    if (id % (MANY / PARTITIONS) === 0) {
      appendFileSync(begun, '.')
      while (statSync(begun).size < 3) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
    }
    return { id, r: Math.random() }
  })
}
