import { existsSync, mkdtempSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { z } from 'zod'
import {
  bodyOf,
  collect,
  pack,
  silentLogger,
  sleep,
  unpack,
  type PeerId,
} from '../../../../src/base/index.ts'
import { EXECUTOR } from '../../../../src/node/config.ts'
import { Executor } from '../../../../src/node/executor/executor.ts'
import {
  encodePlan,
  fetchBuckets,
  fetchPlan,
  forgetSession,
  cancelTasks,
  inventory,
  inventoryBody,
  packLocations,
  planStages,
  recallTasks,
  runTasks,
  tasksEnded,
  type EndedOutcome,
  type Inventory,
  type Plan,
  type RDD,
  type TaskId,
} from '../../../../src/rdd/index.ts'
import { MemoryNetwork, type MemoryTransport } from '../../../support/net/memory-transport.ts'
import { waitFor } from '../../../support/wait-for.ts'
import { SqlContext } from '../../../../src/sql/index.ts'

let directory: string
let executor: Executor
let leader: MemoryTransport
let ended: EndedOutcome[]
const TERM = 4

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'shoal-executor-'))
  await startExecutor({ workers: 1, oldSpaceMb: 128 })
})

async function startExecutor(pool: { workers: number; oldSpaceMb: number }): Promise<void> {
  const network = new MemoryNetwork()
  leader = network.join('leader')
  ended = []
  leader.handle(tasksEnded, ({ head }) => {
    ended.push(...head.tasks.map(({ outcome }) => outcome))
    return {}
  })
  executor = new Executor(
    {
      transport: network.join('executor'),
      leader: () => leader.self,
      isFar: () => false,
      readBlock: () => {
        throw new Error('no blocks here')
      },
      readSmallBlocks: () => Promise.resolve([null]),
      // No bundle ever arrives.
      readFile: () => ({ [Symbol.asyncIterator]: () => ({ next: () => new Promise<never>(() => {}) }) }),
      putPart: () => Promise.reject(new Error('no files here')),
      draftBlockBytes: () => undefined,
      nameOf: peer => peer,
      replicaTargets: () => [],
      deliver: () => Promise.reject(new Error('the requester is away')),
      withAnswer: () => false,
      peers: () => [],
      log: silentLogger,
    },
    {
      name: 'executor',
      tasks: 'threads',
      dataDirectory: directory,
      outputDirectory: join(directory, 'output'),
      outputBytes: 1_000_000,
      cacheBytes: 1_000_000,
      cacheDiskBytes: 1_000_000,
      broadcastBytes: 1_000_000,
      totalBytes: 500_000_000,
      taskBytes: 10_000_000,
      tasksBytes: 100_000_000,
      diskReserveBytes: 0,
      ...pool,
      aloneOldSpaceMb: pool.workers * pool.oldSpaceMb,
    },
  )
  await executor.start()
}

afterEach(async () => {
  await executor.close()
  await rm(directory, { recursive: true, force: true })
})

/** The plan of collecting these rows. */
async function planOf(make: (mesh: SqlContext) => RDD<unknown>): Promise<Plan> {
  const caught = Promise.withResolvers<Plan>()
  const mesh = new SqlContext({
    runner: {
      run(plan) {
        caught.resolve(plan)
        throw new Error('not run here')
      },
      forget: () => {},
    },
    files: {
      resolveText: () => Promise.reject(new Error('no files here')),
      resolveFiles: () => Promise.reject(new Error('no files here')),
      keep: () => Promise.reject(new Error('no files here')),
      async *readStored() {},
      checkOutput: () => Promise.resolve(),
      stageOutput: () => Promise.reject(new Error('no files here')),
    },
  })
  await make(mesh)
    .collect()
    .catch(() => {})
  return await caught.promise
}

const EXECUTOR_ID = 'executor' as PeerId

function idOf(partition: number): TaskId {
  return { stage: 0, partition, attempt: 0, term: TERM }
}

async function launch(jobId: string, plan: Plan, partitions = [0]): Promise<void> {
  await leader.call(EXECUTOR_ID, runTasks, { ...request(jobId, plan, partitions), plan: encodePlan(plan) })
}

function request(jobId: string, plan: Plan, partitions: number[]): z.infer<typeof runTasks.request> {
  const stage = planStages(plan).at(-1)!
  return {
    term: TERM,
    jobId,
    session: jobId.slice(0, jobId.indexOf('/')),
    planHash: 'h',
    requester: { client: 'client', relay: 'relay', epoch: 0 },
    stage: { ...stage, partitions: [] },
    shuffles: [],
    tasks: partitions.map(partition => ({ id: idOf(partition), holders: {} })),
  }
}

