import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { compareValues } from '../../../../src/rows/values/ordering.ts'
import { gather } from '../../../support/gather.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { runs } from '../../../support/seeds.ts'

const mesh = createLocal()
const partitionCounts = fc.integer({ min: 1, max: 6 })
const numbers = fc.array(fc.integer({ min: -20, max: 20 }), { maxLength: 30 })

function check<T>(
  data: fc.Arbitrary<T>,
  claim: (data: T, partitions: number) => Promise<void>,
): Promise<void> {
  return fc.assert(fc.property(data, partitionCounts, claim), { numRuns: runs(12, 40) })
}

/** Counts the map and result tasks that `work` runs. */
async function tasksOf(work: () => Promise<unknown>): Promise<number> {
  const total = (): number => [...mesh.runner.tasksRun.values()].reduce((a, b) => a + b, 0)
  const before = total()
  await work()
  return total() - before
}

describe('actions that return elements', () => {
  test('collect, count, isEmpty, for await and toLocalIterator agree with the data', async () => {
    await check(numbers, async (data, s) => {
      const rdd = mesh.parallelize(data, s)
      expect(await rdd.collect()).toEqual(data)
      expect(await rdd.count()).toBe(data.length)
      expect(await rdd.isEmpty()).toBe(data.length === 0)
      expect(await gather(rdd)).toEqual(data)
      expect(await gather(rdd.toLocalIterator())).toEqual(data)
    })
  })

  test('take returns the first n elements, and first returns the first one', async () => {
    await check(fc.tuple(numbers, fc.nat(40)), async ([data, n], s) => {
      const rdd = mesh.parallelize(data, s)
      expect(await rdd.take(n)).toEqual(data.slice(0, n))
      if (data.length > 0) expect(await rdd.first()).toBe(data[0])
    })
  })

  test('take scans one partition, then four times as many while they are empty', async () => {
    expect(await tasksOf(() => mesh.range(0, 100, 1, 10).take(3))).toBe(1)
    expect(await tasksOf(() => mesh.range(0, 100, 1, 10).take(0))).toBe(0)
    const late = mesh.range(0, 100, 1, 10).filter(n => n >= 90)
    expect(await late.take(1)).toEqual([90])
    expect(await tasksOf(() => late.take(1))).toBe(1 + 4 + 5)
  })

  test('take stops reading within the partition', async () => {
    const endless = mesh.range(0, 1, 1, 1).flatMap(function* () {
      for (let n = 0; ; n++) yield n
    })
    expect(await endless.take(3)).toEqual([0, 1, 2])
  })

  test('toLocalIterator computes a partition only after the previous one is consumed', async () => {
    const seen: number[] = []
    const tasks = await tasksOf(async () => {
      for await (const n of mesh.range(0, 40, 1, 10)) {
        seen.push(n)
        if (n === 5) break
      }
    })
    expect(seen).toEqual([0, 1, 2, 3, 4, 5])
    expect(tasks).toBe(2)
  })

  test('collectAsMap and lookup compare keys by content; collectAsMap keeps the last value of a key', async () => {
    const pairs = mesh.parallelize(
      [
        [{ id: 1 }, 'a'],
        [{ id: 2 }, 'b'],
        [{ id: 1 }, 'c'],
      ],
      2,
    )
    expect(await pairs.collectAsMap()).toEqual(
      new Map([
        [{ id: 1 }, 'c'],
        [{ id: 2 }, 'b'],
      ]),
    )
    expect(await pairs.lookup({ id: 1 })).toEqual(['a', 'c'])
    expect(await pairs.lookup({ id: 3 })).toEqual([])
  })

  test('lookup reads one partition where the partitioner is known', async () => {
    const pairs = mesh.range(0, 60, 1, 3).keyBy(n => n % 7)
    const expected = Array.from({ length: 60 }, (_, n) => n).filter(n => n % 7 === 3)
    expect(await tasksOf(async () => expect(await pairs.lookup(3)).toEqual(expected))).toBe(3)
    for (const known of [pairs.partitionBy(5), pairs.partitionBy(5, n => n - 9), pairs.sortByKey(false, 5)]) {
      // Bounds are sampled and the shuffle is written first, so that only the lookup itself is counted.
      await known.count()
      expect(await tasksOf(async () => expect(await known.lookup(3)).toEqual(expected))).toBe(1)
    }
  })
})

