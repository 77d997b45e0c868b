import { describe, expect, test } from 'vitest'
import { portableHash } from '../../../../src/index.ts'
import { LocalFiles } from '../../../../src/rdd/local/local-files.ts'
import { LocalRunner } from '../../../../src/rdd/local/local-runner.ts'
import type { PartialResult, RunOptions } from '../../../../src/rdd/plan/ports/job-runner.ts'
import type { Plan } from '../../../../src/rdd/plan/plan.ts'
import { gather } from '../../../support/gather.ts'
import { SqlContext, createLocal } from '../../../../src/sql/index.ts'

const mesh = createLocal()

describe('union', () => {
  const left = mesh.range(0, 12, 1, 3).keyBy(n => n)
  const right = mesh.range(6, 18, 1, 2).keyBy(n => n)

  test('of RDDs with the same partitioner keeps it, so reduceByKey needs no shuffle', async () => {
    const both = left.partitionBy(4).union(right.partitionBy(4))
    expect(await both.getNumPartitions()).toBe(4)
    expect(await both.partitioner()).toEqual(await left.partitionBy(4).partitioner())
    expect((await both.keys().collect()).toSorted((a, b) => a - b)).toEqual(
      [...(await left.keys().collect()), ...(await right.keys().collect())].toSorted((a, b) => a - b),
    )
    expect(await both.lookup(7)).toEqual([7, 7])
    const counted = both.mapValues(() => 1).reduceByKey((a, b) => a + b)
    expect(await counted.explain()).toContain('no shuffle of')
    expect((await counted.collectAsMap()).get(7)).toBe(2)
  })

  test('of RDDs with different or no partitioners concatenates their partitions', async () => {
    for (const both of [
      left.union(right),
      left.partitionBy(4).union(right.partitionBy(3)),
      left.partitionBy(2).union(right),
    ]) {
      expect(await both.partitioner()).toBeUndefined()
      expect(await both.count()).toBe(24)
    }
    expect(await left.union(right).getNumPartitions()).toBe(5)
  })
})

test('runJob computes only the given partitions, in the given order', async () => {
  const numbers = mesh.range(0, 10, 1, 5).map(n => {
    if (n === 4) throw new Error('not asked for')
    return n
  })
  expect(await mesh.runJob(numbers, part => part.map(n => n * n), [4, 0, 4])).toEqual([64, 81, 0, 1, 64, 81])
  expect(await mesh.runJob(mesh.range(0, 4, 1, 2), async part => [part.toArray().length])).toEqual([2, 2])
  expect(await mesh.runJob(numbers, part => part, [])).toEqual([])
  await expect(mesh.runJob(numbers, part => part, [5])).rejects.toMatchObject({ code: 'PLAN_INVALID' })
})

test('partitioning by portableHash of a key field puts equal fields in one partition', async () => {
  const pairs = mesh.range(0, 60, 1, 4).map(n => [[`town ${n % 6}`, n] as const, n])
  const parts = await pairs
    .partitionBy(4, ([town]) => portableHash(town))
    .keys()
    .glom()
    .collect()
  const towns = parts.flatMap(keys => [...new Set(keys.map(([town]) => town))])
  expect(towns.toSorted()).toEqual([0, 1, 2, 3, 4, 5].map(n => `town ${n}`))
  const [ofHash, ofFunction] = [pairs.partitionBy(4), pairs.partitionBy(4, portableHash)]
  expect(await ofFunction.glom().collect()).toEqual(await ofHash.glom().collect())
})

test('toLocalIterator throws only when the iteration reaches the failed partition', async () => {
  /** Computes all partitions before it hands over the first, as peers do while a loop is busy. */
  class Eager extends LocalRunner {
    override async *run(plan: Plan, options: RunOptions): AsyncGenerator<PartialResult, void, undefined> {
      yield* await gather(super.run(plan, options))
    }
  }
  const files = new LocalFiles()
  const eager = new SqlContext({ runner: new Eager({ files }), files })
  const numbers = eager.range(0, 8, 1, 4).map(n => {
    if (n === 5) throw new RangeError('no 5')
    return n
  })
  const seen: number[] = []
  for await (const n of numbers) {
    seen.push(n)
    if (n === 3) break
  }
  const all = async (): Promise<void> => {
    for await (const n of numbers) seen.push(n)
  }
  await expect(all()).rejects.toThrow(/no 5/)
  expect(seen).toEqual([0, 1, 2, 3, 0, 1, 2, 3])
})

test('repartitioning 10 elements from 1,000 to 2,001 partitions keeps every element', async () => {
  const elements = Array.from({ length: 10 }, (_, n) => n)
  const parts = await mesh.parallelize(elements, 1_000).repartition(2_001).glom().collect()
  expect(parts).toHaveLength(2_001)
  expect(parts.flat().toSorted((a, b) => a - b)).toEqual(elements)
})