async function listed(): Promise<Inventory> {
  const { body } = await leader.call(EXECUTOR_ID, inventory, { term: TERM })
  return inventoryBody.parse(unpack(await collect(body, 1_000_000)))
}

test('tasks of a plan that does not fit the schema fail before a worker runs them', async () => {
  const plan = await planOf(mesh => mesh.range(0, 2, 1, 2))
  const head = { ...request('s/1', plan, [0, 1]), plan: pack({ ...plan, version: 99 }) }
  await leader.call(EXECUTOR_ID, runTasks, head)
  await waitFor('both reports', () => ended.length === 2)
  const refusal = { type: 'failed', error: { code: 'BAD_MESSAGE' } }
  expect(ended).toMatchObject([refusal, refusal])
})

test('recalled tasks are returned, except the one that has started', async () => {
  const begun = join(directory, 'begun')
  const plan = await planOf(mesh =>
    mesh.range(0, 3, 1, 3).map(x => {
      process.getBuiltinModule('node:fs').writeFileSync(begun, '')
      for (const untilMs = Date.now() + 200; Date.now() < untilMs;);
      return x
    }),
  )
  await launch('s/1', plan, [0, 1, 2])
  await waitFor('the first task', () => existsSync(begun))
  const recall = { term: TERM, jobId: 's/1', ids: [0, 1, 2].map(idOf) }
  await leader.call(EXECUTOR_ID, recallTasks, recall)
  await waitFor('all reports', () => ended.length === 3)
  expect(ended.map(({ type }) => type)).toEqual(['returned', 'returned', 'result'])
})

test('tasks waiting for their bundle can be cancelled, or recalled except for one per worker', async () => {
  const plan = await planOf(mesh => mesh.range(0, 4, 1, 4))
  const runtimeEnv = { timeZone: 'UTC', bundle: { hash: '0'.repeat(64), path: '/bundle' } }
  await leader.call(EXECUTOR_ID, runTasks, {
    ...request('s/1', plan, [0, 1, 2, 3]),
    plan: encodePlan(plan),
    runtimeEnv,
  })
  await leader.call(EXECUTOR_ID, recallTasks, { term: TERM, jobId: 's/1', ids: [0, 1, 2].map(idOf) })
  await waitFor('the reports', () => ended.length === 2)
  expect((await listed()).running.map(({ id }) => id.partition)).toEqual([0, 3])
  await leader.call(EXECUTOR_ID, cancelTasks, { term: TERM, jobId: 's/1', ids: [0, 3].map(idOf) })
  await waitFor('the end of the others', () => executor.runningTasks === 0)
  expect(ended).toEqual([{ type: 'returned' }, { type: 'returned' }])
})

test('every command that waits for a plan reports progress while the plan arrives', async () => {
  const plan = await planOf(mesh => mesh.range(0, 2, 1, 2))
  const moving = new Set<number>()
  async function* slowly(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
    let at = 0
    for (; moving.size < 2 && at < bytes.length - 1; at++) {
      await sleep(50)
      yield bytes.subarray(at, at + 1)
    }
    yield bytes.subarray(at)
  }
  leader.handle(fetchPlan, async () => ({ head: {}, body: slowly(encodePlan(plan)) }))
  await Promise.all(
    [0, 1].map(partition =>
      leader.call(EXECUTOR_ID, runTasks, request('s/1', plan, [partition]), {
        onProgress: () => moving.add(partition),
      }),
    ),
  )
  expect(moving.size).toBe(2)
})

test("a task's shuffle buckets are prefetched while it is queued, and not fetched again", async () => {
  const plan = await planOf(mesh => mesh.range(0, 1, 1, 1).keyBy(String).partitionBy(2))
  const node = planStages(plan).at(-1)!.reads[0]!
  const asked: number[][] = []
  leader.handle(fetchBuckets, async ({ head }) => {
    asked.push([head.reduce, ...(head.also ?? [])])
    return {
      head: { packed: false, sizeBytes: 0, checksum: 0, sizes: [8, 8] },
      body: bodyOf(new Uint8Array(16)),
    }
  })
  await leader.call(EXECUTOR_ID, runTasks, {
    ...request('s/1', plan, []),
    plan: encodePlan(plan),
    shuffles: [packLocations({ shuffle: 's/f', node, peers: [leader.self], version: 1 })],
    tasks: [0, 1].map(partition => ({ id: idOf(partition), holders: {}, prefetch: [{ node, partition }] })),
  })
  await waitFor('both reports', () => ended.length === 2)
  expect(ended).toMatchObject([{ type: 'result' }, { type: 'result' }])
  expect(asked).toEqual([[0, 1]])
})

