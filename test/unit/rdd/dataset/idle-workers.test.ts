import { afterAll, expect, test, vi } from 'vitest'
import { udf } from '../../../../src/index.ts'
import { watchIdleWorkers } from '../../../../src/rdd/dataset/calls/idle-workers.ts'
import { insideOf, type RDD } from '../../../../src/rdd/dataset/rdd.ts'
import { frozen } from '../../../../src/rdd/dataset/run.ts'
import { planStages } from '../../../../src/rdd/plan/planner.ts'
import { createLocal } from '../../../../src/sql/api/local-datasets.ts'

const WORKERS = 12
const local = createLocal({ files: { '/lines.txt': 'a\nb\nc\nd\n' } })
afterAll(() => local.close())

/** Lets one stage of the RDD's job run for a while. @param stage @default the last */
async function warningsOf(rows: RDD<unknown>, { runMs = 31_000, stage = -1 } = {}): Promise<string[]> {
  const dataset = insideOf(rows)
  const plan = await frozen(dataset, { kind: 'count' }, {})
  const { id, partitions } = planStages(plan).at(stage)!
  const texts: string[] = []
  vi.useFakeTimers()
  try {
    using idle = watchIdleWorkers(plan, {
      workerCount: async () => WORKERS,
      isCached: node => dataset.environment.runner.repeatedReads.isCached(node),
      warn: (_topic, text) => texts.push(text.replaceAll(/ at \S+/g, '')),
    })
    idle.onProgress([{ id, tasks: partitions.length, done: 0, running: 1 }])
    await vi.advanceTimersByTimeAsync(runMs)
    idle.onProgress([{ id, tasks: partitions.length, done: partitions.length, running: 0 }])
    await vi.advanceTimersByTimeAsync(60_000)
  } finally {
    vi.useRealTimers()
  }
  return texts
}

const double = (n: number): number => 2 * n
const add = (a: number, b: number): number => a + b
const pairs = (): RDD<readonly [number, number]> => local.parallelize([[1, 2] as const])

test('the warning names the first function of the stage, and its remedy ends it', async () => {
  const costly = (numbers: RDD<number>): RDD<number> => numbers.filter(n => n > 0).map(double)
  expect(await warningsOf(costly(local.range(100)))).toEqual([
    'filter() has run for 30 s in 8 tasks, but the mesh has 12 workers: to use them all, call repartition(12) before it',
  ])
  const spread = costly(local.range(100).repartition(WORKERS))
  expect(await spread.getNumPartitions()).toBe(WORKERS)
  expect([await warningsOf(spread), await warningsOf(spread, { stage: 0 })]).toEqual([[], []])
})

test('each side of a shuffle gets the remedy that spreads it', async () => {
  expect(await warningsOf(pairs().reduceByKey(add), { stage: 0 })).toEqual([
    expect.stringMatching(/^reduceByKey\(\) .* call repartition\(12\) before it$/),
  ])
  expect(await warningsOf(pairs().reduceByKey(add))).toEqual([
    expect.stringMatching(/^reduceByKey\(\) .* pass it 12 as the number of partitions$/),
  ])
  expect(await pairs().reduceByKey(add, WORKERS).getNumPartitions()).toBe(WORKERS)
})

test('the remedy after a sort keeps its order', async () => {
  expect(await warningsOf(local.range(100).sortBy(double).map(double))).toEqual([
    expect.stringMatching(/^map\(\) .* pass 12 as the number of partitions to sortBy\(\)$/),
  ])
  const spread = local.range(100).sortBy(double, true, WORKERS).map(double)
  expect([await spread.getNumPartitions(), await warningsOf(spread)]).toEqual([WORKERS, []])
})

test('a function after a query gets it, but a udf does not', async () => {
  const query = local.sql('select twice(4) as n', { functions: { twice: udf('INTEGER', double) } })
  expect(await warningsOf(query)).toEqual([])
  expect(await warningsOf(query.map(row => row))).toEqual([expect.stringMatching(/^map\(\) .* in 1 task,/)])
})

test('the functions behind a filled cache are not named', async () => {
  const cached = local.range(100).map(double).cache()
  await cached.count()
  expect(await warningsOf(cached.filter(n => n > 0))).toEqual([expect.stringMatching(/^filter\(\)/)])
})

test.each<[string, () => RDD<unknown>]>([
  ['range', () => local.range(0, 100, 1, 8).map(double)],
  ['parallelize', () => local.parallelize([1], 2).map(double)],
  ['textFile', () => local.textFile('/lines.txt', 2).map(line => line.length)],
  ['repartition', () => local.range(100).repartition(2).map(double)],
  ['coalesce', () => local.range(100).map(double).coalesce(2)],
  ['reduceByKey', () => pairs().reduceByKey(add, 2).mapValues(double)],
  ['an earlier stage', () => pairs().partitionBy(2).values().keyBy(double).reduceByKey(add)],
])('there is none if the program has named the number in %s', async (_name, make) => {
  expect(await warningsOf(make())).toEqual([])
})

test('there is none for the number that the program has set as the default', async () => {
  await using context = createLocal({ defaultPartitions: 2 })
  expect(await warningsOf(context.range(100).map(double))).toEqual([])
})

test('there is none for a shorter stage, or for one without functions', async () => {
  expect(await warningsOf(local.range(100).map(double), { runMs: 29_000 })).toEqual([])
  expect(await warningsOf(pairs().groupByKey())).toEqual([])
})

test('calls get it even if the program has named the number', async () => {
  const calls = (partitions: number): RDD<number> => local.range(0, 100, 1, partitions).mapAsync(async n => n)
  expect(await warningsOf(calls(2))).toEqual([expect.stringMatching(/2 tasks.*repartition\(12\) before it/)])
  expect(await warningsOf(calls(4).coalesce(1))).toEqual([
    expect.stringContaining('in place of the coalesce()'),
  ])
  expect(await warningsOf(calls(WORKERS))).toEqual([])
})
