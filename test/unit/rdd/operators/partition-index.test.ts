import { describe, expect, test } from 'vitest'
import type { RDD } from '../../../../src/rdd/dataset/rdd.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const mesh = createLocal()
const rows = mesh.range(0, 60, 1, 3)

describe.each<[string, () => RDD<unknown>]>([
  ['mapPartitionsWithIndex', () => rows.mapPartitionsWithIndex((index, all) => all.map(() => index))],
  ['zipWithIndex', () => rows.mapAsync(n => n).zipWithIndex()],
  ['zipWithUniqueId', () => rows.zipWithUniqueId()],
  ['sample', () => rows.sample(false, 0.5, 7)],
])('%s uses the index of its own partition', (_name, make) => {
  test('when followed by coalesce, union, cartesian or cache', async () => {
    const own = await make().collect()
    expect(await make().coalesce(1).collect()).toEqual(own)
    expect(await make().union(make()).collect()).toEqual([...own, ...own])
    expect(await make().cache().coalesce(2).collect()).toEqual(own)
    const crossed = make().cartesian(mesh.range(0, 2, 1, 2))
    expect(
      await crossed
        .filter(([, n]) => n === 1)
        .keys()
        .collect(),
    ).toEqual(own)
  })
})

test('steps before and after a union get different indexes', async () => {
  const inner = mesh.range(0, 2, 1, 2).mapPartitionsWithIndex(index => [index])
  const outer = inner.union(inner).mapPartitionsWithIndex((index, all) => all.map(each => `${each} ${index}`))
  expect(await outer.collect()).toEqual(['0 0', '1 1', '0 2', '1 3'])
})
