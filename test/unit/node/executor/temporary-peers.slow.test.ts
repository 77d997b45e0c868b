import { existsSync, mkdirSync, readdirSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, test } from 'vitest'
import type { Mesh } from '../../../../src/node/index.ts'
import type { RDD } from '../../../../src/rdd/index.ts'
import type { PeerProcess } from '../../../support/cluster/peer-process.ts'
import { useCluster } from '../../../support/cluster/use-cluster.ts'
import { waitFor } from '../../../support/wait-for.ts'

const MIB = 2 ** 20
const PARTITIONS = 14
const ROWS = 1_400
const SUM = (ROWS * (ROWS - 1)) / 2

/** The permanent peers have three workers and small caches. */
const cluster = useCluster(3, { cacheBytes: MIB, cacheDiskBytes: 4 * MIB })

/** The working directory of the temporary peers, by which a task knows where it runs. */
function temporaryFolder(): string {
  const folder = join(cluster().directory, 'temporary')
  mkdirSync(folder, { recursive: true })
  return realpathSync(folder)
}

/** Adds two temporary peers with four workers in all, and waits until they run tasks. */
async function addTemporary(): Promise<PeerProcess[]> {
  const capacity = { workers: 2, resources: { spot: 2 }, cacheDiskBytes: 100 * MIB }
  const settings = { ...capacity, temporary: true, cwd: temporaryFolder() }
  const added = await Promise.all([cluster().add(settings), cluster().add(settings)])
  await using mesh = await cluster().connect(cluster().peers[0])
  await waitFor('tasks on both temporary peers', async () => {
    const pids = await rowsOf(mesh)
      .flatMap(() => [process.pid, process.ppid])
      .collect()
    return added.every(({ pid }) => pids.includes(pid))
  })
  return added
}

interface Row {
  n: number
  /** A temporary peer computed it. */
  isTemporary: boolean
}

/** Each call gives an RDD with another fingerprint. Its tasks last long enough to spread over all workers. */
function rowsOf(mesh: Mesh): RDD<Row> {
  const folder = temporaryFolder()
  const pauseMs = 200 + Math.random()
  return mesh.range(0, ROWS, 1, PARTITIONS).mapPartitions(async function* (numbers) {
    await new Promise(resolve => setTimeout(resolve, pauseMs))
    for (const n of numbers) yield { n, isTemporary: process.cwd() === folder }
  })
}

function temporaryRows(rows: RDD<Row>): Promise<number> {
  return rows.filter(row => row.isTemporary).count()
}

/** The rows are complete, and some are still those that temporary peers computed. */
async function expectSurvived(rows: RDD<Row>): Promise<void> {
  expect(await rows.map(row => row.n).sum()).toBe(SUM)
  expect(await temporaryRows(rows)).toBeGreaterThan(0)
}

function blockFilesOf({ dataDirectory }: PeerProcess): string[] {
  return ['blocks', 'packs']
    .map(name => join(dataDirectory, name))
    .filter(folder => existsSync(folder))
    .flatMap(folder => readdirSync(folder, { recursive: true, withFileTypes: true }))
    .flatMap(entry => (entry.isFile() ? [entry.name] : []))
}

async function newFilesOf(mesh: Mesh): Promise<string[]> {
  const paths: string[] = []
  for await (const batch of mesh.newFiles('/inbox/*', { checkpoint: 'inbox' })) paths.push(...batch.paths)
  return paths
}

