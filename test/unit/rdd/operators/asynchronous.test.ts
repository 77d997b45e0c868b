import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { waitFor } from '../../../support/wait-for.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { runs } from '../../../support/seeds.ts'

const mesh = createLocal()

describe('asynchronous functions', () => {
  test('mapAsync keeps the order of elements, whichever call finishes first', async () => {
    const waits = fc.array(fc.nat(5), { maxLength: 30 })
    await fc.assert(
      fc.property(
        waits,
        fc.integer({ min: 1, max: 4 }),
        fc.integer({ min: 1, max: 9 }),
        async (data, s, concurrency) => {
          const doubled = mesh.parallelize(data, s).mapAsync(
            async n => {
              for (let i = 0; i < n; i++) await Promise.resolve()
              return 2 * n
            },
            { concurrency },
          )
          expect(await doubled.filter(n => n > 0).collect()).toEqual(data.map(n => 2 * n).filter(n => n > 0))
        },
      ),
      { numRuns: runs(7, 25) },
    )
  })

  test('mapAsync reaches its concurrency limit and never exceeds it', async () => {
    const most = await mesh
      .range(0, 40, 1, 1)
      .mapAsync(
        async () => {
          const counters = globalThis as { calls?: number; most?: number }
          counters.calls = (counters.calls ?? 0) + 1
          counters.most = Math.max(counters.most ?? 0, counters.calls)
          await new Promise(resolve => setImmediate(resolve))
          counters.calls--
          return counters.most
        },
        { concurrency: 5 },
      )
      .max()
    expect(most).toBe(5)
    expect(() => mesh.range(3).mapAsync(async n => n, { concurrency: 0 })).toThrow(/concurrency/)
  })

  test('flatMapAsync takes iterables and async iterables', async () => {
    const rdd = mesh.range(0, 4, 1, 2)
    expect(await rdd.flatMapAsync(async n => Array.from({ length: n }, () => n)).collect()).toEqual([
      1, 2, 2, 3, 3, 3,
    ])
    const generated = rdd.flatMapAsync(async function* (n) {
      for (let i = 0; i < n; i++) {
        await Promise.resolve()
        yield `${n}.${i}`
      }
    })
    expect(await generated.collect()).toEqual(['1.0', '2.0', '2.1', '3.0', '3.1', '3.2'])
    // @ts-expect-error a number is not iterable
    await expect(rdd.flatMapAsync(async n => n).count()).rejects.toThrow(/must give an iterable/)
  })

  test("a rejection fails the job with its location in the user's file", async () => {
    const failure = mesh
      .range(9)
      .mapAsync(async n => {
        if (n === 4) throw new RangeError('no 4')
        return n
      })
      .count()
    await expect(failure).rejects.toMatchObject({
      code: 'TASK_FAILED',
      message: expect.stringMatching(/no 4.*asynchronous\.test\.ts/s) as string,
    })
    const sync = mesh.range(2).mapAsync((n: number): number => {
      throw new RangeError(`at once ${n}`)
    })
    await expect(sync.count()).rejects.toThrow(/at once 0/)
  })

  test('take after mapAsync stops the calls early', async () => {
    const local = createLocal()
    const taken = await local
      .range(0, 10_000, 1, 1)
      .mapAsync(async n => {
        if (n > 600) throw new Error('far beyond what was asked for')
        return n
      })
      .take(3)
    expect(taken).toEqual([0, 1, 2])
  })

  test('a promise that never settles does not block cancelling the job', async () => {
    const abort = new AbortController()
    const hanging = mesh
      .range(3)
      .mapAsync(() => new Promise<number>(() => {}))
      .count({ signal: abort.signal })
    const ended = hanging.catch((error: unknown) => error)
    abort.abort(new Error('enough'))
    expect(await ended).toMatchObject({ message: expect.stringMatching(/enough|cancelled/) as string })
  })

  test('the result of mapAsync can be shuffled, sorted, zipped, coalesced and cached', async () => {
    const rdd = mesh.range(0, 20, 1, 4).mapAsync(async n => n % 5)
    expect((await rdd.countByValue()).get(3)).toBe(4)
    expect(await rdd.sortBy(n => n).take(5)).toEqual([0, 0, 0, 0, 1])
    expect(await rdd.distinct().count()).toBe(5)
    expect(await rdd.coalesce(2).collect()).toEqual(Array.from({ length: 20 }, (_, n) => n % 5))
    expect(
      await rdd
        .zip(mesh.range(0, 20, 1, 4))
        .map(([m, n]) => n % 5 === m)
        .all(),
    ).toBe(true)
    const cached = rdd.map(n => n + 1).cache()
    expect(await cached.sum()).toBe(await cached.sum())
  })

  test('forEachAsync waits for all calls', async () => {
    const done = globalThis as { ended?: number }
    done.ended = 0
    await mesh.range(0, 30, 1, 3).forEachAsync(async () => {
      await new Promise(resolve => setImmediate(resolve))
      const counters = globalThis as { ended?: number }
      counters.ended = (counters.ended ?? 0) + 1
    })
    expect(done.ended).toBe(30)
  })
})

