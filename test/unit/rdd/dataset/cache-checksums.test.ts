import { expect, test } from 'vitest'
import type { RDD } from '../../../../src/rdd/index.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const CHANGED = {
  code: 'TASK_NONDETERMINISTIC',
  message: expect.stringMatching(/other rows.*checkpoint\(\).*unpersist\(\)/),
}

/** A context whose cache takes nothing, so that every action computes its partitions again. */
function withFullCache(): ReturnType<typeof createLocal> {
  const mesh = createLocal({ defaultPartitions: 3 })
  Object.assign(mesh.runner.cacheBytesMax, { memory: 0, disk: 0 })
  return mesh
}

test.each<[string, (rdd: RDD<number>) => Promise<unknown>]>([
  ['a result', rdd => rdd.count()],
  ['a shuffle', rdd => rdd.repartition(2).count()],
  ['one partition', rdd => rdd.first()],
])('random rows that were cached for %s are not replaced by others', async (_, fill) => {
  await using mesh = withFullCache()
  const drawn = mesh.range(9).map(Math.random).cache()
  await fill(drawn)
  await expect(drawn.collect()).rejects.toMatchObject(CHANGED)
})

test('a cached RDD is checked after its random parent has been unpersisted', async () => {
  await using mesh = createLocal()
  const drawn = mesh.range(9).map(Math.random).cache()
  await drawn.count()
  Object.assign(mesh.runner.cacheBytesMax, { memory: 0, disk: 0 })
  const doubled = drawn.map(x => 2 * x).cache()
  await doubled.count()
  drawn.unpersist()
  await expect(doubled.collect()).rejects.toMatchObject(CHANGED)
})

test('checkpoint() keeps the rows, and unpersist() accepts new ones', async () => {
  await using mesh = withFullCache()
  const fixed = mesh.range(9).map(Math.random)
  await fixed.checkpoint()
  expect(await fixed.collect()).toEqual(await fixed.collect())
  const drawn = mesh.range(9).map(Math.random).cache()
  const first = await drawn.collect()
  drawn.unpersist()
  expect(await drawn.cache().collect()).not.toEqual(first)
})

test('random rows that do not fit in memory go to disk', async () => {
  await using mesh = createLocal()
  mesh.runner.cacheBytesMax.memory = 0
  const drawn = mesh.range(9).map(Math.random).cache()
  expect(await drawn.collect()).toEqual(await drawn.collect())
})

test('a function may read the clock if its rows do not depend on it', async () => {
  await using mesh = withFullCache()
  const timed = mesh
    .range(9)
    .map(n => (Date.now() > 0 ? n : 0))
    .cache()
  expect([await timed.sum(), await timed.sum()]).toEqual([36, 36])
})

test("an action's own cache may lose random rows, since the program has not seen them", async () => {
  await using mesh = withFullCache()
  await mesh
    .range(9)
    .map(() => ({ r: Math.random() }))
    .saveAsParquet('/drawn')
  expect(await mesh.parquet('/drawn').count()).toBe(9)
})