/** Stores one of everything through a client that is attached to a temporary peer, and then kills those peers. */
async function storeAndKill() {
  const temporary = await addTemporary()
  const mesh = await cluster().connect(temporary[0])
  const local = await rowsOf(mesh).localCheckpoint()
  const twice = await rowsOf(mesh).persist('DISK_ONLY_2').localCheckpoint()
  const replicated = rowsOf(mesh).persist('MEMORY_ONLY_2')
  await replicated.count()
  const cached = await mesh.cachedDatasets()
  const query = await mesh
    .sql<{ n: number }>('select n from rows', { tables: { rows: rowsOf(mesh) } })
    .localCheckpoint()
  const folder = temporaryFolder()
  const readers = local.mapPartitions(async function* () {
    await new Promise(resolve => setTimeout(resolve, 300))
    yield process.cwd()
  })
  await waitFor('temporary peers to read the checkpoint', async () =>
    (await readers.collect()).includes(folder),
  )
  const shuffled = local.map(({ n }) => [n % 7, n] as const).reduceByKey((a, b) => a + b)
  await shuffled.count()
  const files = await rowsOf(mesh).checkpoint()
  await rowsOf(mesh).saveAsTable('rows')
  const large = rowsOf(mesh).map(({ n }) => `${n}`.padEnd(12_000))
  await large.saveAsTextFile('/large')
  await mesh.fs.put('/small', 'small')
  const broadcast = mesh.broadcast(new Uint8Array(3 * MIB).fill(2))
  await rowsOf(mesh).forEach(() => void broadcast.value.length)
  const detached = await rowsOf(mesh).detached().collect()
  await detached.wait()
  await mesh.fs.put('/inbox/1', '1', { parents: true })
  await newFilesOf(mesh)
  const batches = mesh.newRows(rowsOf(mesh), { key: 'n', missingIn: 'results', maxRows: ROWS })
  const batch = await batches[Symbol.asyncIterator]().next()
  const blockFiles = temporary.flatMap(blockFilesOf)

  const tooLarge = await rowsOf(mesh)
    .map(row => ({ ...row, text: 'x'.repeat(60_000) }))
    .withResources({ spot: 1 })
    .localCheckpoint()
    .catch((error: unknown) => error)

  await Promise.all(temporary.map(peer => peer.kill()))
  const datasets = { local, twice, replicated, query, shuffled, files }
  return { mesh, ...datasets, cached, broadcast, detached, batch, blockFiles, tooLarge }
}

describe('after all temporary peers are killed at once', () => {
  let stored: Awaited<ReturnType<typeof storeAndKill>>
  beforeAll(async () => {
    stored = await storeAndKill()
  })

  test('a local checkpoint has the partitions that they computed', async () => {
    await expectSurvived(stored.local)
    await expectSurvived(stored.twice)
    expect(await stored.query.map(row => row.n).sum()).toBe(SUM)
  })

  test('a local checkpoint had all its replicas on permanent peers', () => {
    const permanent = cluster().running()
    const checkpoints = stored.cached.filter(({ fingerprint }) => fingerprint.startsWith('checkpoint-'))
    expect(new Set(checkpoints.map(({ copies }) => copies))).toEqual(new Set([PARTITIONS, 2 * PARTITIONS]))
    for (const { peerId } of checkpoints.flatMap(({ peers = [] }) => peers))
      expect(permanent.map(({ id }) => id)).toContain(peerId)
  })

  test('a local checkpoint for which no permanent peer had room has failed, and said so', () => {
    const full = 'its cache or disk is full'
    expect(stored.tooLarge).toMatchObject({
      code: 'CACHE_FULL',
      message: expect.stringContaining(`(p1: ${full}; p2: ${full}; p3: ${full})`),
    })
  })

  test('a shuffle of a local checkpoint is recomputed', async () => {
    expect(await stored.shuffled.values().sum()).toBe(SUM)
  })

  test('an RDD with two replicas is not recomputed', async () => {
    const before = stored.cached.find(({ fingerprint }) => !fingerprint.startsWith('checkpoint-'))!
    const now = await stored.mesh.cachedDatasets()
    expect(now.find(({ fingerprint }) => fingerprint === before.fingerprint)?.partitions).toBe(PARTITIONS)
    await expectSurvived(stored.replicated)
  })

  test('checkpoints, tables and files are complete, and no block was on them', async () => {
    const { mesh, files, blockFiles } = stored
    expect(blockFiles).toEqual([])
    expect(blockFilesOf(cluster().peers[0]!)).not.toEqual([])
    await expectSurvived(files)
    await expectSurvived(mesh.table<Row>('rows'))
    expect(await mesh.textFile('/large').map(Number).sum()).toBe(SUM)
    expect(await mesh.textFile('/small').collect()).toEqual(['small'])
  })

  test('a stream resumes from its checkpoint', async () => {
    await stored.mesh.fs.put('/inbox/2', '2')
    expect(await newFilesOf(stored.mesh)).toEqual(['/inbox/2'])
  })

  test('an open batch of newRows has its rows', async () => {
    const { batch } = stored
    if (batch.done === true) throw new Error('there was no batch')
    await expectSurvived(batch.value.rows)
  })

  test('a broadcast can be read', async () => {
    const { mesh, broadcast } = stored
    const doubled = mesh.range(ROWS).map(n => n * broadcast.value[n]!)
    expect(await doubled.sum()).toBe(2 * SUM)
  })

  test('a detached job has its result and its history', async () => {
    const { mesh, detached } = stored
    await expectSurvived(mesh.parallelize(await detached.result()))
    const events = await Array.fromAsync(mesh.jobEvents(detached.jobId))
    expect(events.map(({ type }) => type)).toContain('job-ended')
  })
})

