import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import type { Mesh } from '../../../src/node/index.ts'
import { insideOf } from '../../../src/rdd/dataset/rdd.ts'
import { frozen } from '../../../src/rdd/dataset/run.ts'
import { LINEAGE_NEEDED } from '../../../src/rdd/plan/graph/omitted-lineage.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { readAttempts, recordAttempt } from '../../support/rdd/attempt-log.ts'
import {
  expectedPairs,
  initialState,
  ITERATIONS,
  iterated,
  iteratedWithActions,
  KEYS,
  SHUFFLED_STEPS,
  sortedPairs,
  type State,
} from '../../support/rdd/loops.ts'
import { isPruned } from '../../support/releases/client-programs.ts'
import { sleepSync } from '../../support/sleep-sync.ts'

async function planSize(state: State): Promise<number> {
  return (await frozen(insideOf(state), { kind: 'count' }, {})).nodes.length
}

async function unsuccessful(mesh: Mesh, name: string): Promise<unknown[]> {
  const jobs = async () => (await mesh.jobs()).filter(job => job.name === name)
  await expect.poll(async () => (await jobs()).at(-1)?.status).toBe('done')
  return (await jobs()).flatMap(({ status, reason }) => (status === 'done' ? [] : { status, reason }))
}

const CONTINUED = { status: 'cancelled', reason: expect.stringContaining(LINEAGE_NEEDED) }

describe.each([4, 1])('a loop with shuffles on peers with %i workers', workers => {
  const cluster = useCluster(3, { workers })
  afterEach(() => cluster().heal())

  /** Each iteration counts its rows once before its shuffle, and once after it. */
  async function countingLoop(mesh: Mesh) {
    const counted = mesh.accumulator(0)
    const count = (n: number): number => (counted.add(1), n)
    const state = await iteratedWithActions(initialState(mesh), x =>
      SHUFFLED_STEPS.union(x.mapValues(count)).mapValues(count),
    )
    return { state, counted }
  }

  test('sends a short plan, which reads the cache or fills it again in one job', async () => {
    await using mesh = await cluster().connect()
    const { state, counted } = await countingLoop(mesh)
    expect(await planSize(state)).toBe(3)
    const total = counted.value
    expect(total).toBe(3 * KEYS * ITERATIONS)
    expect(await sortedPairs(state)).toEqual(expectedPairs())
    // An action with side effects has the whole plan, and finds the same versions of the cached partitions.
    await state.forEach(() => {})
    expect(counted.value).toBe(total)

    const { lineage, environment } = insideOf(state)
    environment.runner.forget([...lineage.marks.cachedAs])
    await expect.poll(() => mesh.cachedDatasets()).toEqual([])
    const name = 'after an eviction'
    expect(await state.values().sum({ name })).toBe(255)
    expect(await unsuccessful(mesh, name)).toEqual([])
    expect(counted.value).toBe(total + KEYS)
  })

  test('gives its whole lineage to detached jobs, saves and checkpoints', async () => {
    await using mesh = await cluster().connect()
    const state = await iteratedWithActions(initialState(mesh), SHUFFLED_STEPS.join)
    expect(await (await state.detached().count()).result()).toBe(KEYS)
    await state.values().saveAsTextFile('/values')
    expect(await mesh.textFile('/values').map(Number).sum()).toBe(255)
    await state.localCheckpoint()
    expect(await sortedPairs(state)).toEqual(expectedPairs())
  })

  test('still prunes the fields of its later shuffles', async () => {
    await using mesh = await cluster().connect()
    const state = await iteratedWithActions(initialState(mesh), SHUFFLED_STEPS.union)
    const rows = state.map(([key, n]) => ({ key, n, text: 'unread' })).cache()
    await rows.count()
    const name = 'pruned'
    const regrouped = rows.keyBy(row => row.key % 2).groupByKey()
    expect(await regrouped.map(([, all]) => all.reduce((sum, { n }) => sum + n, 0)).sum({ name })).toBe(255)
    expect(await unsuccessful(mesh, name)).toEqual([])
    expect(await isPruned(mesh, (await mesh.jobs()).find(job => job.name === name)!.jobId)).toBe(true)
  })

  test('continues with its whole lineage when the peers have lost everything', async () => {
    await using mesh = await cluster().connect()
    const { state, counted } = await countingLoop(mesh)
    const total = counted.value
    for (const peer of cluster().running()) {
      await peer.kill()
      await cluster().heal()
    }
    const name = 'after a loss'
    expect((await state.take(KEYS, { name })).toSorted(([a], [b]) => a - b)).toEqual(expectedPairs())
    expect(await unsuccessful(mesh, name)).toEqual([CONTINUED])
    // Map tasks count once. Only the result stage has run again.
    expect(counted.value).toBe(total + KEYS)
  })

  test('survives the loss of the leader during a job, and repeats no task whose result arrived', async () => {
    // Through the leader, a result that is ready before the client has reattached would not arrive in the first job.
    await using mesh = await cluster().connectWith({ speculation: false }, ...(await cluster().followers()))
    const record = join(cluster().directory, 'attempts')
    const state = await iteratedWithActions(initialState(mesh), x =>
      x.map(([key, n]) => [key, n + 1] as const).partitionBy(KEYS),
    )
    const counted = mesh.accumulator(0)
    const leader = await cluster().leader()
    const { pid } = leader
    const name = 'during a failover'
    const sum = state
      .mapPartitionsWithIndex((partition, pairs) => {
        recordAttempt(record, 'sum', partition)
        counted.add(1)
        sleepSync(1_000)
        return pairs.map(([, n]) => n)
      })
      .sum({ name })
    await expect.poll(() => readAttempts(record).some(attempt => attempt.pid === pid)).toBe(true)
    await leader.kill()
    expect(await sum).toBe(255)
    expect(counted.value).toBe(KEYS)
    expect(await unsuccessful(mesh, name)).toEqual([CONTINUED])
    const survived = readAttempts(record).filter(attempt => attempt.pid !== pid)
    expect(survived.map(({ partition }) => partition).toSorted((a, b) => a - b)).toEqual([0, 1, 2, 3, 4, 5])
  })
})

