import { setImmediate } from 'node:timers/promises'
import { afterEach, describe, expect, test } from 'vitest'
import { ShoalError, silentLogger } from '../../../../../src/base/index.ts'
import type { Place } from '../../../../../src/node/executor/pool/task-host.ts'
import { WorkerPool } from '../../../../../src/node/executor/pool/worker-pool.ts'
import type { WorkerServices } from '../../../../../src/node/executor/pool/worker-services.ts'
import type { CachedPartition } from '../../../../../src/node/executor/worker/storage/partition-cache.ts'
import { decodeRows } from '../../../../../src/rows/index.ts'
import { MEMORY_LEVEL } from '../../../../../src/rdd/plan/storage-level.ts'
import { cachedBlockId } from '../../../../../src/rdd/plan/task.ts'
import { planOf, threadsOf } from '../../../../support/node/task-threads.ts'
import { tempFolder } from '../../../../support/temp-folder.ts'
import { type CacheContent, type PrintedLine, type TaskInput } from '../../../../../src/rdd/index.ts'
import { encodeRows } from '../../../../../src/rows/index.ts'

const pools: WorkerPool[] = []

/** Threads that have ended. */
let ended = 0

function poolOf(
  overrides: Partial<WorkerServices> = {},
  workers = 1,
  oldSpaceMb = 64,
  cached: () => CachedPartition[] = () => [],
): WorkerPool {
  const services = { onWorkerEnd: () => void (ended += 1), ...overrides }
  const hosts = threadsOf({ workers, oldSpaceMb, services })
  const pool = new WorkerPool({ workers, hosts, cached, log: silentLogger })
  pools.push(pool)
  return pool
}

afterEach(async () => {
  await Promise.all(pools.splice(0).map(pool => pool.close()))
})

function inputOf(partition: number, overrides: Partial<TaskInput> = {}): TaskInput {
  const id = { stage: 0, partition, attempt: 0, term: 1 }
  return { id, root: 1, sink: { kind: 'result' }, shuffles: [], holders: {}, ...overrides }
}

const THREE = { type: 'result', rows: 3 }

function threeNumbers(): Promise<Uint8Array> {
  return planOf(context =>
    context
      .range(0, 3, 1, 1)
      .map(n => n)
      .collect(),
  )
}

const GRACE_MS = 150

