import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { asPeerId, silentLogger, type PeerId } from '../../../../../src/base/index.ts'
import { replicaTargets } from '../../../../../src/node/executor/cache/replica-targets.ts'
import {
  framed,
  CacheFiles,
  readCacheFile,
  unframed,
} from '../../../../../src/node/executor/worker/storage/cache-files.ts'
import { CacheManager } from '../../../../../src/node/executor/cache/cache-manager.ts'
import {
  StorageLevel,
  cacheLevelOf,
  type CacheContent,
  type CacheLevel,
} from '../../../../../src/rdd/index.ts'
import { MemoryNetwork } from '../../../../support/net/memory-transport.ts'
import { waitFor } from '../../../../support/wait-for.ts'

const directories: string[] = []

function folder(): string {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-kept-'))
  directories.push(directory)
  return directory
}

afterEach(async () => {
  await Promise.all(directories.splice(0).map(directory => rm(directory, { recursive: true, force: true })))
})

function chunk(bytes: number, value = 7): Uint8Array<SharedArrayBuffer> {
  return new Uint8Array(new SharedArrayBuffer(bytes)).fill(value)
}

async function gather(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<number[][]> {
  const all: number[][] = []
  for await (const each of chunks) all.push([...each])
  return all
}

async function* inPieces(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
}

describe('files of cached partitions', () => {
  const chunks = [chunk(5, 1), chunk(300, 2), chunk(1, 3)]
  const contents = chunks.map(each => [...each])

  test('return their chunks, whether read at once or in pieces of any size', async () => {
    const files = new CacheFiles({ directory: folder(), peer: 'p', reserveBytes: 0 })
    const { path, sizeBytes } = await files.write({ partition: 0 }, chunks)
    expect(await gather(readCacheFile(path, sizeBytes)!)).toEqual(contents)
    const bytes = readFileSync(path)
    expect(bytes.length).toBe(sizeBytes)
    for (const size of [1, 7, 8, 100, 1_000]) {
      expect(await gather(unframed(inPieces(bytes, size)))).toEqual(contents)
    }
    expect(await gather(unframed(framed(chunks)))).toEqual(contents)
  })

  test('are rejected if corrupt or truncated, and read as undefined if missing', async () => {
    const files = new CacheFiles({ directory: folder(), peer: 'p', reserveBytes: 0 })
    const { path, sizeBytes } = await files.write({ partition: 0 }, chunks)
    const whole = readFileSync(path)
    for (let at = 0; at < whole.length; at += 13) {
      const bytes = Buffer.from(whole)
      bytes[at]! ^= 0x10
      writeFileSync(path, bytes)
      await expect(gather(readCacheFile(path, sizeBytes)!)).rejects.toMatchObject({ code: 'KEPT_DAMAGED' })
      await expect(gather(unframed(inPieces(bytes, 64)))).rejects.toMatchObject({ code: 'KEPT_DAMAGED' })
    }
    for (const length of [sizeBytes - 1, 20, 4]) {
      const cut = whole.subarray(0, length)
      writeFileSync(path, cut)
      await expect(gather(readCacheFile(path, sizeBytes)!)).rejects.toMatchObject({ code: 'KEPT_DAMAGED' })
      await expect(gather(unframed(inPieces(cut, 64)))).rejects.toMatchObject({ code: 'KEPT_DAMAGED' })
    }
    await rm(path)
    expect(readCacheFile(path, sizeBytes)).toBeUndefined()
  })

  test('are not created on a full disk', async () => {
    const directory = folder()
    const files = new CacheFiles({ directory, peer: 'p', reserveBytes: Number.MAX_SAFE_INTEGER })
    await expect(files.write({ partition: 0 }, chunks)).rejects.toMatchObject({ code: 'DISK_FULL' })
    expect(await readdir(directory)).toEqual([])
  })

  test('of a dead thread are removed, except those already handed over to the cache', async () => {
    const directory = folder()
    const files = new CacheFiles({ directory, peer: 'p', reserveBytes: 0 })
    for (const name of ['thread-1-0.rows', 'thread-1-1.rows', 'thread-12-0.rows']) {
      writeFileSync(join(directory, name), 'x')
    }
    await files.removeOf('thread-1-', path => path.endsWith('thread-1-1.rows'))
    await waitFor('the file to go', async () => (await readdir(directory)).length === 2)
    expect((await readdir(directory)).toSorted()).toEqual(['thread-1-1.rows', 'thread-12-0.rows'])
  })
})

describe('cache replicas', () => {
  let network: MemoryNetwork
  const told: string[] = []

  beforeEach(() => {
    network = new MemoryNetwork()
    told.length = 0
  })

  async function peer(
    name: string,
    memoryBytes: number,
    diskBytes = 10_000,
    temporary = false,
  ): Promise<CacheManager> {
    const kept = new CacheManager(
      {
        transport: network.join(name),
        replicaTargets: () => [asPeerId('b'), asPeerId('c')],
        nameOf: peer => `peer ${peer}`,
        share: () => {},
        unshare: () => {},
        reportChanges: async () =>
          void told.push(...kept.takeChanges().map(change => `${name} ${change.partition}`)),
        log: silentLogger,
      },
      { directory: join(folder(), 'kept'), memoryBytes, diskBytes, diskReserveBytes: 0, temporary },
    )
    await kept.start()
    return kept
  }

  const task = { jobId: 's/1', id: { stage: 0, partition: 3, attempt: 0 } }

  async function keep(kept: CacheManager, level: CacheLevel, checksum?: number): Promise<void> {
    const owner = {}
    const key = { fingerprint: 'f', partition: 3, checksum }
    await kept.cache.reserve(owner, 'memory', key, 30)
    const content: CacheContent = { ...key, level, sizeBytes: 30, chunks: [chunk(10, 1), chunk(20, 2)] }
    kept.put(owner, { ...task, session: 's' }, content)
    await kept.replicated('s/1')
  }

  const key = { fingerprint: 'f', partition: 3 }
  const rows = [Array<number>(10).fill(1), Array<number>(20).fill(2)]

  test('are created before the task completes, and reported to the leader by their holder', async () => {
    const [a, b] = [await peer('a', 100), await peer('b', 100)]
    await keep(a, cacheLevelOf(StorageLevel.MEMORY_ONLY_2))
    expect(b.cache.get(key)).toMatchObject({ sizeBytes: 30, session: 's' })
    expect(told).toEqual(['b 3'])
    network.kill('a')
    const c = await peer('c', 100)
    const { signal } = new AbortController()
    expect(await gather(c.fetch(key, ['a', 'b'], signal))).toEqual(rows)
    // A worker that does not share its peer's memory fetches from that peer first.
    expect(await gather(b.fetch(key, ['b', 'a'], signal))).toEqual(rows)
    await expect(gather(c.fetch({ ...key, partition: 4 }, ['b'], signal))).rejects.toMatchObject({
      code: 'NOT_FOUND',
    })
    b.cache.assertInvariants()
  })

  test('go to disk or to another peer when memory is full', async () => {
    const [a, b, c] = [await peer('a', 100), await peer('b', 10), await peer('c', 100)]
    await keep(a, cacheLevelOf(StorageLevel.MEMORY_AND_DISK_2))
    expect(b.cache.get(key)).toMatchObject({ chunks: undefined, file: { sizeBytes: 46 } })
    expect(c.cache.get(key)).toBeUndefined()
    b.cache.dropSession('s')
    await keep(a, cacheLevelOf(StorageLevel.MEMORY_ONLY_2))
    expect([b.cache.get(key), c.cache.get(key)?.sizeBytes]).toEqual([undefined, 30])
    for (const kept of [a, b, c]) kept.cache.assertInvariants()
    expect([b.cache.memoryBytes, b.cache.diskBytes]).toEqual([0, 0])
  })

  test('are skipped if no peer accepts them', async () => {
    const a = await peer('a', 100)
    await keep(a, cacheLevelOf(StorageLevel.MEMORY_ONLY_2))
    expect(a.cache.get(key)).toMatchObject({ sizeBytes: 30 })
  })

  describe('of a local checkpoint', () => {
    const pinned = { ...cacheLevelOf(StorageLevel.MEMORY_AND_DISK), pinned: true } as const

    test('move off a temporary peer, which never reports them', async () => {
      const [a, b, c] = [await peer('a', 100, 0, true), await peer('b', 0, 0), await peer('c', 100)]
      await keep(a, pinned)
      expect([a.takeChanges(), a.list()]).toEqual([[], []])
      await a.handOver(task)
      a.endAttempt(task)
      expect([a, b, c].map(({ cache }) => cache.get(key)?.level)).toEqual([undefined, undefined, pinned])
      expect([told, a.takeChanges(), a.cache.memoryBytes]).toEqual([['c 3'], [], 0])
    })

    test('are never replaced by other rows, and fail the attempt that brings those', async () => {
      const [a, b] = [await peer('a', 100, 0, true), await peer('b', 100)]
      await keep(b, pinned, 1)
      for (const late of [a, b]) {
        await keep(late, pinned, 2)
        await expect(late.handOver(task)).rejects.toMatchObject({ code: 'UNDER_REPLICATED' })
        late.endAttempt(task)
        await keep(late, pinned, 1)
        await late.handOver(task)
        late.endAttempt(task)
      }
      expect([b.cache.get(key)?.checksum, b.cache.count]).toEqual([1, 1])
    })

    test('are read from the holder that has the accepted rows', async () => {
      const [a, b, c] = [await peer('a', 100), await peer('b', 100), await peer('c', 100)]
      await keep(b, pinned, 1)
      await keep(c, pinned, 2)
      const read = (holders: string[]) =>
        gather(a.fetch({ ...key, checksum: 2 }, holders, new AbortController().signal))
      await expect(read(['b'])).rejects.toMatchObject({ code: 'NOT_FOUND' })
      expect(await read(['b', 'c'])).toEqual(rows)
    })

    test('are not handed over by a cancelled attempt', async () => {
      const [a, b] = [await peer('a', 100, 0, true), await peer('b', 100)]
      await keep(a, pinned)
      await expect(a.handOver({ ...task, cancelled: true })).rejects.toMatchObject({ code: 'CANCELLED' })
      expect(b.cache.count).toBe(0)
    })

    test('stay on a permanent peer', async () => {
      const [a, b] = [await peer('a', 100), await peer('b', 100)]
      await keep(a, pinned)
      await a.handOver(task)
      a.endAttempt(task)
      expect([a.cache.count, b.cache.count]).toEqual([1, 0])
    })

    test('fail the attempt with an error that is retried, if a permanent peer is unreachable', async () => {
      const a = await peer('a', 100, 0, true)
      await peer('b', 0, 0)
      await keep(a, pinned)
      await expect(a.handOver(task)).rejects.toMatchObject({
        code: 'UNDER_REPLICATED',
        message: expect.stringContaining('(peer b: its cache or disk is full; peer c: '),
      })
      a.endAttempt(task)
      expect(a.cache.count).toBe(0)
    })
  })

  test('are dropped by their holder when a fetch finds the file corrupt', async () => {
    const [a, b] = [await peer('a', 100), await peer('b', 0)]
    await keep(a, cacheLevelOf(StorageLevel.MEMORY_AND_DISK_2))
    const { path } = b.cache.get(key)!.file!
    const bytes = readFileSync(path)
    bytes[12]! ^= 1
    writeFileSync(path, bytes)
    const { signal } = new AbortController()
    await expect(gather(a.fetch(key, ['b'], signal))).rejects.toThrow()
    expect(b.cache.get(key)).toBeUndefined()
  })
})

test('cache replicas prefer other hosts, and are spread over the peers there', () => {
  const [self, near, ...far] = ['a', 'b', 'c', 'd', 'e'].map(asPeerId) as [PeerId, PeerId, ...PeerId[]]
  const living = [self, near]
    .map(peerId => ({ peerId, host: 'h1' }))
    .concat(far.map(peerId => ({ peerId, host: `host of ${peerId}` })))
  const firsts = new Set<PeerId>()
  for (let partition = 0; partition < 40; partition++) {
    const targets = replicaTargets(self, living, `f ${partition}`)
    expect(targets).toHaveLength(4)
    expect(targets.at(-1)).toBe(near)
    firsts.add(targets[0]!)
  }
  expect(firsts.size).toBe(3)
})