describe('functions that return promises', () => {
  const rows = mesh.range(0, 40, 1, 2)

  test('forEach awaits all calls with bounded concurrency, even if only some are async', async () => {
    const seen = globalThis as { calls?: number; most?: number; ended?: number }
    Object.assign(seen, { calls: 0, most: 0, ended: 0 })
    const each = (n: number): Promise<void> | undefined => {
      const counters = globalThis as { calls?: number; most?: number; ended?: number }
      const ended = (): void => void (counters.ended = (counters.ended ?? 0) + 1)
      if (n % 20 < 2) {
        ended()
        return undefined
      }
      counters.calls = (counters.calls ?? 0) + 1
      counters.most = Math.max(counters.most ?? 0, counters.calls)
      return new Promise<void>(resolve => setImmediate(resolve)).then(() => {
        counters.calls = (counters.calls ?? 0) - 1
        ended()
      })
    }
    await rows.forEach(each)
    expect(seen).toMatchObject({ calls: 0, most: 16, ended: 40 })
  })

  test('a rejected async call fails forEach, and the error names the element', async () => {
    const failed = rows.forEach(async n => {
      await new Promise(resolve => setImmediate(resolve))
      if (n === 17) throw new Error('database says no')
    })
    await expect(failed).rejects.toMatchObject({
      code: 'TASK_FAILED',
      message: expect.stringMatching(/database says no, at .*asynchronous\.test\.ts.*element 17\)/) as string,
    })
  })

  test('an error names its element, whatever operator called the function', async () => {
    const check = (n: number): number => {
      if (n === 7) throw new Error('not this one')
      return n
    }
    function* each(all: Iterable<number>): Generator<number> {
      for (const n of all) yield check(n)
    }
    for (const failing of [
      rows.map(check),
      rows.mapAsync(async n => check(n)),
      rows.flatMapAsync(async n => [check(n)]),
      rows.mapPartitions(all => all.map(check)),
      rows.mapPartitions(each),
      rows.mapPartitions(all => {
        const checked: number[] = []
        for (const n of all) checked.push(check(n))
        return checked
      }),
      rows.mapPartitions(async all => all.map(check)),
    ])
      await expect(failing.count()).rejects.toThrow(/not this one.*, element 7\)/)
    // The error could come from any element, so none is named.
    const whole = rows.mapPartitions(all => all.toArray().map(check)).count()
    await expect(whole).rejects.toThrow(/not this one.*partition 0\)/)
  })

  test('a call that never settles does not block cancelling forEach', async () => {
    const abort = new AbortController()
    const ended = rows
      .forEach(() => new Promise<void>(() => {}), { signal: abort.signal })
      .catch((error: unknown) => error)
    abort.abort(new Error('enough'))
    expect(await ended).toMatchObject({ message: expect.stringMatching(/enough|cancelled/) as string })
  })

  test('mapPartitions, zipPartitions and forEachPartition accept async functions', async () => {
    expect(
      await rows.mapPartitions(async all => [(await Promise.resolve([...all])).length]).collect(),
    ).toEqual([20, 20])
    const both = rows.zipPartitions([rows], async (left, right) => [
      left.next().value,
      right.toArray().length,
    ])
    expect(await both.collect()).toEqual([0, 20, 20, 20])
    const failed = rows.forEachPartition(async () => {
      await Promise.resolve()
      throw new Error('no room')
    })
    await expect(failed).rejects.toThrow(/no room/)
  })

  test('operators that need a synchronous result reject an async function at the call', async () => {
    const waits = /^[a-zA-Z]+\(\) does not wait .* mapAsync\(\)/
    // The compiler refuses them, too.
    const wait = (async () => true) as never
    const pairs = rows.keyBy(n => n % 3)
    expect(() => rows.filter(wait)).toThrow(waits)
    expect(() => rows.flatMap(wait)).toThrow(waits)
    expect(() => rows.keyBy(wait)).toThrow(waits)
    expect(() => rows.groupBy(wait)).toThrow(waits)
    expect(() => rows.sortBy(wait)).toThrow(waits)
    expect(() => pairs.reduceByKey(wait)).toThrow(waits)
    expect(() => pairs.partitionBy(2, wait)).toThrow(waits)
    for (const action of [
      rows.any(wait),
      rows.all(wait),
      rows.reduce(wait),
      rows.min(wait),
      rows.top(1, wait),
      rows.aggregate(0, (sum, n) => sum + n, wait),
    ])
      await expect(action).rejects.toMatchObject({
        code: 'VALUE_REFUSED',
        message: expect.stringMatching(waits) as string,
      })
  })

  test('operators that need a synchronous result fail when a plain function returns a promise', async () => {
    const promised = ((n: unknown) => Promise.resolve(n)) as never
    const key: (n: number) => unknown = promised
    const pairs = rows.keyBy(n => n % 3)
    const grouped = pairs.partitionBy(2)
    const next = (value: number): number => value + 1
    for (const action of [
      rows.filter(promised).count(),
      rows.any(promised),
      rows.all(promised),
      rows.reduce(promised),
      mesh.range(0, 2, 1, 2).reduce(promised),
      rows.fold(0, promised),
      rows.treeReduce(promised),
      rows.sortBy(key).count(),
      rows.groupBy(key).count(),
      rows.min(key),
      rows.flatMap(promised).count(),
      pairs.reduceByKey(promised).mapValues(next).collect(),
      grouped.reduceByKey(promised).mapValues(next).collect(),
      grouped.aggregateByKey(0, promised, promised).mapValues(next).collect(),
      pairs.reduceByKeyLocally(promised),
    ])
      await expect(action).rejects.toThrow(/promise/i)
  })
})