describe('folds', () => {
  test('reduce, fold and aggregate fold from left to right', async () => {
    await check(numbers, async (data, s) => {
      const texts = mesh.parallelize(data, s).map(n => `${n};`)
      const all = data.map(n => `${n};`).join('')
      if (data.length > 0) expect(await texts.reduce((a, b) => a + b)).toBe(all)
      expect(await texts.fold('', (a, b) => a + b)).toBe(all)
      const listed = await texts.aggregate(
        [] as string[],
        (acc, text) => {
          acc.push(text)
          return acc
        },
        (a, b) => [...a, ...b],
      )
      expect(listed.join('')).toBe(all)
    })
  })

  test('fold applies its zero value once per partition and once for the merge, as in PySpark', async () => {
    expect(await mesh.parallelize([1, 2, 3], 2).fold(10, (a, b) => a + b)).toBe(6 + 10 * 3)
  })

  test('sum, mean, min, max and the deviations agree with the formulas', async () => {
    await check(numbers, async (data, s) => {
      const rdd = mesh.parallelize(data, s)
      const sum = data.reduce((a, b) => a + b, 0)
      expect(await rdd.sum()).toBe(sum)
      const stats = await rdd.stats()
      expect(stats.count).toBe(data.length)
      expect(stats.sum).toBe(sum)
      const mean = data.length === 0 ? 0 : sum / data.length
      expect(await rdd.mean()).toBe(mean)
      if (data.length === 0) return
      const squares = data.reduce((total, n) => total + (n - mean) ** 2, 0)
      expect(await rdd.variance()).toBeCloseTo(squares / data.length, 9)
      expect(await rdd.stdev()).toBeCloseTo(Math.sqrt(squares / data.length), 9)
      if (data.length > 1) expect(await rdd.sampleVariance()).toBeCloseTo(squares / (data.length - 1), 9)
      expect([stats.min, stats.max]).toEqual([Math.min(...data), Math.max(...data)])
      expect([await rdd.min(), await rdd.max()]).toEqual([Math.min(...data), Math.max(...data)])
    })
  })

  test('variance stays precise when the mean is large', async () => {
    const numbers = mesh.parallelize([1e9 + 4, 1e9 + 7, 1e9 + 13, 1e9 + 16], 3)
    expect(await numbers.variance()).toBe(22.5)
    expect(await numbers.sampleVariance()).toBe(30)
  })

  test('stats of an empty RDD match those of PySpark', async () => {
    expect(await mesh.range(0).stats()).toEqual({
      count: 0,
      sum: 0,
      mean: 0,
      min: Number.POSITIVE_INFINITY,
      max: Number.NEGATIVE_INFINITY,
      variance: Number.NaN,
      stdev: Number.NaN,
      sampleVariance: Number.NaN,
      sampleStdev: Number.NaN,
    })
  })

  test('min and max with a key function return the first element on a tie', async () => {
    const words = mesh.parallelize(['bb', 'a', 'c', 'dd'], 3)
    expect(await words.max(word => word.length)).toBe('bb')
    expect(await words.min(word => word.length)).toBe('a')
  })

  test('takeOrdered and top are stable and order by key where given', async () => {
    await check(fc.tuple(numbers, fc.nat(12)), async ([data, n], s) => {
      const rows = data.map((value, at) => ({ value, at }))
      const rdd = mesh.parallelize(rows, s)
      const up = rows.toSorted((a, b) => a.value - b.value)
      expect(await rdd.takeOrdered(n, row => row.value)).toEqual(up.slice(0, n))
      const down = rows.toSorted((a, b) => b.value - a.value)
      expect(await rdd.top(n, row => row.value)).toEqual(down.slice(0, n))
      expect(await mesh.parallelize(data, s).takeOrdered(n)).toEqual(data.toSorted(compareValues).slice(0, n))
    })
  })

  test('takeOrdered and top return the smallest and largest elements of a large RDD', async () => {
    const many = mesh.range(0, 20_000, 1, 3).map(n => (n * 7919) % 20_011)
    const all = Array.from({ length: 20_000 }, (_, n) => (n * 7919) % 20_011).sort((a, b) => a - b)
    expect(await many.takeOrdered(700)).toEqual(all.slice(0, 700))
    expect(await many.top(3)).toEqual(all.toReversed().slice(0, 3))
  })

  test('countByKey and countByValue count by content, in order of first occurrence', async () => {
    const data = [[1], ['1'], [1], [-0], [0], [Number.NaN], [Number.NaN]]
    const counts = await mesh.parallelize(data, 3).countByValue()
    expect([...counts]).toEqual([
      [[1], 2],
      [['1'], 1],
      [[-0], 2],
      [[Number.NaN], 2],
    ])
    const byKey = await mesh
      .parallelize(
        [
          ['b', 1],
          ['a', 2],
          ['b', 3],
          ['__proto__', 4],
        ],
        3,
      )
      .countByKey()
    expect([...byKey]).toEqual([
      ['b', 2],
      ['a', 1],
      ['__proto__', 1],
    ])
  })

  test('a floating-point sum is the same on every run', async () => {
    const tenths = mesh.range(0, 1000, 1, 7).map(n => n / 10)
    const first = await tenths.sum()
    for (let run = 0; run < 3; run++) expect(await tenths.sum()).toBe(first)
  })
})