describe('tasks in threads', () => {
  test('run one after the other in one thread, each with its own result', async () => {
    const plan = await planOf(context =>
      context
        .range(0, 12, 1, 3)
        .map(n => n * n)
        .collect(),
    )
    const pool = poolOf()
    const outcomes = await Promise.all(
      [0, 1, 2].map(partition => pool.run({ jobId: 's/1', input: inputOf(partition) }, plan)),
    )
    const rows = outcomes.map(outcome => (outcome.type === 'result' ? decodeRows(outcome.bytes) : outcome))
    expect(rows).toEqual([
      [0, 1, 4, 9],
      [16, 25, 36, 49],
      [64, 81, 100, 121],
    ])
  })

  test('move from a blocked thread to an idle one', async () => {
    await using folder = await tempFolder('batches')
    const { path } = folder
    const plan = await planOf(context =>
      context
        .range(0, 12, 1, 12)
        .map(n => {
          const { readdirSync, writeFileSync } = process.getBuiltinModule('node:fs')
          const untilMs = Date.now() + 20_000
          // The first waits for all others, also for those that were given to its thread with it.
          const others = n === 0 ? 11 : 0
          while (readdirSync(path).length < others) if (Date.now() > untilMs) throw new Error('they wait')
          writeFileSync(`${path}/${n}`, '')
          return n
        })
        .collect(),
    )
    const pool = poolOf({}, 2)
    const outcomes = await Promise.all(
      Array.from({ length: 12 }, (_, partition) =>
        pool.run({ jobId: 's/1', input: inputOf(partition) }, plan),
      ),
    )
    expect(outcomes.map(({ type }) => type)).toEqual(new Array(12).fill('result'))
  })

  test('do not start while the pool is paused', async () => {
    const plan = await planOf(context => context.range(0, 3, 1, 3).collect())
    const pool = poolOf()
    const settled: number[] = []
    const run = (partition: number): Promise<unknown> =>
      pool
        .run({ jobId: 's/1', input: inputOf(partition, { root: 0 }) }, plan)
        .then(() => settled.push(partition))
    const first = run(0)
    await first
    const others = [run(1), run(2)]
    pool.hold(true)
    await new Promise(resolve => {
      setTimeout(resolve, 50)
    })
    expect(settled).toEqual([0])
    pool.hold(false)
    await Promise.all(others)
    expect(settled).toEqual([0, 1, 2])
  })

  test('can be recalled before their thread is ready, and later tasks of the job still run', async () => {
    const plan = await threeNumbers()
    const pool = poolOf()
    const first = pool.run({ jobId: 's/1', input: inputOf(0) }, plan)
    await setImmediate()
    pool.recall(() => true)
    expect(await first).toEqual({ type: 'returned' })
    expect(await pool.run({ jobId: 's/1', input: inputOf(0) }, plan)).toMatchObject(THREE)
  })

  test('go to the thread that has read their cached partition before', async () => {
    const plan = await planOf(context =>
      context
        .range(0, 2, 1, 2)
        .map(() => process.getBuiltinModule('node:worker_threads').threadId)
        .collect(),
    )
    const pool = poolOf({}, 2)
    const keys = [0, 1].map(partition => ({ fingerprint: 'f', partition }))
    for (const key of keys) {
      const kept = { session: 's', level: MEMORY_LEVEL, sizeBytes: 0, chunks: [], file: undefined }
      pool.shareCached({ ...key, ...kept })
    }
    const threadOf = async (partition: number): Promise<unknown> => {
      const input = inputOf(partition, { holders: { [cachedBlockId(keys[partition]!)]: ['p'] } })
      const outcome = await pool.run({ jobId: 's/1', input }, plan)
      return outcome.type === 'result' ? decodeRows(outcome.bytes)[0] : outcome
    }
    // Until both threads are there, one may do it all.
    let readers: unknown[]
    do readers = await Promise.all([0, 1].map(threadOf))
    while (readers[0] === readers[1])
    for (const partition of [1, 0, 0, 1, 1]) expect(await threadOf(partition)).toBe(readers[partition])
  })

  test('fail with the error that user code throws, and the thread stays usable', async () => {
    const plan = await planOf(context =>
      context
        .range(0, 2, 1, 2)
        .map(n => {
          if (n === 0) throw new TypeError('no zeros please')
          return n
        })
        .collect(),
    )
    const pool = poolOf()
    expect(await pool.run({ jobId: 's/1', input: inputOf(0) }, plan)).toMatchObject({
      type: 'failed',
      error: { code: 'TASK_FAILED', details: { message: 'TypeError: no zeros please', partition: 0 } },
    })
    expect(await pool.run({ jobId: 's/1', input: inputOf(1) }, plan)).toMatchObject({ type: 'result' })
  })

  test('fetch shuffle buckets through the peer, and report the map and peer of a fetch failure', async () => {
    const plan = await planOf(context =>
      context
        .range(0, 4, 1, 2)
        .map(n => [n % 2, n] as const)
        .reduceByKey((a, b) => a + b, 1)
        .collect(),
    )
    const asked: string[] = []
    const pool = poolOf({
      async *fetchBuckets(locations, reduce) {
        asked.push(`${locations.shuffle} ${reduce} ${locations.peers.join()}`)
        yield {
          bytes: encodeRows([
            [0, 0],
            [1, 1],
          ]),
        }
        throw new ShoalError('FETCH_FAILED', { shuffle: locations.shuffle, map: 1, peer: 'b' }, 'gone')
      },
    })
    const shuffles = [{ shuffle: 's/f', node: 2, peers: ['a', 'b'], version: 0 }]
    const outcome = await pool.run(
      { jobId: 's/1', input: inputOf(0, { root: 2, shuffles }), locations: shuffles },
      plan,
    )
    expect(asked).toEqual(['s/f 0 a,b'])
    expect(outcome).toMatchObject({ type: 'failed', fetch: { node: 2, map: 1, peer: 'b' } })
  })

  test('a cached partition is offered to the peer, and read from there by the next thread', async () => {
    const plan = await planOf(context =>
      context
        .range(0, 4, 1, 1)
        .map(n => n * 2)
        .cache()
        .collect(),
    )
    const kept: CacheContent[] = []
    const used: number[] = []
    const overrides: Partial<WorkerServices> = {
      cachePartition: (_task, content) => void kept.push(content),
      usedPartition: ({ partition }) => void used.push(partition),
    }
    const first = await poolOf(overrides).run({ jobId: 's/1', input: inputOf(0) }, plan)
    expect(kept).toHaveLength(1)
    const other = poolOf(overrides, 1, 64, () =>
      kept.flatMap(content => ('chunks' in content ? [{ ...content, session: 's', file: undefined }] : [])),
    )
    const second = await other.run({ jobId: 's/2', input: inputOf(0) }, plan)
    if (first.type !== 'result' || second.type !== 'result') return expect.unreachable('both have results')
    for (const { bytes } of [first, second]) expect(decodeRows(bytes)).toEqual([0, 2, 4, 6])
    expect([used, kept.length, second.metrics.cacheHits]).toEqual([[0], 1, 1])
  })

  test('forward the console output of user code to the peer', async () => {
    const plan = await planOf(context =>
      context
        .range(0, 1, 1, 1)
        .map(n => {
          console.log('partition of', n)
          return n
        })
        .collect(),
    )
    const printed = Promise.withResolvers<PrintedLine[]>()
    await poolOf({ onPrinted: (_task, lines) => printed.resolve(lines) }).run(
      { jobId: 's/1', input: inputOf(0) },
      plan,
    )
    expect(await printed.promise).toEqual([{ level: 'log', text: 'partition of 0' }])
  })
})

