import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { parseResources, type Resources } from '../../../../src/base/resources.ts'
import { decodePlan, encodePlan, planStages } from '../../../../src/rdd/index.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const GPU = { gpu: 1 }
let mesh: ReturnType<typeof createLocal>

beforeEach(() => {
  mesh = createLocal()
})

afterEach(() => mesh[Symbol.asyncDispose]())

/** The resources that each stage of each job needs, after the plan is decoded as on the leader. */
async function needsOf(action: () => Promise<unknown>): Promise<(Resources | undefined)[][]> {
  using run = vi.spyOn(mesh.runner, 'run')
  await action()
  return run.mock.calls.map(([plan]) =>
    planStages(decodePlan(encodePlan(plan))).map(stage => stage.resources),
  )
}

describe('withResources', () => {
  test('keeps elements and partitioner, and runs locally with any label', async () => {
    const pairs = mesh
      .range(4)
      .keyBy(n => n % 2)
      .partitionBy(2)
    const labelled = pairs.withResources({ 'nvidia.com/gpu': 8 })
    expect(await labelled.collect()).toEqual(await pairs.collect())
    expect(await labelled.partitioner()).toEqual(await pairs.partitioner())
    expect(await labelled.explain()).toContain('result; each task needs nvidia.com/gpu=8')
  })

  test('marks the stage that computes the RDD, and no other', async () => {
    const pairs = mesh.range(4).keyBy(n => n % 2)
    expect(await needsOf(() => pairs.withResources(GPU).groupByKey().count())).toEqual([[GPU, undefined]])
    expect(await needsOf(() => pairs.groupByKey().withResources(GPU).keys().count())).toEqual([
      [undefined, GPU],
    ])
    expect(await needsOf(() => pairs.withResources({}).count())).toEqual([[undefined]])
  })

  test('gives a stage the maximum of each resource, also across otherwise identical RDDs', async () => {
    const [left, right] = [
      mesh.range(4).withResources({ gpu: 2 }),
      mesh.range(4).withResources({ gpu: 1, ssd: 3 }),
    ]
    const all = mesh.range(4).union(left, right).withResources(GPU)
    expect(await needsOf(() => all.count())).toEqual([[{ gpu: 2, ssd: 3 }]])
  })

  test('applies to sampling, counting and inference jobs, and to SQL', async () => {
    const rows = (): ReturnType<typeof mesh.parallelize<{ id: number }>> =>
      mesh
        .range(0, 8, 1, 2)
        .map(id => ({ id }))
        .withResources(GPU)
    expect(
      await needsOf(() =>
        rows()
          .sortBy(row => row.id)
          .count(),
      ),
    ).toEqual([[GPU], [GPU, undefined]])
    expect(await needsOf(() => rows().zipWithIndex().count())).toEqual([[GPU], [GPU]])
    expect(await needsOf(() => rows().saveAsParquet('/out'))).toEqual([[GPU], [GPU]])
    const query = await needsOf(() => mesh.sql('select sum(id) from t', { tables: { t: rows() } }).collect())
    expect(query[0]).toEqual([GPU])
    expect(query.at(-1)?.at(-1)).toBeUndefined()
  })

  test('applies to a cached RDD, but not after a checkpoint', async () => {
    const rdd = mesh.range(4).withResources(GPU).cache()
    await rdd.count()
    expect(await needsOf(() => rdd.count())).toEqual([[GPU]])
    await rdd.checkpoint()
    expect(await needsOf(() => rdd.count())).toEqual([[undefined]])
  })

  test.each<[unknown, string]>([
    [{ gpu: 0 }, 'whole number from 1'],
    [{ gpu: -1 }, 'not -1'],
    [{ gpu: 0.5 }, 'give the peer gpu=2'],
    [{ gpu: '1' }, 'not "1"'],
    [{ gpu: undefined }, 'not undefined'],
    [{ 'my gpu': 1 }, '"my gpu" is not a label'],
    ['gpu', 'such as { gpu: 1 }'],
    [new Map([['gpu', 1]]), 'such as { gpu: 1 }'],
    [undefined, 'such as { gpu: 1 }'],
    [Object.fromEntries(Array.from({ length: 33 }, (_, i) => [`l${i}`, 1])), 'the limit is 32'],
  ])('rejects invalid resources (%#)', (given, reason) => {
    expect(() => mesh.range(1).withResources(given as Resources)).toThrow(reason)
  })
})

describe('--resources', () => {
  test('takes a list, and may be repeated', () => {
    expect(parseResources('ssd=2, a.b/c=3', parseResources('gpu=1'))).toEqual({ gpu: 1, ssd: 2, 'a.b/c': 3 })
  })

  test.each(['', 'gpu', 'gpu=', '=1', 'gpu=1,', 'gpu=0', 'gpu=1.5', 'gpu=one', 'gpu=1,gpu=2', '__proto__=1'])(
    'refuses %j',
    text => {
      expect(() => parseResources(text)).toThrow(/^--resources: /)
    },
  )
})