describe('actions with side effects', () => {
  test('forEach and forEachPartition visit every element once', async () => {
    // The functions run in this process as copies, so they share only globalThis with the test.
    const seen: number[] = []
    Reflect.set(globalThis, 'shoalTestSeen', seen)
    try {
      await mesh
        .range(0, 5, 1, 2)
        .forEach(n => (Reflect.get(globalThis, 'shoalTestSeen') as number[]).push(n))
      await mesh.range(5, 9, 1, 3).forEachPartition(elements => {
        for (const n of elements) (Reflect.get(globalThis, 'shoalTestSeen') as number[]).push(n)
      })
    } finally {
      Reflect.deleteProperty(globalThis, 'shoalTestSeen')
    }
    expect(seen).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8])
  })

  test('saveAsTextFile writes one part file per partition, which textFile reads back', async () => {
    const local = createLocal()
    await local.parallelize(['a', 'ü', '', 'd'], 3).saveAsTextFile('/out')
    expect(local.files.list('/out')).toEqual([
      '/out/_SUCCESS',
      '/out/part-00000',
      '/out/part-00001',
      '/out/part-00002',
    ])
    expect(await local.textFile('/out').collect()).toEqual(['a', 'ü', '', 'd'])
    await local.parallelize([1, null, 2.5], 1).saveAsTextFile('/numbers')
    expect(await local.textFile('/numbers').collect()).toEqual(['1', 'null', '2.5'])
  })

  test('saveAsTextFile rejects an existing path before any task runs', async () => {
    const local = createLocal({ files: { '/out/part-00000': 'old\n' } })
    await expect(local.range(3).saveAsTextFile('/out')).rejects.toMatchObject({
      code: 'ALREADY_EXISTS',
      details: { path: '/out' },
    })
    expect(local.runner.tasksRun.size).toBe(0)
    expect(await local.textFile('/out').collect()).toEqual(['old'])
  })
})

