import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { pack } from '../../../../src/base/index.ts'
import { decodePlan, encodePlan, JOBS, type Plan, type PlanNode } from '../../../../src/rdd/index.ts'

const rdd = { fingerprint: 'f', cached: false, label: 'range' }

function planOf(...nodes: PlanNode[]): Uint8Array {
  const plan: Plan = { version: 1, nodes, closures: [], action: { kind: 'count' } }
  return encodePlan(plan)
}

const range = (partitions: number): PlanNode => ({
  ...rdd,
  op: 'range',
  partitions,
  start: 0,
  step: 1,
  count: 1,
})

test('a program that asks for too many partitions fails before it lists them', async () => {
  await using mesh = createLocal({ files: { '/lines': 'line\n'.repeat(100_000) } })
  const many = 1e9
  for (const make of [
    () => mesh.range(0, 1e12, 1, many),
    () => mesh.parallelize([1], many),
    () => mesh.textFile('/lines', many),
    () => mesh.range(9).repartition(many),
    () => mesh.range(9).sortBy(n => n, true, many),
  ])
    await expect(Promise.try(() => make().count())).rejects.toThrow(/100000 are the most/)
  expect(await mesh.range(9).coalesce(many).count()).toBe(9)
})

test('a union of more RDDs than a call takes arguments is refused for its partitions', async () => {
  await using mesh = createLocal()
  const one = mesh.range(0, 1, 1, 1)
  const all = mesh.union(Array.from({ length: 150_000 }, () => one))
  await expect(all.count()).rejects.toThrow(/100000 are the most/)
})

test('a plan with more than partitionsMax partitions in one RDD is rejected when decoded', () => {
  expect(decodePlan(planOf(range(JOBS.partitionsMax))).nodes).toHaveLength(1)
  for (const partitions of [JOBS.partitionsMax + 1, 2 ** 40, Number.MAX_SAFE_INTEGER]) {
    expect(() => decodePlan(planOf(range(partitions)))).toThrow(/100000 are the most/)
  }
})

test('a plan with too many partitions in total is rejected, also when repeated unions double them', () => {
  const many = Array.from({ length: 11 }, () => range(JOBS.partitionsMax))
  expect(() => decodePlan(planOf(...many))).toThrow(/together/)
  const nodes: PlanNode[] = [range(1_000)]
  for (let id = 1; id <= 50; id++) {
    const partitions = 1_000 * 2 ** id
    nodes.push({ ...rdd, op: 'union', partitions, parents: [id - 1, id - 1] })
  }
  expect(() => decodePlan(planOf(...nodes))).toThrow(/partitions/)
})

test('a message that is not a plan is rejected', () => {
  expect(() => decodePlan(pack({ version: 1 }))).toThrow(/not a plan/)
})