test('their loss only delays a local checkpoint that uses a broadcast, a shuffle and an accumulator', async () => {
  const temporary = await addTemporary()
  const mesh = await cluster().connect(temporary[0])
  const folder = temporaryFolder()
  const marker = join(folder, 'reducing')
  const factor = mesh.broadcast(new Uint8Array(3 * MIB).fill(2))
  const mapped = mesh.accumulator(0)
  const reduced = mesh.accumulator(0)
  const checkpoint = rowsOf(mesh)
    .map(({ n }) => {
      mapped.add(1)
      return [n, n * factor.value[n]!] as const
    })
    .partitionBy(PARTITIONS)
    .mapPartitions(async function* (pairs) {
      await new Promise(resolve => setTimeout(resolve, 200))
      for (const [, doubled] of pairs) {
        reduced.add(1)
        yield doubled
      }
      if (process.cwd() !== folder) return
      writeFileSync(marker, '')
      await new Promise(resolve => setTimeout(resolve, 600_000))
    })
    .localCheckpoint()
  await waitFor('a reduce task on a temporary peer', () => existsSync(marker))
  await Promise.all(temporary.map(peer => peer.kill()))
  expect(await (await checkpoint).sum()).toBe(2 * SUM)
  expect([mapped.value, reduced.value]).toEqual([ROWS, ROWS])
})

test('an accumulator counts a partition that was handed over, but whose result was lost', async () => {
  const [relay, worker] = await addTemporary()
  const mesh = await cluster().connect(relay)
  const observer = await cluster().connect(cluster().peers[0])
  const workerPid = worker!.pid
  const started = join(temporaryFolder(), 'started')
  const proceed = join(temporaryFolder(), 'proceed')
  const counted = mesh.accumulator(0)
  const checkpoint = mesh
    .range(0, 7, 1, 7)
    .mapAsync(async n => {
      counted.add(1)
      if ([process.pid, process.ppid].includes(workerPid)) writeFileSync(started, '')
      while (!existsSync(proceed)) await new Promise(resolve => setTimeout(resolve, 20))
      return n
    })
    .localCheckpoint()
  await waitFor('a task on the second temporary peer', () => existsSync(started))
  // Results pass through the program's peer, so none arrives from now on.
  relay!.pause()
  writeFileSync(proceed, '')
  await waitFor('the partitions of all other peers', async () => {
    const cached = await observer.cachedDatasets()
    return cached.some(({ partitionsTotal, partitions }) => partitionsTotal === 7 && partitions >= 5)
  })
  await Promise.all([relay!.kill(), worker!.kill()])
  expect(await (await checkpoint).sum()).toBe(21)
  expect(counted.value).toBe(7)
})

test('a drain of a permanent peer loses a local checkpoint, unless it has two replicas', async () => {
  const leaving = await cluster().add({ resources: { leaving: 3 } })
  const mesh = await cluster().connect(cluster().peers[0])
  // Elsewhere, a speculative attempt could leave a second copy of a partition.
  const onLeaving = () => rowsOf(mesh).withResources({ leaving: 1 })
  const single = await onLeaving().localCheckpoint()
  const twice = await onLeaving().persist('MEMORY_AND_DISK_2').localCheckpoint()
  await Promise.all([leaving.drained(), mesh.drain(leaving.name)])
  await expect(single.count()).rejects.toMatchObject({ code: 'CHECKPOINT_LOST' })
  expect(await twice.map(row => row.n).sum()).toBe(SUM)
})