describe('failures', () => {
  test('reduce, first, min and max of an empty RDD fail with EMPTY_RDD and name the action', async () => {
    const nothing = mesh.range(10).filter(() => false)
    const actions = {
      reduce: () => nothing.reduce((a, b) => a + b),
      first: () => nothing.first(),
      min: () => nothing.min(),
      max: () => mesh.emptyRDD<number>().max(),
    }
    for (const [action, run] of Object.entries(actions)) {
      await expect(run(), action).rejects.toMatchObject({ code: 'EMPTY_RDD', details: { action } })
    }
  })

  test('actions, shuffles and joins on an RDD without partitions return empty results', async () => {
    const none = mesh.emptyRDD<readonly [string, number]>()
    expect(await none.getNumPartitions()).toBe(0)
    expect(await none.collect()).toEqual([])
    expect(await none.count()).toBe(0)
    expect(await none.groupByKey().collect()).toEqual([])
    expect(await none.sortByKey().collect()).toEqual([])
    expect(await none.join(none).collect()).toEqual([])
    expect(await none.take(3)).toEqual([])
    expect(await none.values().sum()).toBe(0)
  })

  test("a function's error rejects the action with the user's line, the stage and the partition", async () => {
    const failing = mesh.range(0, 10, 1, 5).map(n => {
      if (n === 7) throw new Error(`no sevens`)
      return n
    })
    await expect(failing.count()).rejects.toMatchObject({
      code: 'TASK_FAILED',
      details: {
        stage: 0,
        partition: 3,
        stack: expect.stringMatching(/no sevens[\s\S]*actions\.test\.ts:\d+/),
      },
    })
  })

  test("a task error's stack has the user function's frames, then the caller's, and none of Shoal's", async () => {
    async function caller(): Promise<void> {
      await mesh
        .range(0, 4, 1, 2)
        .map(function fails(): never {
          throw new Error('always')
        })
        .sum()
    }
    const error: Error = await caller().then(
      () => expect.unreachable(),
      (thrown: Error) => thrown,
    )
    const frames = error.stack!.split('\n').slice(1)
    expect(frames[0]).toMatch(/at fails .*actions\.test\.ts:\d+/)
    expect(frames[1]).toMatch(/at async caller .*actions\.test\.ts/)
    expect(error.stack).not.toMatch(/\/src\/(rdd|node)\//)
  })

  test('invalid counts, partition counts and other arguments are rejected with PLAN_INVALID', async () => {
    const rdd = mesh.parallelize([['a', 1]])
    const refused = { code: 'PLAN_INVALID' }
    for (const bad of [0, -1, 1.5, Number.NaN]) {
      expect(() => mesh.parallelize([1], bad)).toThrow(expect.objectContaining(refused))
      expect(() => rdd.repartition(bad)).toThrow(expect.objectContaining(refused))
      expect(() => rdd.reduceByKey((a, b) => a + b, bad)).toThrow(expect.objectContaining(refused))
      expect(() => rdd.sortByKey(true, bad)).toThrow(expect.objectContaining(refused))
    }
    expect(() => mesh.range(0, 10, 0)).toThrow(expect.objectContaining(refused))
    expect(() => mesh.range(0, 1.5)).toThrow(expect.objectContaining(refused))
    for (const paths of [[], undefined, 7, [undefined], [{ path: '/a', sizeBytes: 1 }]])
      for (const reader of ['textFile', 'jsonLines', 'csv', 'objectFile'])
        expect(() => mesh[reader](paths)).toThrow(expect.objectContaining(refused))
    await expect(rdd.take(-1)).rejects.toMatchObject(refused)
    await expect(rdd.top(0.5)).rejects.toMatchObject(refused)
    expect(() => rdd.map(Reflect.get({}, 'missing') as () => number)).toThrow(
      expect.objectContaining(refused),
    )
  })

  test('an aborted action rejects with the reason of its signal and runs nothing more', async () => {
    const controller = new AbortController()
    const reason = new Error('enough')
    const iterator = mesh.range(0, 10, 1, 5).toLocalIterator({ signal: controller.signal })
    expect(await iterator.next()).toEqual({ done: false, value: 0 })
    expect(await iterator.next()).toEqual({ done: false, value: 1 })
    controller.abort(reason)
    await expect(iterator.next()).rejects.toBe(reason)
    const tasks = await tasksOf(() =>
      expect(mesh.range(5).count({ signal: controller.signal })).rejects.toBe(reason),
    )
    expect(tasks).toBe(0)
  })
})