describe('console output of tasks', () => {
  function counted(lines: readonly PrintedLine[]): number {
    return lines.reduce((sum, line) => sum + ('suppressed' in line ? line.suppressed : 1), 0)
  }

  test('is rate limited, with an exact count of suppressed lines, even for multi-line and partial writes', async () => {
    const plan = await planOf(context =>
      context
        .range(0, 2_000, 1, 1)
        .map(n => {
          console.warn('two\nlines', n)
          console.debug({ a: n })
          process.stderr.write(`part of ${n}, `)
          if (n % 2 === 1) process.stdout.write('a line\n')
          return n
        })
        .collect(),
    )
    const lines: PrintedLine[] = []
    const pool = poolOf({ onPrinted: (_task, printed) => lines.push(...printed) })
    const ended = await pool.run({ jobId: 's/1', input: inputOf(0) }, plan)
    expect(counted(lines)).toBe(2 * 2_000 + 2_000 + 1_000 + 1)
    expect(lines.slice(0, 4)).toEqual([
      { level: 'warn', text: 'two' },
      { level: 'warn', text: 'lines 0' },
      { level: 'debug', text: '{ a: 0 }' },
      // As on a terminal: the previous write had no newline.
      { level: 'warn', text: 'part of 0, two' },
    ])
    const shown = lines.filter(line => 'text' in line).length
    expect(shown).toBeLessThan(2_000)
    expect(ended).toMatchObject({
      type: 'result',
      metrics: { outputLines: shown, outputSuppressed: 7_001 - shown },
    })
  })

  test('is counted exactly, even if the thread dies while printing', async () => {
    const lines: PrintedLine[] = []
    const plan = await planOf(context =>
      context
        .range(0, 1, 1, 1)
        .map(n => {
          for (let i = 0; i < 10_000; i++) console.log('line', i)
          // What `process.exit` would have called.
          if (n === 0) process.reallyExit(3)
          return n
        })
        .collect(),
    )
    const pool = poolOf({ onPrinted: (_task, printed) => lines.push(...printed) })
    const ended = pool.run({ jobId: 's/1', input: inputOf(0) }, plan)
    expect(await ended).toMatchObject({ type: 'worker-died' })
    expect(counted(lines)).toBe(10_000)
  })
})