test("a task's error reaches the leader, truncated if it is huge", async () => {
  const plan = await planOf(mesh =>
    mesh.range(0, 1, 1, 1).map(() => {
      throw new Error(`begins so ${'!'.repeat(5_000_000)}`)
    }),
  )
  await launch('s/1', plan)
  await waitFor('the report', () => ended.length > 0)
  const [outcome] = ended
  if (outcome?.type !== 'failed') throw new Error(`it ended as ${outcome?.type}`)
  expect(outcome.error.code).toBe('TASK_FAILED')
  expect(outcome.error.message).toContain('begins so !')
  expect(outcome.error.message.length).toBeLessThan(EXECUTOR.errorCharsMax + 100)
})

test('a task that runs out of heap is retried locally with the heap of all workers', async () => {
  // About 130 MB of live objects.
  const large = await planOf(mesh =>
    mesh
      .range(0, 1, 1, 1)
      .map(n => Array.from({ length: 170 }, (_, i) => new Array<number>(100_000).fill(i + n + 0.5)).length),
  )
  await executor.close()
  await startExecutor({ workers: 3, oldSpaceMb: 64 })
  await launch('s/1', large)
  await waitFor('the report', () => ended.length > 0)
  expect(ended).toMatchObject([{ type: 'result', rows: 1 }])
})

test('a task that kills its worker is retried in a fresh one, then reported once as TASK_POISON', async () => {
  const record = join(directory, 'tries')
  const deadly = await planOf(mesh =>
    mesh.range(0, 1, 1, 1).map(n => {
      process.getBuiltinModule('node:fs').appendFileSync(record, 'x')
      // What `process.exit` would have called.
      if (n === 0) process.reallyExit(3)
      return n
    }),
  )
  await launch('s/1', deadly)
  await waitFor('the report', () => ended.length > 0)
  expect(ended).toMatchObject([
    { type: 'worker-died', error: { code: 'TASK_POISON', details: { partition: 0, peerName: 'executor' } } },
  ])
  expect(readFileSync(record, 'utf8')).toBe('xx')
})

test('a task succeeds on retry when a timer left by an earlier task kills its worker', async () => {
  const begun = join(directory, 'begun')
  const leaving = await planOf(mesh =>
    mesh.range(0, 1, 1, 1).map(n => {
      const { existsSync } = process.getBuiltinModule('node:fs')
      setInterval(() => existsSync(begun) && process.reallyExit(3), 5)
      return n
    }),
  )
  const innocent = await planOf(mesh =>
    mesh.range(0, 1, 1, 1).mapAsync(async n => {
      process.getBuiltinModule('node:fs').writeFileSync(begun, '')
      await new Promise(resolve => setTimeout(resolve, 100))
      return n
    }),
  )
  await launch('s/1', leaving)
  await waitFor('the first report', () => ended.length === 1)
  await launch('s/2', innocent)
  await waitFor('the second report', () => ended.length === 2)
  expect(ended).toMatchObject([{ type: 'result' }, { type: 'result' }])
  expect(existsSync(begun)).toBe(true)
})

test('forgetting a session drops its jobs and their results, even if the jobs were never closed', async () => {
  await launch('s/1', await planOf(mesh => mesh.range(0, 1, 1, 1)))
  await waitFor('the report', () => ended.length > 0)
  expect(ended).toMatchObject([{ type: 'result', accepted: false }])
  expect(await listed()).toMatchObject({ sessions: ['s'], outputs: [{ jobId: 's/1' }] })
  await leader.call(EXECUTOR_ID, forgetSession, { term: TERM, session: 's' })
  expect(await listed()).toEqual({ sessions: [], kept: [], running: [], outputs: [] })
})

test('a cancelled attempt is not listed as running, since its failure is never reported', async () => {
  const begun = join(directory, 'begun')
  const busy = await planOf(mesh =>
    mesh.range(0, 1, 1, 1).map(() => {
      process.getBuiltinModule('node:fs').writeFileSync(begun, '')
      for (;;);
    }),
  )
  await launch('s/1', busy)
  await waitFor('the task has begun', () => existsSync(begun))
  const id = { stage: 0, partition: 0, attempt: 0, term: TERM }
  expect(await listed()).toMatchObject({ running: [{ jobId: 's/1', id }] })
  await leader.call(EXECUTOR_ID, cancelTasks, { term: TERM, jobId: 's/1', ids: [id] })
  expect(executor.runningTasks).toBe(1)
  expect(await listed()).toMatchObject({ running: [] })
  await waitFor('its thread is gone', () => executor.runningTasks === 0)
  expect(ended).toEqual([])
})
