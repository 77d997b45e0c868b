import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { RDD } from '../../../../src/rdd/dataset/rdd.ts'
import { CallPacer } from '../../../../src/rdd/engine/calls/call-pacer.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { recorder } from '../../../support/rdd/recorder.ts'

const mesh = createLocal({ onWarning() {} })

type Call = (n: number, ...further: unknown[]) => unknown
interface Options {
  retries?: number
  timeoutMs?: number
  ratePerSecond?: number
  concurrency?: number
  onError?: (error: unknown, n: number) => unknown
}

/** Each operator, as one call for each number. `forEachAsync` has no results. */
const OPERATORS: [string, (rdd: RDD<number>, call: Call, options: Options) => Promise<unknown>][] = [
  ['mapAsync', (rdd, call, options) => rdd.mapAsync(call, options).collect()],
  [
    'flatMapAsync',
    (rdd, call, { onError, ...options }) =>
      rdd
        .flatMapAsync(
          async function* (...args) {
            yield await call(...args)
          },
          { ...options, ...(onError && { onError: async (error, n) => [await onError(error, n)] }) },
        )
        .collect(),
  ],
  ['forEachAsync', (rdd, call, options) => rdd.forEachAsync(call, options)],
  [
    'mapBatches',
    (rdd, call, { onError, ...options }) =>
      rdd
        .mapBatches((rows, _, ...further) => rows.map(async n => call(n, ...further)), {
          ...options,
          batchSize: 1,
          ...(onError && { onError: (error, rows) => rows.map(n => onError(error, n)) }),
        })
        .collect(),
  ],
]

/** Runs an action on a simulated clock. */
async function withFakeTime<T>(action: () => Promise<T>): Promise<T> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance', 'Date'], now: 0 })
  onTestFinished(() => void vi.useRealTimers())
  const state = { isOver: false }
  const result = action().finally(() => (state.isOver = true))
  result.catch(() => {})
  while (!state.isOver) {
    await new Promise(resolve => setImmediate(resolve))
    await vi.advanceTimersToNextTimerAsync()
  }
  return await result
}

function wait(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms))
}

function numbers(count: number): RDD<number> {
  return mesh.range(0, count, 1, 1)
}