describe('uncaught errors', () => {
  /** A task that causes an uncaught error after `afterMs`. */
  const leaving = (how: 'rejection' | 'exception', afterMs: number, takesMs: number) =>
    planOf(context =>
      context
        .range(0, 1, 1, 1)
        .mapAsync(async n => {
          const failed = new Error(`nobody waits for this ${how}`)
          if (how === 'exception') {
            setTimeout(() => {
              throw failed
            }, afterMs)
          } else void new Promise((_, reject) => setTimeout(() => reject(failed), afterMs))
          await new Promise(resolve => setTimeout(resolve, takesMs))
          return n
        })
        .collect(),
    )
  const input = inputOf(0, { root: 1 })

  test.each(['rejection', 'exception'] as const)(
    'an unhandled %s fails the task that caused it',
    async how => {
      const pool = poolOf()
      // Without the error, the task would outlast the test timeout.
      const failed = await pool.run({ jobId: 's/1', input }, await leaving(how, 1, 1e6))
      expect(failed).toMatchObject({
        type: 'failed',
        error: { code: 'TASK_FAILED', details: { message: `Error: nobody waits for this ${how}` } },
      })
      expect(await pool.run({ jobId: 's/2', input: inputOf(0) }, await threeNumbers())).toMatchObject(THREE)
    },
  )

  test.each(['rejection', 'exception'] as const)(
    'an unhandled %s after its task has ended is reported, and fails no other task',
    async how => {
      const told = Promise.withResolvers<{ jobId: string | undefined; text: string }>()
      const pool = poolOf({ onUncaught: (attempt, text) => told.resolve({ jobId: attempt?.jobId, text }) })
      expect(await pool.run({ jobId: 's/1', input }, await leaving(how, 150, 0))).toMatchObject({ rows: 1 })
      const unhurried = await planOf(context =>
        context
          .range(0, 3, 1, 1)
          .mapAsync(async n => {
            await new Promise(resolve => setTimeout(resolve, 300))
            return n
          })
          .collect(),
      )
      expect(await pool.run({ jobId: 's/2', input }, unhurried)).toMatchObject(THREE)
      const { jobId, text } = await told.promise
      expect([jobId, text]).toEqual(['s/1', expect.stringContaining(`nobody waits for this ${how}`)])
      expect(await pool.run({ jobId: 's/3', input }, await threeNumbers())).toMatchObject(THREE)
    },
  )

  test('process.exit fails the task with an error that names the call', async () => {
    const plan = await planOf(context =>
      context
        .range(0, 1, 1, 1)
        .map(n => (n === 0 ? process.exit(7) : n))
        .collect(),
    )
    expect(await poolOf().run({ jobId: 's/1', input }, plan)).toMatchObject({
      type: 'failed',
      error: { code: 'TASK_FAILED', message: expect.stringContaining('process.exit(7)') },
    })
  })
})

