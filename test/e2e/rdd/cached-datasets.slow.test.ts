import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import type { Mesh } from '../../../src/node/index.ts'
import { StorageLevel, type RDD } from '../../../src/rdd/index.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import type { PeerProcess } from '../../support/cluster/peer-process.ts'
import { recordAttempt, readAttempts } from '../../support/rdd/attempt-log.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

const MIB = 2 ** 20
const PARTITIONS = 6
/** The size of 20,000 doubles. */
const PARTITION_BYTES = 160_000

/** Memory for some three partitions a peer; a task may hold less than one partition of the large dataset below. */
describe.each([4, 1])('on peers with %i workers', workers => {
  const cluster = useCluster(4, {
    workers,
    cacheBytes: 512 * 1024,
    taskBytes: 8 * MIB,
    oldSpaceMb: 128,
  })

  afterEach(async () => {
    await cluster().heal()
  })

  let records = 0

  /** Partitions that record each time they are computed. */
  function noted(mesh: Mesh, partitions = PARTITIONS): { numbers: RDD<number>; computed: () => number } {
    const record = join(cluster().directory, `kept-${++records}`)
    const numbers = mesh
      .range(0, 20_000 * partitions, 1, partitions)
      .mapPartitionsWithIndex((partition, elements) => {
        recordAttempt(record, 'compute', partition)
        // So that every peer gets some of them.
        sleepSync(50)
        return elements.map(n => n + 0.5)
      })
    return { numbers, computed: () => readAttempts(record).length }
  }

  const sumOf = (partitions: number): number => {
    const n = 20_000 * partitions
    return (n * (n - 1)) / 2 + n / 2
  }

  /** The follower with the most cache files on disk. */
  async function keeper(): Promise<PeerProcess> {
    const followers = await cluster().followers()
    const counts = await Promise.all(followers.map(async peer => (await keptFiles([peer])).length))
    const most = Math.max(...counts)
    expect(most).toBeGreaterThan(0)
    return followers[counts.indexOf(most)]!
  }

  async function keptFiles(peers: readonly PeerProcess[]): Promise<string[]> {
    const lists = await Promise.all(
      peers.map(async ({ dataDirectory }) => {
        const directory = join(dataDirectory, 'output', 'kept')
        const entries = await readdir(directory, { withFileTypes: true }).catch(() => [])
        return entries.filter(entry => entry.isFile()).map(({ name }) => join(directory, name))
      }),
    )
    return lists.flat()
  }

  test('partitions that do not fit in memory are cached on disk, and unpersist deletes them', async () => {
    const mesh = await cluster().connect()
    const { numbers, computed } = noted(mesh, 16)
    numbers.persist('MEMORY_AND_DISK')
    expect(await numbers.sum()).toBe(sumOf(16))
    // Results may reach the program before the leader has learned what their tasks cached.
    await waitFor('all to be kept', async () =>
      (await numbers.toDebugString()).includes('CachedPartitions: 16;'),
    )
    const once = computed()
    expect([await numbers.sum(), await numbers.max()]).toEqual([sumOf(16), 20_000 * 16 - 0.5])
    expect(computed()).toBe(once)
    expect(await numbers.toDebugString()).toMatch(
      /CachedPartitions: 16; MemorySize: [1-9].*; DiskSize: [1-9]/,
    )
    expect((await keptFiles(cluster().running())).length).toBeGreaterThan(0)
    numbers.unpersist()
    await waitFor('the files to go', async () => (await keptFiles(cluster().running())).length === 0)
  })

  test('a lost cached partition is recomputed, but fails with CHECKPOINT_LOST after localCheckpoint', async () => {
    const leader = await cluster().leader()
    const mesh = await cluster().connect(leader)
    const { numbers, computed } = noted(mesh, 12)
    numbers.persist('DISK_ONLY')
    const { numbers: cut, computed: cutComputed } = noted(mesh, 12)
    const later = cut.map(n => n * 2)
    cut.persist('DISK_ONLY')
    await numbers.count()
    await cut.localCheckpoint()
    const once = [computed(), cutComputed()]
    expect(await later.sum()).toBe(2 * sumOf(12))
    expect([computed(), cutComputed()]).toEqual(once)
    const victim = await keeper()
    await victim.kill()
    expect(await numbers.sum()).toBe(sumOf(12))
    expect(computed()).toBeGreaterThan(once[0]!)
    await expect(later.sum()).rejects.toMatchObject({ code: 'CHECKPOINT_LOST' })
    numbers.unpersist()
  })

  // The remaining tests do not depend on the number of workers.
  if (workers > 1) return

  test('a partition larger than task memory and the cache works with MEMORY_ONLY and DISK_ONLY', async () => {
    const mesh = await cluster().connect()
    // 16 MB in one partition.
    const large = mesh.range(0, 2_000_000, 1, 1).map(n => n + 0.5)
    const expected = 2e6 * 1e6
    for (const level of ['MEMORY_ONLY', 'DISK_ONLY'] as const) {
      large.persist(level)
      expect([await large.sum(), await large.sum()], level).toEqual([expected, expected])
      large.unpersist()
    }
  })

  test('with DISK_ONLY_2, nothing is recomputed when a peer dies', async () => {
    const leader = await cluster().leader()
    const mesh = await cluster().connect(leader)
    const { numbers, computed } = noted(mesh)
    numbers.persist(StorageLevel.DISK_ONLY_2)
    expect(await numbers.sum()).toBe(sumOf(PARTITIONS))
    const once = computed()
    const victim = await keeper()
    await victim.kill()
    expect(await numbers.sum()).toBe(sumOf(PARTITIONS))
    expect(computed()).toBe(once)
    numbers.unpersist()
  })

  test('a new leader finds the cached partitions, and corrupt cache files are recomputed', async () => {
    const leader = await cluster().leader()
    const [attached] = await cluster().followers()
    const mesh = await cluster().connect(attached)
    const { numbers, computed } = noted(mesh)
    numbers.persist('DISK_ONLY_2')
    await numbers.count()
    const once = computed()
    await leader.kill()
    expect(await numbers.sum()).toBe(sumOf(PARTITIONS))
    // A new leader waits half a second for executors to report their caches; an overloaded one may be later.
    expect(computed()).toBeLessThan(once + PARTITIONS)
    const undamaged = computed()
    for (const path of await keptFiles(cluster().running())) {
      const bytes = await readFile(path)
      bytes[Math.floor(PARTITION_BYTES / 2)]! ^= 1
      await writeFile(path, bytes)
    }
    expect(await numbers.sum()).toBe(sumOf(PARTITIONS))
    expect(computed()).toBeGreaterThan(undamaged)
    numbers.unpersist()
  })
})