describe('a long lineage', () => {
  const cluster = useCluster(3, { workers: 1 })
  afterEach(() => cluster().heal())

  test('fails with TASK_NONDETERMINISTIC if its second job would mix two versions of a shuffle', async () => {
    await using mesh = await cluster().connectWith({ speculation: false })
    const record = join(cluster().directory, 'attempts')
    const gate = join(cluster().directory, 'gate')
    const pairs = mesh.range(0, 600, 1, 6).map(n => [n, n] as const)
    const scattered = iterated(pairs, x => x.mapValues(n => n))
      .mapPartitionsWithIndex((partition, rows) => {
        recordAttempt(record, 'map', partition)
        sleepSync(500)
        return rows.map(([, n]) => [Math.random(), n] as const)
      })
      .partitionBy(6)
      .cache()
    await scattered.count()
    const values = scattered
      .mapPartitionsWithIndex((partition, rows) => {
        if (partition > 0) while (!existsSync(gate)) sleepSync(20)
        return rows.map(([, n]) => n)
      })
      .toLocalIterator()
    await values.next()
    const writers = readAttempts(record).map(({ pid }) => pid)
    await (await cluster().followers()).find(({ pid }) => writers.some(each => each === pid))!.kill()
    await cluster().heal()
    writeFileSync(gate, '')
    await expect(Array.fromAsync(values)).rejects.toMatchObject({ code: 'TASK_NONDETERMINISTIC' })
  })

  test('warns in each action of the malformed records that its source has dropped', async () => {
    const warnings: string[] = []
    await using mesh = await cluster().connectWith({ onWarning: text => warnings.push(text) })
    await mesh.parallelize(['[1, 1]', '[2,', '[3, 3]'], 1).saveAsTextFile('/pairs')
    const pairs = mesh.jsonLines<readonly [number, number]>('/pairs', { mode: 'dropMalformed' })
    const state = iterated(pairs, x => x.mapValues(n => n + 1))
      .partitionBy(2)
      .cache()
    expect([await state.count(), await state.count()]).toEqual([2, 2])
    expect(warnings).toEqual([expect.stringContaining('1 malformed'), warnings[0]])
  })
})
