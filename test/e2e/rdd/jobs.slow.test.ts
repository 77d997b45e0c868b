import { randomUUID } from 'node:crypto'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { hasCode } from '../../../src/base/index.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import { bytesOf, textOf } from '../../support/file-bytes.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { useSharedCluster } from '../../support/cluster/use-shared-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'
import { countWords, sampleText } from '../../support/rdd/word-oracle.ts'

const MIB = 2 ** 20

describe.each([4, 1])('on peers with %i workers', workers => {
  const cluster =
    workers === 1 ? useSharedCluster() : useCluster(3, { workers, taskBytes: 8 * MIB, oldSpaceMb: 96 })

  async function expectAllPeersAlive(): Promise<void> {
    const { peers } = cluster()
    const clients = await cluster().clients(peers.length)
    const statuses = await Promise.all(clients.map(client => client.status()))
    expect(statuses.map(({ pid }) => pid)).toEqual(peers.map(({ pid }) => pid))
  }

  test("a query and a job finish while another program's tasks occupy every worker", async () => {
    const [busy, mesh] = await cluster().clients(2)
    const begun = join(cluster().directory, `begun-${randomUUID()}`)
    writeFileSync(begun, '')
    const stop = new AbortController()
    const endless = busy!
      .range(0, 64, 1, 64)
      .map(() => {
        appendFileSync(begun, 'x')
        sleepSync(600_000)
      })
      .count({ signal: stop.signal })
      .catch(() => 'cancelled')
    try {
      await waitFor('all workers to be busy', () => readFileSync(begun).length >= 3 * workers)
      const options = { signal: AbortSignal.timeout(60_000) }
      expect(await mesh!.sql('select 6 as n').collect(options)).toEqual([{ n: 6 }])
      const residues = mesh!.range(0, 100, 1, 4).map(n => n % 7)
      expect(await residues.distinct().count(options)).toBe(7)
      expect(readFileSync(begun).length).toBe(3 * workers)
    } finally {
      stop.abort()
    }
    expect(await endless).toBe('cancelled')
  })

  test('a word count over a file of several partitions equals a single-process count', async () => {
    const [mesh] = await cluster().clients(1)
    const text = sampleText(20_000, 7)
    await mesh!.fs.put('/words.txt', bytesOf(text), { partitionBytes: 128 * 1024 })
    const lines = mesh!.textFile('/words.txt')
    expect(await lines.getNumPartitions()).toBeGreaterThan(5)
    const counts = await lines
      .flatMap(line => line.split(' '))
      .filter(word => word !== '')
      .map(word => [word, 1])
      .reduceByKey((left, right) => left + right)
      .collectAsMap()
    expect(counts).toEqual(countWords(text))
  })

  test('a dataset with more partitions than elements has empty partitions and every element once', async () => {
    const [mesh] = await cluster().clients(1)
    const few = mesh!.parallelize([3, 1, 2], 16)
    expect((await few.glom().collect()).length).toBe(16)
    expect(await few.collect()).toEqual([3, 1, 2])
    expect(await few.sortBy(x => x).collect()).toEqual([1, 2, 3])
    expect(await few.reduce((a, b) => a + b)).toBe(6)
  })

  test('saveAsTextFile saves the output of a shuffle', async () => {
    const [mesh] = await cluster().clients(1)
    await mesh!
      .range(0, 1_000, 1, 8)
      .map(number => `${999 - number}`.padStart(4, '0'))
      .sortBy(line => line)
      .saveAsTextFile('/saved-sorted')
    const lines = await mesh!.textFile('/saved-sorted').collect()
    expect(lines).toEqual(Array.from({ length: 1_000 }, (_, number) => `${number}`.padStart(4, '0')))
  })

  test('a job that is aborted rejects with the reason and frees the workers', async () => {
    const [mesh] = await cluster().clients(1)
    const abort = new AbortController()
    const running = Promise.withResolvers<void>()
    using _ = mesh!.onJobEvent(event => {
      if (event.type === 'progress' && event.progress.stages.some(stage => stage.running > 0))
        running.resolve()
    })
    const endless = mesh!
      .range(0, 12, 1, 12)
      .map(number => {
        for (;;)
          if (number < 0) return number
          else sleepSync(10)
      })
      .count({ signal: abort.signal, name: 'endless' })
    const ended = endless.catch((error: unknown) => error)
    await running.promise
    abort.abort(new Error('enough'))
    expect(await ended).toMatchObject({ message: expect.stringMatching(/enough|cancelled/) as string })
    // Every worker was in an endless loop, so this finishes only if they were freed.
    expect(await mesh!.range(0, 300, 1, 12).count()).toBe(300)
    await waitFor('the job to be listed as cancelled', async () =>
      (await mesh!.jobs()).some(job => job.name === 'endless' && job.status === 'cancelled'),
    )
  })

  test('a task that exceeds taskTimeoutMs fails its job with TASK_TIMEOUT, and later jobs still run', async () => {
    const [mesh] = await cluster().clients(1)
    const endless = mesh!
      .range(0, 4, 1, 4)
      .map(number => {
        for (;;)
          if (number < 3) return number
          else sleepSync(10)
      })
      .collect({ taskTimeoutMs: 2_000 })
    await expect(endless).rejects.toMatchObject({
      code: 'TASK_TIMEOUT',
      details: { partition: 3, timeoutMs: 2_000 },
    })
    // Every worker that ran the task is free, or has been replaced.
    expect(await mesh!.range(0, 300, 1, 12).count({ taskTimeoutMs: 60_000 })).toBe(300)
    await expect(mesh!.range(3).count({ taskTimeoutMs: 0.5 })).rejects.toMatchObject({ code: 'PLAN_INVALID' })
  })

  test('200 tiny jobs and a job of 1,000 tiny partitions finish, and every peer stays alive', async () => {
    const [mesh] = await cluster().clients(1)
    for (let job = 0; job < 200; job++) expect(await mesh!.parallelize([0, 1, 2, 3], 8).count()).toBe(4)
    const partitions = 1_000
    expect(
      await mesh!
        .range(0, partitions, 1, partitions)
        .map(n => n + 1)
        .sum(),
    ).toBe((partitions * (partitions + 1)) / 2)
    await expectAllPeersAlive()
  })

  // The rest does not depend on the number of workers, so each test runs once. These two need the small memory limits.
  if (workers > 1) {
    test('groupByKey, reduceByKey and sortByKey are correct for data that exceeds task memory', async () => {
      const [mesh] = await cluster().clients(1)
      const pairs = mesh!
        .range(0, 198_000, 1, 2)
        .map(number => [`key ${number % 66_000} ${'x'.repeat(20)}`, number] as const)
      const groups = await pairs
        .groupByKey(2)
        .map(([key, numbers]) => [key.split(' ')[1], numbers] as const)
        .filter(
          ([key, numbers]) => !(numbers.length === 3 && numbers.every(each => each % 66_000 === Number(key))),
        )
        .count()
      expect(groups).toBe(0)
      const sums = await pairs
        .reduceByKey((left, right) => left + right, 2)
        .values()
        .sum()
      expect(sums).toBe((198_000 * 197_999) / 2)
      const misplaced = await pairs
        .sortByKey(true, 2)
        .keys()
        .mapPartitions(function* (keys) {
          let last = ''
          let count = 0
          for (const key of keys) {
            if (key < last) count++
            last = key
          }
          yield count
        })
        .collect()
      expect(misplaced).toEqual([0, 0])
      const heavy = await mesh!
        .range(0, 130_000, 1, 2)
        .map(number => ['one', `value ${number}`] as const)
        .groupByKey(2)
        .map(([, values]) => [values.length, values[0], values.at(-1)] as const)
        .collect()
      expect(heavy).toEqual([[130_000, 'value 0', 'value 129999']])
    })

    test('a closure that exhausts the heap of its worker fails its job with TASK_OOM, and the peers survive', async () => {
      const [mesh] = await cluster().clients(1)
      const eaten = mesh!
        .range(0, 2, 1, 1)
        .map(number => {
          const eaten: number[][] = []
          for (;;) eaten.push(new Array<number>(100_000).fill(eaten.length + number))
        })
        .count()
      await expect(eaten).rejects.toMatchObject({ code: 'TASK_OOM' })
      expect(await mesh!.range(100).sum()).toBe(4950)
      await expectAllPeersAlive()
    })
    return
  }

  test('textFile reads an empty file, a missing final newline, and invalid UTF-8 as Node decodes it', async () => {
    const [mesh] = await cluster().clients(1)
    const invalid = Buffer.from([0x61, 0xff, 0x62, 0x0a, 0xc3, 0x28])
    await mesh!.fs.put('/empty.txt', bytesOf(''))
    await mesh!.fs.put('/open.txt', bytesOf('one\ntwo'))
    await mesh!.fs.put('/invalid.txt', bytesOf(invalid))
    expect(await mesh!.textFile('/empty.txt').collect()).toEqual([])
    expect(await mesh!.textFile('/open.txt').collect()).toEqual(['one', 'two'])
    expect(await mesh!.textFile('/invalid.txt').collect()).toEqual(invalid.toString('utf8').split('\n'))
  })

  test('a line longer than a partition is one record', async () => {
    const [mesh] = await cluster().clients(1)
    const long = 'x'.repeat(300_000)
    await mesh!.fs.put('/long.txt', bytesOf(`a\n${long}\nb\n`), { partitionBytes: 64 * 1024 })
    expect(
      await mesh!
        .textFile('/long.txt')
        .map(line => line.length)
        .collect(),
    ).toEqual([1, 300_000, 1])
  })

  test('an error in a closure carries the file and line of the user, the peer, the partition and the attempt', async () => {
    const [mesh] = await cluster().clients(1)
    const failure = await mesh!
      .range(0, 40, 1, 4)
      .map(number => {
        if (number === 25) throw new RangeError(`no place for ${number}`)
        return number
      })
      .collect()
      .catch((error: unknown) => error)
    if (!hasCode(failure, 'TASK_FAILED')) throw failure
    const { details, message } = failure
    expect(message).toContain('no place for 25')
    const lines = readFileSync(import.meta.filename, 'utf8').split('\n')
    const thrower = lines.findIndex(line => line.includes('throw new RangeError(')) + 1
    expect(details.stack).toContain(`jobs.slow.test.ts:${thrower}:`)
    expect(details.partition).toBe(2)
    expect(details.attempt).toBeGreaterThanOrEqual(0)
    expect(cluster().peers.map(peer => peer.id)).toContain(details.peer)
  })

  test('an action on a missing file fails with NOT_FOUND', async () => {
    const [mesh] = await cluster().clients(1)
    await expect(mesh!.textFile('/no/such').count()).rejects.toMatchObject({ code: 'NOT_FOUND' })
  })

  test('saveAsTextFile creates its directory atomically, and rejects an existing one', async () => {
    const [mesh, other] = await cluster().clients(2)
    const saving = mesh!
      .range(0, 1_000, 1, 8)
      .map(number => {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, number % 125 === 0 ? 150 : 0)
        return `line ${number}`
      })
      .saveAsTextFile('/saved')
    const seen = new Set<number>()
    const saved = new AbortController()
    const watching = (async () => {
      while (!saved.signal.aborted) {
        const entries = await other!.fs.ls('/saved', { consistency: 'stale' }).catch(() => [])
        seen.add(entries.filter(entry => entry.type === 'file').length)
      }
    })()
    await saving
    saved.abort()
    await watching
    // Never some of the parts: none, or all eight and the marker.
    expect([...seen].filter(count => count !== 0 && count !== 9)).toEqual([])
    const lines = await mesh!.textFile('/saved').collect()
    expect(lines).toEqual(Array.from({ length: 1_000 }, (_, number) => `line ${number}`))
    await expect(mesh!.range(3).saveAsTextFile('/saved')).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
    const [marker, first] = await mesh!.fs.ls('/saved')
    expect(marker).toMatchObject({ name: '_SUCCESS', sizeBytes: 0 })
    expect(await textOf(mesh!.fs.get(first!.path))).toMatch(/^line 0\n/)
  })
})
