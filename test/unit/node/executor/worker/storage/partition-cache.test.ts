import { expect, test } from 'vitest'
import * as fc from 'fast-check'
import { ShoalError, silentLogger } from '../../../../../../src/base/index.ts'
import {
  PartitionCache,
  type CachedPartition,
  type CacheTier,
} from '../../../../../../src/node/executor/worker/storage/partition-cache.ts'
import {
  FRAME_HEAD_BYTES,
  StorageLevel,
  cacheLevelOf,
  type CacheContent,
  type CacheLevel,
} from '../../../../../../src/rdd/index.ts'

const MEMORY = cacheLevelOf(StorageLevel.MEMORY_ONLY)
const BOTH = cacheLevelOf(StorageLevel.MEMORY_AND_DISK)
const DISK = cacheLevelOf(StorageLevel.DISK_ONLY)

/** A cache whose files are names in a set. */
class Bench {
  readonly files = new Set<string>()
  readonly changes: string[] = []
  diskFails = false
  #made = 0
  readonly cache: PartitionCache

  constructor(memoryBytesMax: number, diskBytesMax = 1_000) {
    this.cache = new PartitionCache({
      memoryBytesMax,
      diskBytesMax,
      files: {
        write: async ({ partition }, chunks) => {
          if (this.diskFails) throw new ShoalError('DISK_FULL', { peer: 'p', freeBytes: 0 })
          const path = `moved ${partition} ${++this.#made}`
          let sizeBytes = 0
          for await (const chunk of chunks) sizeBytes += FRAME_HEAD_BYTES + chunk.length
          this.files.add(path)
          return { path, sizeBytes }
        },
        remove: path => void this.files.delete(path),
      },
      onChange: ({ fingerprint, partition, chunks, file }, isGone) => {
        const place = [...(chunks === undefined ? [] : ['memory']), ...(file === undefined ? [] : ['disk'])]
        this.changes.push(`${fingerprint}/${partition} ${isGone ? 'gone' : place.join('+')}`)
      },
      log: silentLogger,
    })
  }

  /** Caches a partition as a task does: reserves space, then puts it. */
  async keep(
    name: string,
    bytes: number,
    level: CacheLevel = MEMORY,
    session = 's',
    version?: string,
  ): Promise<boolean> {
    const [fingerprint, partition] = [
      name.slice(0, name.indexOf('/')),
      Number(name.slice(name.indexOf('/') + 1)),
    ]
    const key = { fingerprint, partition, version }
    const owner = {}
    const place: CacheTier = level.memory ? 'memory' : 'disk'
    try {
      if (!(await this.cache.reserve(owner, place, key, bytes))) return false
      const content: CacheContent = level.memory
        ? { ...key, level, sizeBytes: bytes, chunks: [new Uint8Array(new SharedArrayBuffer(bytes))] }
        : { ...key, level, sizeBytes: bytes, file: `${name} ${++this.#made}`, fileBytes: bytes }
      if ('file' in content) this.files.add(content.file)
      this.cache.put(owner, session, content)
      return true
    } finally {
      this.cache.release(owner)
      this.cache.assertInvariants()
    }
  }

  get names(): string[] {
    return this.cache.entries().map(({ fingerprint, partition }) => `${fingerprint}/${partition}`)
  }
}

test('a partition with a stale version is a miss, and is dropped when the new version is cached', async () => {
  const bench = new Bench(10)
  const key = { fingerprint: 'a', partition: 0 }
  await bench.keep('a/0', 10, MEMORY, 's', 'old')
  expect(bench.cache.get({ ...key, version: 'new' })).toBeUndefined()
  expect(bench.cache.get({ ...key, version: 'old' })).toBeDefined()
  // A reader without lineage cannot recompute, so it accepts any version.
  expect(bench.cache.get(key)).toBeDefined()
  expect(await bench.keep('a/0', 10, MEMORY, 's', 'new')).toBe(true)
  expect(bench.cache.get({ ...key, version: 'new' })).toBeDefined()
  expect(bench.changes).toEqual(['a/0 memory', 'a/0 gone', 'a/0 memory'])
})

test('evicts the least recently used partitions, and no more than needed', async () => {
  const bench = new Bench(30)
  for (const name of ['a/0', 'a/1', 'a/2']) expect(await bench.keep(name, 10)).toBe(true)
  bench.cache.touch({ fingerprint: 'a', partition: 0 })
  await bench.keep('b/0', 10)
  expect(bench.names).toEqual(['a/2', 'a/0', 'b/0'])
  await bench.keep('c/0', 20)
  expect(bench.names).toEqual(['b/0', 'c/0'])
  expect(bench.cache.memoryBytes).toBe(30)
  expect(bench.changes.filter(change => change.endsWith('gone'))).toEqual([
    'a/1 gone',
    'a/2 gone',
    'a/0 gone',
  ])
})

test('an RDD never evicts its own partitions, so a scan larger than the cache does not thrash', async () => {
  const bench = new Bench(30)
  for (const name of ['a/0', 'a/1', 'a/2']) await bench.keep(name, 10)
  expect(await bench.keep('a/3', 10)).toBe(false)
  expect(bench.names).toEqual(['a/0', 'a/1', 'a/2'])
})

test('nothing is evicted if that would not free enough', async () => {
  const bench = new Bench(30)
  await bench.keep('a/0', 20)
  await bench.keep('b/0', 10)
  expect(await bench.keep('b/1', 25)).toBe(false)
  expect(await bench.keep('c/0', 31)).toBe(false)
  expect(bench.names).toEqual(['a/0', 'b/0'])
})

