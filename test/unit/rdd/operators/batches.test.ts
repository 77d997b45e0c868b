import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { RDD } from '../../../../src/rdd/dataset/rdd.ts'
import { backoffMs } from '../../../../src/rdd/engine/calls/retries.ts'
import { recorder } from '../../../support/rdd/recorder.ts'
import { waitFor } from '../../../support/wait-for.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const local = () => createLocal({ onWarning() {} })
const mesh = local()

describe('mapBatches', () => {
  test('every batch except the last of a partition is full, also across slices', async () => {
    const sizes = mesh.range(0, 5_000, 1, 2).mapBatches(rows => [rows.length], { batchSize: 1_000 })
    expect(await sizes.collect()).toEqual([1_000, 1_000, 500, 1_000, 1_000, 500])
    expect(
      await mesh
        .range(0, 65, 1, 1)
        .mapBatches(rows => [rows.length])
        .collect(),
    ).toEqual([64, 1])
  })

  test('the function may return any iterable, and order is preserved', async () => {
    const rdd = mesh.range(0, 5, 1, 2)
    for (const results of [
      rdd.mapBatches(async rows => rows),
      rdd.mapBatches(rows => Float32Array.from(rows)),
      rdd.mapBatches(rows => rows.map(async n => n)),
      rdd.mapBatches(async function* (rows) {
        yield* rows
      }),
    ])
      expect(await results.collect()).toEqual([0, 1, 2, 3, 4])
    await expect(rdd.mapBatches(rows => rows.join()).count()).rejects.toThrow(/mapBatches gave string/)
  })

  test('take processes only the batches it needs, and an error shows the failing batch', async () => {
    const checked = mesh.range(0, 100, 1, 1).mapBatches(
      rows => {
        if (rows.includes(4)) throw new RangeError('no 4')
        return rows
      },
      { batchSize: 2 },
    )
    expect(await checked.take(4)).toEqual([0, 1, 2, 3])
    await expect(checked.count()).rejects.toThrow(/no 4, at .*batches\.test\.ts.*element \[ 4, 5 \]/)
  })

  test('the array of results may be reused, also before an operator that buffers', async () => {
    const doubled = mesh.range(0, 4, 1, 1).mapBatches(
      (rows, out) => {
        out.splice(0, out.length, ...rows.map(n => 2 * n))
        return out
      },
      { batchSize: 2, setup: (): number[] => [] },
    )
    expect(await doubled.glom().collect()).toEqual([[0, 2, 4, 6]])
  })

  test('bad options are refused at the call', () => {
    const rdd = mesh.range(3)
    expect(() => rdd.mapBatches(rows => rows, { batchSize: 0 })).toThrow(/batchSize must be/)
    expect(() => rdd.mapBatches(rows => rows, { retries: -1 })).toThrow(/retries must be/)
    expect(() => rdd.mapAsync(String, { retries: 0.5 })).toThrow(/retries must be/)
    // @ts-expect-error setup must be a function, not its result
    expect(() => rdd.mapBatches(rows => rows, { setup: {} })).toThrow(/a function as its setup/)
  })
})

