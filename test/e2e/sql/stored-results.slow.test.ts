import { existsSync, mkdirSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { sql } from '../../../src/index.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

const cluster = useCluster(3, { workers: 1 })
const RANDOM = 'select id, random() as r from range(2000) t(id)'

const byId = (a, b) => Number(a.id) - Number(b.id)

async function storedResults(mesh) {
  const sessions = await mesh.fs.ls('/.sessions')
  return (await Promise.all(sessions.map(({ path }) => mesh.fs.ls(path)))).flat()
}

async function restartAll() {
  await Promise.all(
    cluster()
      .running()
      .map(peer => peer.kill()),
  )
  await cluster().heal()
}

test('nondeterministic tables keep their rows after a restart of all peers and the death of the leader', async () => {
  await using mesh = await cluster().connect()
  await mesh.fs.put('/source.csv', 'id\n1\n2\n3\n')
  mesh.registerTable('drawn', mesh.sql(RANDOM))
  mesh.registerTable('derived', mesh.sql('from drawn where r < 0.5'))
  mesh.registerTable(
    'dataset',
    mesh.range(0, 100, 1, 2).map(id => ({ id, r: Math.random() })),
  )
  mesh.registerTable('sample', mesh.sql(`from '/source.csv' using sample 2`))
  mesh.registerTable('checkpoint', await mesh.sql(`from '/source.csv'`).checkpoint())
  const given = mesh.sql(RANDOM)
  const cached = mesh.sql(RANDOM).cache()
  // Only a cached descendant refers to this one.
  const descendant = mesh
    .sql('from t', { tables: { t: mesh.sql(RANDOM) } })
    .map(({ r }) => r)
    .cache()
  const read = async () => [
    ...(await Promise.all(mesh.tables().map(({ name }) => mesh.sql(`from ${name}`).collect()))),
    await mesh.sql('from given', { tables: { given } }).collect(),
    await cached.collect(),
    await descendant.collect(),
  ]
  const first = await read()
  await mesh.fs.rm('/source.csv', { skipTrash: true })
  await restartAll()
  expect(await read()).toEqual(first)
  await (await cluster().leader()).kill()
  expect(await read()).toEqual(first)
  await cluster().heal()
})

test('the parts of a random split do not overlap after peers are lost between their actions', async () => {
  await using mesh = await cluster().connect()
  await mesh
    .range(0, 2000, 1, 4)
    .map(id => ({ id }))
    .saveAsParquet('/split')
  const ids = mesh.read.parquet('/split', { tuning: { wholeBytes: 0, parts: 3 } })
  const drawn = ids.withColumns(() => ({ r: sql('DOUBLE')`random()` }))
  const splits = [ids, drawn].map(input => input.randomSplit([2, 1, 1], 7))
  const partsAt = at => Array.fromAsync(splits, async parts => (await parts[at].collect()).toSorted(byId))
  const first = await partsAt(0)
  await restartAll()
  const second = await partsAt(1)
  await (await cluster().leader()).kill()
  const third = await partsAt(2)
  for (const at of splits.keys()) {
    const all = [first, second, third].flatMap(parts => parts[at]).toSorted(byId)
    expect(all.map(({ id }) => Number(id))).toEqual([...Array(2000).keys()])
  }
  expect(await partsAt(0)).toEqual(first)
  await cluster().heal()
})

test('a stored result is deleted when its table is unregistered or its connection closes', async () => {
  await using observer = await cluster().connect()
  await using mesh = await cluster().connect()
  for (const name of ['a', 'b']) mesh.registerTable(name, mesh.sql(RANDOM))
  await mesh.sql('from a join b using (id)').count()
  expect(await storedResults(observer)).toHaveLength(2)
  mesh.unregisterTable('a')
  // The pause between forced collections grows with the heap, which other test files share.
  await expect.poll(() => storedResults(observer), { timeout: 180_000 }).toHaveLength(1)
  await mesh.close()
  expect(await storedResults(observer)).toEqual([])
  expect((await observer.fs.trash()).filter(({ path }) => path.startsWith('/.sessions'))).toEqual([])
})

describe('the lifetime of stored data', () => {
  test('a detached job reads the stored result after its program has closed and all peers have restarted', async () => {
    await using mesh = await cluster().connect()
    mesh.registerTable('drawn', mesh.sql(RANDOM))
    const rows = await mesh.sql('from drawn').collect()
    const job = await mesh
      .sql('from drawn')
      .mapAsync(row => new Promise(resolve => setTimeout(resolve, row.id === 0n ? 3_000 : 0, row)))
      .detached()
      .collect()
    await mesh.close()
    await restartAll()
    await using later = await cluster().connect()
    // Sorted, because vitest compares sets of objects in quadratic time.
    expect((await later.detachedJob(job.jobId).result()).toSorted(byId)).toEqual(rows.toSorted(byId))
  })

  test('a small deterministic result outlives the file that it was read from', async () => {
    await using mesh = await cluster().connect()
    await mesh.fs.put('/today.csv', 'id\n1\n2\n')
    mesh.registerTable('query', mesh.sql(`from '/today.csv'`))
    mesh.registerTable('dataset', mesh.csv('/today.csv', { header: true }))
    const read = () => mesh.sql('from query, dataset order by all').collect()
    const first = await read()
    await mesh.fs.put('/today.csv', 'id\n3\n', { overwrite: true })
    const isStored = async name => (await mesh.sql(`from ${name}`).explain()).includes('stored')
    await waitFor('both to be stored', async () => (await isStored('query')) && (await isStored('dataset')))
    await restartAll()
    expect(await read()).toEqual(first)
  })

  test('an idle peer removes old copies of Parquet columns', async () => {
    const copies = join(cluster().running()[0].dataDirectory, 'output', 'kept', 'copies')
    mkdirSync(copies, { recursive: true })
    for (const name of ['old', 'new']) writeFileSync(join(copies, name), 'PAR1')
    utimesSync(join(copies, 'old'), 0, 0)
    await waitFor('the old copy to go', () => !existsSync(join(copies, 'old')), 60_000)
    expect(existsSync(join(copies, 'new'))).toBe(true)
  })
})