test('an evicted partition moves to disk if its storage level allows it', async () => {
  const bench = new Bench(30)
  await bench.keep('a/0', 20, BOTH)
  await bench.keep('a/1', 10, MEMORY)
  expect(await bench.keep('b/0', 30)).toBe(true)
  expect(bench.names).toEqual(['a/0', 'b/0'])
  expect(bench.changes).toEqual(['a/0 memory', 'a/1 memory', 'a/0 disk', 'a/1 gone', 'b/0 memory'])
  expect([bench.cache.memoryBytes, bench.cache.diskBytes]).toEqual([30, 20 + FRAME_HEAD_BYTES])
})

test('an evicted partition is dropped if the disk is full, but a pinned one never is', async () => {
  const bench = new Bench(20)
  await bench.keep('a/0', 20, BOTH)
  bench.diskFails = true
  expect(await bench.keep('b/0', 20)).toBe(true)
  expect(bench.names).toEqual(['b/0'])
  const pinned = new Bench(20, 0)
  await pinned.keep('a/0', 20, { ...BOTH, pinned: true })
  expect(await pinned.keep('b/0', 20)).toBe(false)
  expect(pinned.names).toEqual(['a/0'])
})

test('the disk has its own budget, and never evicts pinned partitions', async () => {
  const bench = new Bench(0, 30)
  await bench.keep('a/0', 10, { ...DISK, pinned: true })
  await bench.keep('b/0', 20, DISK)
  expect(await bench.keep('c/0', 20, DISK)).toBe(true)
  expect(bench.names).toEqual(['a/0', 'c/0'])
  expect([...bench.files]).toEqual(['a/0 1', 'c/0 3'])
  expect(await bench.keep('d/0', 25, DISK)).toBe(false)
})

test('a partition that is cached again is counted once, and its old file is deleted', async () => {
  const bench = new Bench(30)
  await bench.keep('a/0', 20, DISK)
  await bench.keep('a/0', 20)
  expect([bench.cache.memoryBytes, bench.cache.diskBytes, bench.files.size]).toEqual([20, 0, 0])
})

test('dropping an RDD or a session frees exactly its partitions', async () => {
  const bench = new Bench(100)
  await bench.keep('f/0', 10)
  await bench.keep('g/0', 10)
  await bench.keep('g/1', 10, DISK, 't')
  bench.cache.dropFingerprint('f')
  expect(bench.names).toEqual(['g/0', 'g/1'])
  bench.cache.dropSession('t')
  expect([bench.cache.memoryBytes, bench.cache.diskBytes, bench.files.size]).toEqual([10, 0, 0])
})

test('space reserved by an attempt that cached nothing is released', async () => {
  const bench = new Bench(30)
  const owner = {}
  const key = { fingerprint: 'a', partition: 0 }
  expect(await bench.cache.reserve(owner, 'memory', key, 20)).toBe(true)
  expect(await bench.cache.reserve(owner, 'memory', key, 20)).toBe(false)
  expect(await bench.keep('b/0', 20)).toBe(false)
  await bench.cache.reserve(owner, 'memory', key, 0)
  expect(await bench.keep('b/0', 20)).toBe(true)
  expect(await bench.cache.reserve(owner, 'memory', key, 10)).toBe(true)
  bench.cache.release(owner)
  expect(bench.cache.memoryBytes).toBe(20)
})

test('dropDamaged removes the partition and its file', async () => {
  const bench = new Bench(30)
  await bench.keep('a/0', 10, DISK)
  bench.cache.dropDamaged({ fingerprint: 'a', partition: 0 })
  expect([bench.names, bench.files.size]).toEqual([[], 0])
})

test('any sequence of puts, drops and evictions respects the budgets and leaks no file', async () => {
  const levels = [MEMORY, BOTH, DISK, { ...BOTH, pinned: true as const }]
  const step = fc.oneof(
    fc.record({
      op: fc.constant('keep' as const),
      rdd: fc.constantFrom('a', 'b', 'c'),
      partition: fc.nat(3),
      bytes: fc.integer({ min: 1, max: 40 }),
      level: fc.constantFrom(...levels),
    }),
    fc.record({
      op: fc.constant('touch' as const),
      rdd: fc.constantFrom('a', 'b', 'c'),
      partition: fc.nat(3),
    }),
    fc.record({ op: fc.constant('drop' as const), rdd: fc.constantFrom('a', 'b', 'c') }),
    fc.record({ op: fc.constant('disk' as const), fails: fc.boolean() }),
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), fc.boolean(), async (steps, together) => {
      const bench = new Bench(60, 80)
      const begun: Promise<unknown>[] = []
      for (const each of steps) {
        if (each.op === 'keep') {
          const kept = bench.keep(`${each.rdd}/${each.partition}`, each.bytes, each.level)
          begun.push(kept)
          if (!together) await kept
        } else if (each.op === 'touch')
          bench.cache.touch({ fingerprint: each.rdd, partition: each.partition })
        else if (each.op === 'drop') bench.cache.dropFingerprint(each.rdd)
        else bench.diskFails = each.fails
        bench.cache.assertInvariants()
      }
      await Promise.all(begun)
      bench.cache.assertInvariants()
      const files = bench.cache
        .entries()
        .flatMap(({ file }: CachedPartition) => (file === undefined ? [] : [file.path]))
      expect([...bench.files].sort()).toEqual(files.sort())
    }),
    { numRuns: 200 },
  )
})