describe('setup', () => {
  test('runs once for each context and set of captured values', async () => {
    const { events, record } = recorder()
    const config = { factor: 2 }
    const setup = async (): Promise<number> => (record(config.factor), config.factor)
    const sum = (context: typeof mesh): Promise<number> =>
      context
        .range(0, 4, 1, 4)
        .mapBatches((rows, factor) => rows.map(n => n * factor), { setup })
        .sum()
    await using first = local()
    await using second = local()
    expect(await Promise.all([sum(first), sum(first)])).toEqual([12, 12])
    expect(
      await first
        .range(1)
        .mapBatches((_, factor) => [factor + config.factor], { setup })
        .sum(),
    ).toBe(4)
    expect(events).toEqual([2])
    config.factor = 3
    expect([await sum(first), await sum(second)]).toEqual([18, 18])
    config.factor = 2
    expect(await sum(first)).toBe(12)
    expect(events).toEqual([2, 3, 3])
  })

  test('does not run for empty partitions, and a failure is not cached', async () => {
    const { events, record } = recorder()
    const setup = (): void => {
      if (record('load') < 3) throw new Error('no model')
    }
    expect(
      await mesh
        .range(0, 0, 1, 3)
        .mapBatches(rows => rows, { setup })
        .count(),
    ).toBe(0)
    expect(events).toEqual([])
    await expect(
      mesh
        .range(3)
        .mapBatches(rows => rows, { setup })
        .count(),
    ).rejects.toThrow(/no model/)
    expect(
      await mesh
        .range(3)
        .mapBatches(rows => rows, { setup, retries: 1 })
        .count(),
    ).toBe(3)
    expect(events).toHaveLength(3)
  })

  test('is called again after two tasks were cancelled while it hung', async () => {
    const { events, record } = recorder()
    const setup = (): Promise<number> => (record('load') === 1 ? new Promise(() => {}) : Promise.resolve(7))
    const rdd = mesh
      .range(0, 1, 1, 1)
      .map(() => record('row'))
      .mapBatches((_, model) => [model], { setup })
    for (const rows of [1, 2]) {
      const stop = new AbortController()
      const ended = rdd.collect(stop).catch(String)
      await waitFor('the task to wait', () => events.length === rows + 1)
      stop.abort(new Error('enough'))
      expect(await ended).toMatch(/enough/)
    }
    expect(await rdd.collect()).toEqual([7])
    expect(events).toEqual(['row', 'load', 'row', 'row', 'load'])
  })

  test('later actions share the classes, objects and variables that it captured', async () => {
    const { events, record } = recorder()
    class Model {
      size = 1
    }
    const words = new Map<number, string>()
    let state = 'new'
    const setup = (): Model => {
      record('load')
      words.set(0, 'zero')
      state = 'loaded'
      return new Model()
    }
    expect(
      await mesh
        .range(1)
        .mapBatches(() => [state], { setup })
        .collect(),
    ).toEqual(['loaded'])
    for (let action = 0; action < 2; action++) {
      const seen = mesh
        .range(1)
        .mapBatches((_, model) => [model instanceof Model, state], { setup })
        .map(value => [value, words.get(0)])
      expect(await seen.collect()).toEqual([
        [true, 'zero'],
        ['loaded', 'zero'],
      ])
    }
    expect(events).toHaveLength(1)
  })

  test('its result adds to accumulators and reads broadcasts in later actions', async () => {
    const [loads, tokens, weight] = [mesh.accumulator(0), mesh.accumulator(0), mesh.broadcast(10)]
    const setup = () => (loads.add(1), { use: (count: number) => tokens.add(count * weight.value) })
    const rdd = mesh.range(0, 6, 1, 2).mapBatches((rows, client) => [client.use(rows.length)], { setup })
    for (let action = 1; action <= 3; action++) {
      await rdd.count()
      expect([loads.value, tokens.value]).toEqual([1, 60 * action])
    }
  })

  test('the least recently used result is disposed of on eviction, and the rest when the context closes', async () => {
    const { events, record } = recorder()
    const context = local()
    for (const id of [1, 2, 3, 4, 1, 5]) {
      const setup = () => ({ [Symbol.dispose]: () => record(id) })
      await context
        .range(1)
        .mapBatches(rows => rows, { setup })
        .count()
    }
    expect(events).toEqual([2])
    await context.close()
    await waitFor('all to be disposed of', () => events.length === 5)
  })
})