describe('futures', () => {
  test('resolve with the result, or reject with CANCELLED and the reason after cancel()', async () => {
    const rdd = mesh.range(0, 10, 1, 2)
    expect(await rdd.countAsync()).toBe(10)
    expect(await rdd.collectAsync()).toEqual(await rdd.collect())
    expect(await rdd.takeAsync(2)).toEqual([0, 1])
    await rdd.forEachPartitionAsync(all => void [...all])
    const waiting = rdd.forEachAsync(() => new Promise(() => {}))
    waiting.cancel('changed my mind')
    await expect(waiting).rejects.toMatchObject({
      code: 'CANCELLED',
      message: expect.stringContaining('changed my mind') as string,
    })
  })
})

describe('pipe', () => {
  test('streams each partition through a process of its own', async () => {
    const rdd = mesh.parallelize(['b', 'a', 'd', 'c'], 2)
    expect(await rdd.pipe('sort').collect()).toEqual(['a', 'b', 'c', 'd'])
    expect(await rdd.pipe(['sort', '-r']).collect()).toEqual(['b', 'a', 'd', 'c'])
    expect(await rdd.pipe('wc -l').map(Number).collect()).toEqual([2, 2])
    expect(await mesh.parallelize<string>([], 1).pipe('cat').collect()).toEqual([])
  })

  test('passes Unicode text larger than the pipe buffers in both directions', async () => {
    const line = 'ä€😀'.repeat(20)
    const rdd = mesh.range(0, 20_000, 1, 1).map(n => `${n} ${line}`)
    const out = await rdd.pipe('cat').collect()
    expect(out.length).toBe(20_000)
    expect(out[19_999]).toBe(`19999 ${line}`)
  })

  test('splits the command into words like a shell, without running a shell', async () => {
    const one = mesh.parallelize(['x'], 1)
    const words = one.pipe(`printf '%s|' "a b" c\\ d 'e"f' "g\\"h" '$HOME' i''j`)
    expect(await words.collect()).toEqual(['a b|c d|e"f|g"h|$HOME|ij|'])
    expect(await one.pipe(['printenv', 'SHOAL_X'], { SHOAL_X: 'here' }).collect()).toEqual(['here'])
    expect(() => one.pipe("echo 'open")).toThrow(/not closed/)
    expect(() => one.pipe('  ')).toThrow(/command/)
  })

  test('by default, a failed command fails the task with its error output', async () => {
    const rdd = mesh.parallelize(['x'], 1)
    await expect(rdd.pipe(['sh', '-c', 'cat; echo bad luck >&2; exit 3']).collect()).rejects.toThrow(
      /sh exited with 3:\nbad luck\npipe\(command, \{\}, false\) takes/,
    )
    expect(await rdd.pipe(['sh', '-c', 'cat; exit 3'], {}, false).collect()).toEqual(['x'])
    await expect(rdd.pipe('no-such-command-here').collect()).rejects.toThrow(
      /cannot start no-such-command-here/,
    )
    await expect(rdd.pipe(['sh', '-c', 'kill -9 $$']).collect()).rejects.toThrow(/killed by SIGKILL/)
  })

  test('a command may exit before it has read all its input', async () => {
    expect(await mesh.range(0, 300_000, 1, 1).pipe('head -n 2').collect()).toEqual(['0', '1'])
  })

  test('an error in an upstream function fails the job with that error', async () => {
    const broken = mesh.range(0, 10, 1, 1).map(n => {
      if (n === 5) throw new RangeError('no 5')
      return n
    })
    await expect(broken.pipe('cat').collect()).rejects.toThrow(/no 5/)
  })

  test('the process is killed once take has enough output', async () => {
    const [pid] = await mesh
      .parallelize(['x'], 1)
      .pipe(['sh', '-c', 'echo $$; exec sleep 600'])
      .map(Number)
      .take(1)
    await waitFor('the process to be gone', async () => {
      try {
        process.kill(pid!, 0)
        return false
      } catch {
        return true
      }
    })
  })
})