describe.each(OPERATORS)('%s', (name, run) => {
  const resultOf = (rows: unknown[]) => (name === 'forEachAsync' ? undefined : rows)

  test('onError replaces a call after its last try, and gets the original error', async () => {
    const { events, record } = recorder()
    const call = (n: number) => {
      record(n)
      if (n === 1) throw Object.assign(new Error('refused'), { status: 400 })
      return n
    }
    const onError = async (error: unknown, n: number) => `${n}: ${String(error)} ${Object(error).status}`
    const rows = await withFakeTime(() => run(numbers(3), call, { retries: 2, onError }))
    expect(rows).toEqual(resultOf([0, '1: Error: refused 400', 2]))
    expect(events.map(Number).toSorted((a, b) => a - b)).toEqual([0, 1, 1, 1, 2])
  })

  test('an error of onError fails the job, and names the element', async () => {
    const call = (n: number) => (n === 2 ? Promise.reject(new Error('refused')) : n)
    const failing = run(numbers(3), call, { onError: () => Promise.reject(new Error('give up')) })
    await expect(failing).rejects.toThrow(/give up.*element (2|\[ 2 \])\)/)
  })

  test('a call that exceeds timeoutMs is aborted and retried, also if it ignores its signal', async () => {
    const { events, record } = recorder()
    const call: Call = (n, context) => {
      const { signal }: { signal: AbortSignal } = Object(context)
      if (record(n) > 1) return n
      signal.addEventListener('abort', () => record(signal.reason.name))
      return new Promise(() => {})
    }
    const rows = await withFakeTime(() => run(numbers(1), call, { timeoutMs: 5_000, retries: 1 }))
    expect([rows, events]).toEqual([resultOf([0]), [0, 'TimeoutError', 0]])
    const hanging = withFakeTime(() => run(numbers(1), () => new Promise(() => {}), { timeoutMs: 20 }))
    await expect(hanging).rejects.toThrow(/TimeoutError: .* timeoutMs of 20 .*element (0|\[ 0 \])\)/)
  })

  test('only timeoutMs adds an argument', async () => {
    const { events, record } = recorder()
    const call: Call = (...args) => record(args.length)
    await run(numbers(1), call, { retries: 1, ratePerSecond: 1e6, concurrency: 2, onError: () => 0 })
    await run(numbers(1), call, { timeoutMs: 60_000 })
    expect(events).toEqual([1, 2])
  })

  test('no call begins during a Retry-After', async () => {
    const { events, record } = recorder()
    const call = async (n: number) => {
      if (record(performance.now()) === 1 && performance.now() === 0)
        throw Object.assign(new Error('HTTP 429'), { headers: new Headers({ 'Retry-After': '20' }) })
      await wait(10)
      return n
    }
    const rows = await withFakeTime(() => run(numbers(6), call, { retries: 1, concurrency: 2 }))
    expect(rows).toEqual(resultOf([0, 1, 2, 3, 4, 5]))
    expect(events.filter(ms => Number(ms) > 0 && Number(ms) < 20_000)).toEqual([])
    expect(events).toHaveLength(7)
  })

  test('ratePerSecond spaces all tries evenly', async () => {
    const { events, record } = recorder()
    const call = (n: number) => {
      record(performance.now())
      if (record(`row ${n}`) === 1 && n === 0) throw new Error('HTTP 503')
      return n
    }
    await withFakeTime(() => run(numbers(5), call, { ratePerSecond: 2, retries: 1, concurrency: 4 }))
    expect(events.filter(event => typeof event === 'number')).toEqual([0, 500, 1_000, 1_500, 2_000, 2_500])
  })

  test('a slow call does not hold up later ones, and the concurrency holds', async () => {
    const { events, record } = recorder()
    const call = async (n: number) => {
      record(performance.now())
      await wait(n === 0 ? 60_000 : 100)
      return n
    }
    const rows = await withFakeTime(() => run(numbers(10), call, { concurrency: 4 }))
    expect(rows).toEqual(resultOf([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]))
    expect(events).toEqual([0, 0, 0, 0, 100, 100, 100, 200, 200, 200])
  })

  test('after its last retry, an error keeps its fields', async () => {
    const call = () => Promise.reject(Object.assign(new Error('refused', { cause: 'why' }), { status: 400 }))
    await expect(withFakeTime(() => run(numbers(1), call, { retries: 1 }))).rejects.toMatchObject({
      cause: { message: 'refused (tried 2 times)', status: 400, cause: 'why' },
    })
  })

  test('bad options are refused at the call', async () => {
    for (const options of [{ timeoutMs: 0 }, { ratePerSecond: Number.NaN }, { concurrency: 1.5 }])
      await expect(async () => run(numbers(1), String, options)).rejects.toThrow(Object.keys(options)[0])
  })
})

describe('reading ahead of a slow call', () => {
  /** How many calls begin while the first one is unanswered. */
  async function callsBesideFirst(
    result: (n: number) => unknown,
    action: (rows: RDD<unknown>) => Promise<unknown>,
  ): Promise<number> {
    const { events, record } = recorder()
    const call = async (n: number) => {
      if (performance.now() === 0) record(n)
      if (n === 0) await wait(1_000)
      return result(n)
    }
    await withFakeTime(() => action(numbers(100).mapAsync(call, { concurrency: 4 }))).catch(() => {})
    return events.length
  }

  test('is bounded in bytes', async () => {
    const count = await callsBesideFirst(
      () => new Uint8Array(2 ** 20),
      rows => rows.count(),
    )
    expect(count).toBeGreaterThanOrEqual(16)
    expect(count).toBeLessThanOrEqual(20)
  })

  test('stops at the concurrency if the action needs only the first rows', async () => {
    expect(await callsBesideFirst(Number, rows => rows.first())).toBe(4)
    expect(await callsBesideFirst(Number, rows => rows.any(n => n === 0))).toBe(4)
  })

  test('stops after a failure', async () => {
    const failing = (n: number) => (n === 9 ? Promise.reject(new Error('refused')) : n)
    expect(await callsBesideFirst(failing, rows => rows.count())).toBeLessThan(20)
  })

  test('leaves no more generators open than the concurrency', async () => {
    const { events, record } = recorder()
    const rows = numbers(20).flatMapAsync(
      async function* (n) {
        if (performance.now() === 0) record(n)
        if (n === 0) await wait(1_000)
        yield { n }
      },
      { concurrency: 4 },
    )
    expect(await withFakeTime(() => rows.count())).toBe(20)
    expect(events).toHaveLength(4)
  })
})