describe('stopping tasks', () => {
  /** Prints at its first row, then runs forever: over rows, or in a loop that never yields. */
  const slow = (endless: boolean) =>
    planOf(context =>
      context
        .range(0, 1e12, 1, 1)
        .map(n => {
          if (n === 0) console.log('begun')
          if (endless) for (;;);
          return n
        })
        .filter(n => n < 0)
        .count(),
    )

  async function begun(
    plan: Uint8Array,
  ): Promise<{ pool: WorkerPool; ended: ReturnType<WorkerPool['run']> }> {
    const reached = Promise.withResolvers<void>()
    const pool = poolOf({ onPrinted: () => reached.resolve() })
    const ended = pool.run({ jobId: 's/1', input: inputOf(0, { root: 2 }) }, plan)
    await reached.promise
    return { pool, ended }
  }

  test('a cancelled loop over rows stops cooperatively, and its thread is reused', async () => {
    const { pool, ended } = await begun(await slow(false))
    // The grace period is long, and a forced termination would give a different outcome.
    pool.cancel(() => true, 60_000)
    expect(await ended).toMatchObject({ type: 'failed', error: { code: 'CANCELLED' } })
    expect(await pool.run({ jobId: 's/2', input: inputOf(0) }, await threeNumbers())).toMatchObject(THREE)
  })

  test('a cancelled loop that never yields has its thread replaced after the grace period', async () => {
    const { pool, ended } = await begun(await slow(true))
    pool.cancel(() => true, GRACE_MS)
    expect(await ended).toMatchObject({ type: 'worker-died' })
    expect(await pool.run({ jobId: 's/2', input: inputOf(0) }, await threeNumbers())).toMatchObject(THREE)
  })

  test.each([
    ['iterates over rows', false],
    ['never yields', true],
  ])(
    'a task that %s fails with TASK_TIMEOUT at its timeout; queue time does not count',
    async (_, endless) => {
      const pool = poolOf({})
      const limited = { jobId: 's/1', input: inputOf(0, { root: 2 }), timeoutMs: 300 }
      const late = pool.run(limited, await slow(endless))
      const unhurried = pool.run(
        { jobId: 's/2', input: inputOf(0), timeoutMs: 120_000 },
        await threeNumbers(),
      )
      const waiting = pool.run({ jobId: 's/3', input: inputOf(0), timeoutMs: 60_000 }, await threeNumbers())
      expect(await late).toMatchObject({
        type: 'failed',
        error: { code: 'TASK_TIMEOUT', details: { stage: 0, partition: 0, timeoutMs: 300 } },
      })
      expect(await unhurried).toMatchObject(THREE)
      expect(await waiting).toMatchObject(THREE)
    },
  )

  test('a starting thread is not terminated when its first task is cancelled', async () => {
    const plan = await threeNumbers()
    ended = 0
    const pool = poolOf()
    const first = pool.run({ jobId: 's/1', input: inputOf(0) }, plan)
    pool.cancel(() => true, GRACE_MS)
    await first
    expect(await pool.run({ jobId: 's/2', input: inputOf(0) }, plan)).toMatchObject(THREE)
    expect(ended).toBe(0)
  })

  test('a queued task that is cancelled never starts', async () => {
    const { pool, ended } = await begun(await slow(false))
    const waiting = pool.run({ jobId: 's/2', input: inputOf(0) }, await slow(false))
    pool.cancel(task => task.jobId === 's/2', GRACE_MS)
    expect(await waiting).toMatchObject({ type: 'failed', error: { code: 'CANCELLED' } })
    pool.cancel(() => true, 60_000)
    await ended
  })

  test.each(['little by little', 'in leaps'])(
    'a task that exhausts the heap %s kills only its worker, and fails with TASK_OOM',
    async how => {
      const leaps = how === 'in leaps'
      const greedy = await planOf(context =>
        context
          .range(0, 1, 1, 1)
          .map(n => {
            // A full Map doubles its capacity in one allocation.
            if (leaps) for (const map = new Map(); ;) map.set(`${map.size}`, [n])
            for (const hoard: number[][] = []; ;) hoard.push(Array.from({ length: 10_000 }, (_, i) => i + n))
          })
          .collect(),
      )
      const pool = poolOf({}, 1, 64)
      expect(await pool.run({ jobId: 's/1', input: inputOf(0) }, greedy)).toMatchObject({
        type: 'worker-died',
        error: { code: 'TASK_OOM', details: { limitBytes: 64 * 1024 * 1024 } },
      })
      expect(await pool.run({ jobId: 's/2', input: inputOf(0) }, await threeNumbers())).toMatchObject(THREE)
    },
  )

  test('a task placed alone gets the memory of all workers, and overlaps with no other task', async () => {
    // About 130 MB of live objects.
    const large = await planOf(context =>
      context
        .range(0, 1, 1, 1)
        .map(n => Array.from({ length: 170 }, (_, i) => new Array<number>(100_000).fill(i + n + 0.5)).length)
        .collect(),
    )
    const begun = Promise.withResolvers<void>()
    const pool = poolOf({ onPrinted: () => begun.resolve() }, 3, 64)
    const task = { jobId: 's/1', input: inputOf(0) }
    expect(await pool.run(task, large)).toMatchObject({ type: 'worker-died', error: { code: 'TASK_OOM' } })
    const order: string[] = []
    const small = await threeNumbers()
    const noted = async (name: string, ...[of, plan, place]: [string, Uint8Array, Place]): Promise<void> => {
      const outcome = await pool.run({ jobId: of, input: inputOf(0) }, plan, [], place)
      order.push(`${name} ${outcome.type}`)
    }
    const talking = await planOf(context =>
      context
        .range(0, 300, 1, 1)
        .map(n => {
          if (n === 0) console.log('begun')
          return n
        })
        .collect(),
    )
    const before = noted('before', 's/2', talking, 'any')
    await begun.promise
    await Promise.all([before, noted('alone', 's/1', large, 'alone'), noted('after', 's/3', small, 'any')])
    expect(order).toEqual(['before result', 'alone result', 'after result'])
  })

  test('closing the pool settles running and queued tasks, and rejects new ones', async () => {
    const { pool, ended } = await begun(await slow(true))
    const plan = await slow(false)
    const waiting = pool.run({ jobId: 's/2', input: inputOf(0) }, plan)
    await pool.close()
    expect([(await ended).type, (await waiting).type]).toEqual(['worker-died', 'failed'])
    expect(await pool.run({ jobId: 's/3', input: inputOf(0) }, plan)).toMatchObject({
      error: { code: 'CANCELLED' },
    })
  })
})
