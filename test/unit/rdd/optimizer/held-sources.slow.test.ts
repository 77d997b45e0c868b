import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { collectGarbage } from '../../../../src/base/process/garbage.ts'
import { FileService } from '../../../../src/dht/index.ts'
import { createLocal, ShoalError } from '../../../../src/index.ts'
import type { Mesh } from '../../../../src/node/index.ts'
import { CacheTracker } from '../../../../src/node/jobs/leader/cache-tracker.ts'
import { JobClient } from '../../../../src/node/jobs/requester/job-client.ts'
import { MeshVersion } from '../../../../src/node/log/mesh-version.machine.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { sparkFiles } from '../../../support/sql/spark-tables.ts'

const LINES = '{"id":1,"at":1,"v":"old"}\n{"id":1,"at":2,"v":"new"}\n'
const LATEST = [{ id: 1, at: 2, v: 'new' }]
const FOR_GOOD = { recursive: true, skipTrash: true }

let cluster: InProcessMesh
let mesh: Mesh
let service: FileService
beforeAll(async () => {
  using start = vi.spyOn(FileService.prototype, 'start')
  cluster = await InProcessMesh.start(1, { files: { removedGraceMs: 0, orphanSweepMs: 3_600_000 } })
  mesh = cluster.peers[0].mesh
  service = start.mock.contexts[0]
})
afterAll(() => cluster[Symbol.asyncDispose]())

const latestOf = rows =>
  rows
    .keyBy(row => row.id)
    .reduceByKey((a, b) => (a.at > b.at ? a : b))
    .values()

/** Counts the latest rows, changes their files, frees all unneeded blocks, and collects the rows. */
async function countThen(source, change) {
  using run = vi.spyOn(JobClient.prototype, 'run')
  const latest = latestOf(source)
  await latest.count()
  const wasPruned = run.mock.lastCall[0].nodes.some(({ pruning }) => pruning?.fields !== undefined)
  // The recorded plans would keep the hold alive.
  run.mockClear()
  collectGarbage('major')
  await change()
  await service.collectOrphans()
  return { wasPruned, rows: await latest.collect() }
}

test('the blocks of a replaced file stay until its RDD is unreachable', async () => {
  await mesh.fs.put('/replaced', LINES)
  const replace = () => mesh.fs.put('/replaced', '{}', { overwrite: true })
  expect(await countThen(mesh.jsonLines('/replaced'), replace)).toEqual({ wasPruned: true, rows: LATEST })
  const deleted = async () => {
    collectGarbage('major')
    return (await service.collectOrphans()).deleted
  }
  // A collection stops the peer in this process too, for seconds if earlier files have left a large heap.
  await expect.poll(deleted, { interval: 1_000, timeout: 120_000 }).toBe(1)
})

test('an appended file is held, once for all RDDs that read it', async () => {
  await mesh.fs.put('/appended', LINES.slice(0, 30))
  await mesh.fs.append('/appended', LINES.slice(30))
  const other = latestOf(mesh.jsonLines('/appended'))
  await other.count()
  const result = await countThen(mesh.jsonLines('/appended'), () => mesh.fs.rm('/appended', FOR_GOOD))
  expect(result).toEqual({ wasPruned: true, rows: LATEST })
  const [session] = await mesh.fs.ls('/.sessions')
  expect(await mesh.fs.ls(session.path)).toHaveLength(1)
  expect(await other.collect()).toEqual(LATEST)
})

test('a table is held through VACUUM', async () => {
  await mesh.execute(`create table t as from (values (1, 1, 'old'), (1, 2, 'new')) t(id, "at", v)`)
  const vacuum = async () => {
    await mesh.execute('delete from t; vacuum t retain 0 hours')
    await mesh.fs.expunge()
  }
  expect(await countThen(mesh.table('t'), vacuum)).toEqual({ wasPruned: true, rows: LATEST })
})

test.for([
  ['parquet()', () => mesh.parquet('/tables/vectors')],
  ['a query', () => mesh.sql('from vectors')],
])('deletion vectors are held for %s', async ([, read]) => {
  for (const [path, content] of Object.entries(sparkFiles()))
    if (path.startsWith('/tables/vectors/')) await mesh.fs.put(path, content, { parents: true })
  const rows = await latestOf(read()).collect({ optimize: false })
  const result = await countThen(read(), () => mesh.fs.rm('/tables/vectors', FOR_GOOD))
  expect(result).toEqual({ wasPruned: true, rows })
})

test('whole rows are shuffled if the log refuses the hold', async () => {
  using _ = vi.spyOn(MeshVersion.prototype, 'requireAllowed').mockImplementation((_part, type) => {
    if (type === 'hold-files') throw new ShoalError('TOO_OLD', { what: 'the mesh', version: 4, needed: 5 })
  })
  await mesh.fs.put('/refused', LINES)
  const result = await countThen(mesh.jsonLines('/refused'), () => mesh.fs.rm('/refused', FOR_GOOD))
  expect(result).toEqual({ wasPruned: false, rows: LATEST })
})

test('an unoptimized shuffle is reused if its files are gone', async () => {
  await mesh.fs.put('/gone', LINES)
  const latest = latestOf(mesh.jsonLines('/gone'))
  await latest.count({ optimize: false })
  await mesh.fs.rm('/gone', FOR_GOOD)
  await service.collectOrphans()
  expect(await latest.count()).toBe(1)
})

test('createLocal() keeps a replaced file', async () => {
  await using local = createLocal({ files: { '/a': LINES } })
  const latest = latestOf(local.jsonLines('/a'))
  await latest.count()
  local.files.write('/a', '{}')
  expect(await latest.collect()).toEqual(LATEST)
})

test('shuffles expire under the keys that they were written with, once their RDD is unreachable', async () => {
  using started = vi.spyOn(CacheTracker.prototype, 'jobStarted')
  using expired = vi.spyOn(CacheTracker.prototype, 'expireShuffle')
  const expiredKeys = () => expired.mock.calls.map(([key]) => key)
  await mesh.fs.put('/expiring', LINES)
  const joined = () => {
    const pairs = latestOf(mesh.jsonLines('/expiring')).map(row => [row.id, Math.random()])
    return pairs.join(mesh.parallelize([[1, 'shared by both']]), 2).sortByKey()
  }
  const keysOf = async rdd => {
    await rdd.count()
    return Object.values(started.mock.lastCall[0].spec.shuffles).map(({ key }) => key)
  }
  const kept = joined()
  const keptKeys = await keysOf(kept)
  const others = (await keysOf(joined())).filter(key => !keptKeys.includes(key))
  expect([keptKeys.length, others.length]).toEqual([4, 3])
  const left = () => {
    collectGarbage('major')
    return others.filter(key => !expiredKeys().includes(key))
  }
  await expect.poll(left, { interval: 2_000, timeout: 60_000 }).toEqual([])
  expect(keptKeys.filter(key => expiredKeys().includes(key))).toEqual([])
  expect(await keysOf(kept)).toEqual(keptKeys)
})