test.each([{}, { retries: 1 }, { timeoutMs: 60_000, ratePerSecond: 1e6, onError: () => [] }])(
  'at concurrency 1, a model may reuse its output buffer, with %o',
  async options => {
    const firsts = numbers(12)
      .mapBatches(
        async (rows, buffer) => {
          buffer.set(rows)
          await Promise.resolve()
          return rows.map((_, i) => buffer.subarray(i, i + 1))
        },
        { batchSize: 3, setup: () => new Float32Array(3), ...options },
      )
      .map(vector => vector[0])
    expect(await firsts.collect()).toEqual(Array.from({ length: 12 }, (_, n) => n))
  },
)

test('a generator whose reused object is held gives each of its values', async () => {
  const warnings: string[] = []
  await using local = createLocal({ onWarning: warning => void warnings.push(warning) })
  const reusing = function* (n: number) {
    const row = { n }
    yield row
    row.n += 1
    yield row
  }
  const rows = await local.range(1).flatMapAsync(reusing, { timeoutMs: 60_000 }).collect()
  expect([rows, warnings]).toEqual([[{ n: 0 }, { n: 1 }], []])
})

test('a message from onError does not become a row for each character', async () => {
  const failing = numbers(1).flatMapAsync(() => Promise.reject(new Error('refused')), { onError: String })
  await expect(failing.count()).rejects.toThrow('onError of flatMapAsync gave string')
})

test('a later operator that blocks the thread does not make calls time out', async () => {
  // Later calls need turns of the event loop, as a response does.
  const call = async (n: number) => {
    if (n > 0) for (let turn = 0; turn < 2; turn++) await new Promise(resolve => setImmediate(resolve))
    return n
  }
  const rows = numbers(4)
    .mapAsync(call, { timeoutMs: 100, onError: () => -1 })
    .map(n => (n === 0 && Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200), n))
  expect(await rows.collect()).toEqual([0, 1, 2, 3])
})

test('onError is not called for a failed setup', async () => {
  const rows = numbers(1).mapBatches(rows => rows, {
    setup: () => Promise.reject(new Error('no model')),
    onError: () => [],
  })
  await expect(rows.count()).rejects.toThrow('no model')
})

describe('Retry-After', () => {
  test('of the last call holds up the end of its task, but not the failure of the job', async () => {
    const call = () => Promise.reject(Object.assign(new Error('busy'), { retryAfterMs: 20_000 }))
    const endsMs = await withFakeTime(async () => {
      await expect(numbers(1).mapAsync(call).count()).rejects.toThrow('busy')
      const failedMs = performance.now()
      await numbers(1).forEachAsync(call, { onError() {} })
      return [failedMs, performance.now()]
    })
    expect(endsMs.map(ms => ms >= 20_000)).toEqual([false, true])
  })

  test('beyond the limit stops the job, and the error says so', async () => {
    const call = () => Promise.reject(Object.assign(new Error('quota'), { retryAfterMs: 3_600_000 }))
    await expect(withFakeTime(() => numbers(1).mapAsync(call, { retries: 1 }).count())).rejects.toThrow(
      'quota (the job has stopped: Retry-After asks for 1 h 00 min, and the limit is 5 min 00 s.',
    )
    expect(performance.now()).toBeLessThan(1_000)
  })
})

test('many short tasks in many slots keep one rate together', async () => {
  const [slots, ratePerSecond] = [50, 10]
  const { signal } = new AbortController()
  const starts: number[] = []
  const work = async (slot: number) => {
    for (let task = 0; task < 3; task++) {
      await new CallPacer(ratePerSecond, { tasksAtOnce: slots, slot }, signal).turn()
      starts.push(Date.now())
      await wait(30)
    }
  }
  await withFakeTime(() => Promise.all(Array.from({ length: slots }, (_, slot) => work(slot))))
  expect(starts).toEqual(Array.from({ length: 150 }, (_, call) => 100 * call))
})
