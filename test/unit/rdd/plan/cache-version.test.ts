import { expect, test } from 'vitest'
import { cacheVersion } from '../../../../src/rdd/plan/cache-version.ts'
import type { Plan, PlanNode } from '../../../../src/rdd/plan/plan.ts'
import type { ShuffleLocations } from '../../../../src/rdd/plan/task.ts'

const common = { cached: false, label: '' }
const range = (fingerprint: string): PlanNode => ({
  ...common,
  op: 'range',
  start: 0,
  step: 1,
  count: 10,
  partitions: 2,
  fingerprint,
})
const shuffle = (parent: number, fingerprint: string): PlanNode => ({
  ...common,
  op: 'shuffle',
  parent,
  by: { kind: 'hash', partitions: 2 },
  combine: { kind: 'none' },
  partitions: 2,
  fingerprint,
})
const union = (...parents: number[]): PlanNode => ({
  ...common,
  op: 'union',
  parents,
  partitions: parents.length * 2,
  fingerprint: 'union',
})
const planOf = (...nodes: PlanNode[]): Plan => ({
  version: 1,
  nodes,
  closures: [],
  action: { kind: 'collect' },
})
const at = (node: number, name: string, version: number): ShuffleLocations => ({
  node,
  shuffle: `s/${name}`,
  peers: ['a'],
  version,
})

/** 0: range, 1 and 2: shuffles of it, 3: their union and the range's, of six partitions. */
const PLAN = planOf(range('r'), shuffle(0, 'first'), shuffle(0, 'second'), union(1, 2, 0))

test("a partition's cache version changes only when the version of a shuffle that it reads changes", () => {
  const versionAt = (partition: number, first: number, second: number): string | undefined =>
    cacheVersion(PLAN, { node: 3, partition }, [at(1, 'first', first), at(2, 'second', second)])
  expect(versionAt(0, 5, 6)).not.toBe(versionAt(0, 7, 6))
  expect(versionAt(0, 5, 6)).toBe(versionAt(0, 5, 7))
  expect(versionAt(2, 5, 6)).not.toBe(versionAt(2, 5, 7))
  expect(versionAt(4, 5, 6)).toBeUndefined()
})

test('the cache version does not depend on the node ids of the plan', () => {
  const joined = (...parents: number[]): PlanNode => ({
    ...common,
    op: 'cogroup',
    parents,
    partitions: 2,
    fingerprint: 'joined',
  })
  const one = planOf(range('r'), shuffle(0, 'first'), shuffle(0, 'second'), joined(1, 2))
  const other = planOf(range('x'), range('r'), shuffle(1, 'second'), shuffle(1, 'first'), joined(3, 2))
  expect(cacheVersion(one, { node: 3, partition: 1 }, [at(1, 'first', 5), at(2, 'second', 6)])).toBe(
    cacheVersion(other, { node: 4, partition: 1 }, [at(2, 'second', 6), at(3, 'first', 5)]),
  )
})