describe('retries', () => {
  type Call = (n: number) => number
  const OPERATORS: [string, (rdd: RDD<number>, call: Call, retries: number) => Promise<unknown>][] = [
    ['mapAsync', (rdd, call, retries) => rdd.mapAsync(call, { retries }).count()],
    ['flatMapAsync', (rdd, call, retries) => rdd.flatMapAsync(async n => [call(n)], { retries }).count()],
    ['forEachAsync', (rdd, call, retries) => rdd.forEachAsync(call, { retries })],
    [
      'mapBatches',
      (rdd, call, retries) =>
        rdd.mapBatches(rows => rows.map(async n => call(n)), { retries, batchSize: 1 }).count(),
    ],
  ]

  test.each(OPERATORS)(
    '%s retries only the failed call, and reports the number of attempts',
    async (_name, run) => {
      const { events, record } = recorder()
      const call = (n: number): number => {
        if ((record(n) === 1 && n === 1) || n === 7) throw new RangeError('HTTP 503')
        return n
      }
      await run(mesh.range(0, 3, 1, 1), call, 1)
      expect(events.map(Number).toSorted((a, b) => a - b)).toEqual([0, 1, 1, 2])
      await expect(run(mesh.parallelize([7], 1), call, 1)).rejects.toThrow(
        /RangeError: HTTP 503 \(tried 2 times\), at .*batches\.test\.ts.*element .*7/,
      )
      expect(events.filter(n => n === 7)).toHaveLength(2)
    },
  )

  test('a failed attempt that emptied its batch or yielded partial results does not affect the retry', async () => {
    const { record } = recorder()
    const rows = mesh
      .range(0, 3, 1, 1)
      .mapBatches(
        async function* (batch) {
          yield* batch.splice(0)
          if (record('batch') === 1) throw new Error('reset')
        },
        { retries: 1 },
      )
      .flatMapAsync(
        async function* (n) {
          yield { n }
          if (record(n) === 1) throw new Error('reset')
        },
        { retries: 1 },
      )
    expect(await rows.collect()).toEqual([{ n: 0 }, { n: 1 }, { n: 2 }])
  })

  test('a cancelled task ends its backoff and stops retrying', async () => {
    const { events, record } = recorder()
    const stop = new AbortController()
    vi.useFakeTimers()
    onTestFinished(() => void vi.useRealTimers())
    const failing = mesh
      .range(0, 1, 1, 1)
      .mapAsync(() => Promise.reject(new Error(`try ${record('call')}`)), { retries: 1_000 })
    const ended = failing.count(stop).catch(String)
    while (events.length < 3) await vi.advanceTimersByTimeAsync(10)
    stop.abort(new Error('enough'))
    await vi.advanceTimersByTimeAsync(60_000)
    expect(await ended).toMatch(/enough/)
    expect([events.length, vi.getTimerCount()]).toEqual([3, 0])
  })

  test('the backoff doubles up to a limit, with jitter', () => {
    expect([1, 2, 3, 7, 2_000].map(tries => backoffMs(tries, 0))).toEqual([100, 200, 400, 5_000, 5_000])
    expect(backoffMs(2, 0.5)).toBe(300)
  })
})

describe('async generators over partitions', () => {
  test('work with collect, glom, sortBy and zipPartitions', async () => {
    const rdd = mesh.range(0, 4, 1, 2).mapPartitionsWithIndex(async function* (index, rows) {
      for (const n of rows) yield 10 * index + n
    })
    expect(await rdd.collect()).toEqual([0, 1, 12, 13])
    expect(await rdd.glom().collect()).toEqual([
      [0, 1],
      [12, 13],
    ])
    expect(await rdd.sortBy(n => -n).take(1)).toEqual([13])
    const zipped = rdd.zipPartitions([rdd], async function* (left, right) {
      yield left.toArray().length + right.toArray().length
    })
    expect(await zipped.collect()).toEqual([4, 4])
  })

  test('can stream more data than the task memory limit', async () => {
    await using small = createLocal({ memoryLimitBytes: 1 << 20 })
    const texts = small.range(0, 4_000, 1, 1).mapPartitions(async function* (ids) {
      for (const id of ids) yield String(id).padEnd(2_000)
    })
    expect(await texts.mapBatches(rows => [rows.length]).fold(0, (a, b) => a + b)).toBe(4_000)
  })

  test('produce only the elements that are consumed, and are closed before the task ends', async () => {
    const { events, record } = recorder()
    const endless = mesh.range(0, 1, 1, 1).mapPartitions(async function* () {
      try {
        for (let n = 0; ; n++) yield (record(n), n)
      } finally {
        await new Promise(resolve => setTimeout(resolve, 5))
        record('closed')
      }
    })
    expect(await endless.take(2)).toEqual([0, 1])
    expect(events.splice(0)).toEqual([0, 1, 'closed'])
    await endless.mapBatches(rows => rows, { batchSize: 3 }).take(1)
    expect(events.splice(0)).toEqual([0, 1, 2, 'closed'])
    await expect(endless.map(n => JSON.parse(`{${n}`)).count()).rejects.toThrow(/SyntaxError/)
    expect(events).toEqual([0, 'closed'])
  })

  test('an error names the element, and a hanging generator does not block cancelling the job', async () => {
    const { events, record } = recorder()
    const rdd = mesh.range(0, 9, 1, 1).mapPartitions(async function* (rows) {
      for (const n of rows) yield n === 7 ? await Promise.reject(new Error('not this one')) : n
    })
    await expect(rdd.count()).rejects.toThrow(/not this one.*element 7\)/)
    const stop = new AbortController()
    const hanging = mesh.range(1).mapPartitions(async function* () {
      yield await new Promise<number>(() => void record('waiting'))
    })
    const ended = hanging.count(stop).catch(String)
    await waitFor('the generator to start', () => events.length > 0)
    stop.abort(new Error('enough'))
    expect(await ended).toMatch(/enough/)
  })
})
