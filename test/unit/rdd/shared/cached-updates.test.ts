import { expect, test } from 'vitest'
import { VersionGate } from '../../../../src/node/jobs/version-gate.ts'
import type { Plan } from '../../../../src/rdd/index.ts'
import { encodeUpdates } from '../../../../src/rdd/shared/accumulator.ts'
import { CACHED_SOURCES_ID } from '../../../../src/rdd/shared/cached-updates.ts'
import { SharedVariables } from '../../../../src/rdd/shared/shared-variables.ts'
import { createLocal } from '../../../../src/sql/index.ts'

function counted() {
  const mesh = createLocal()
  const seen = mesh.accumulator(0)
  const rows = mesh.range(0, 12, 1, 3).map(n => (seen.add(1), n))
  return { mesh, seen, rows }
}

test('the terms of a cached partition count although the task that cached it has failed', async () => {
  const { seen, rows } = counted()
  const failing = rows.cache().forEach(n => {
    if (n === 5) throw new Error('after the cache')
  })
  await expect(failing).rejects.toThrow('after the cache')
  await rows.count()
  expect(seen.value).toBe(12)
})

test('the terms of a persisted RDD count if the sampling of a sort computes it', async () => {
  const { seen, rows } = counted()
  await rows
    .cache()
    .sortBy(n => -n)
    .collect()
  expect(seen.value).toBe(12)
})

test('they count once for each action that computes the partition', async () => {
  const { seen, rows } = counted()
  await rows.cache().union(rows).count()
  await rows.count()
  expect(seen.value).toBe(12)
  await rows.unpersist().count()
  expect(seen.value).toBe(24)
  await rows.cache().count()
  expect(seen.value).toBe(36)
})

test('they do not count again for a map task that has counted', () => {
  const variables = new SharedVariables({ drop: () => {} })
  const seen = variables.makeSum<number>(0)
  for (const action of ['first', 'after a loss']) {
    // The second partition arrives twice before the first.
    for (const map of [1, 1, 0]) {
      variables.cachedUpdates([action, map], encodeUpdates([[seen.id, 5]]))
      variables.mapUpdates('s/shuffle', map, encodeUpdates([[CACHED_SOURCES_ID, [[action, map]]]]))
    }
    variables.settle()
    expect(seen.value).toBe(10)
  }
})

test('they are merged with the later terms of their task, in partition order', async () => {
  const mesh = createLocal()
  const log = mesh.accumulator<string>([])
  await mesh
    .range(0, 2, 1, 2)
    .map(n => (log.add(`a${n}`), n))
    .cache()
    .map(n => (log.add(`b${n}`), n))
    .cache()
    .forEach(n => log.add(`c${n}`))
  expect(log.value).toEqual(['a0', 'b0', 'c0', 'a1', 'b1', 'c1'])
})

test('calls that are in flight while a task caches its next partition keep their terms apart', async () => {
  const mesh = createLocal()
  const [before, after] = [mesh.accumulator(0), mesh.accumulator(0)]
  const rows = mesh
    .range(0, 12, 1, 3)
    .mapAsync(async n => {
      await new Promise(resolve => setTimeout(resolve, 3))
      before.add(1)
      return n
    })
    .cache()
  const failing = rows.coalesce(1).mapAsync(
    async n => {
      await new Promise(resolve => setTimeout(resolve, 1))
      after.add(1)
      if (n === 11) throw new Error('the last row')
    },
    { concurrency: 16 },
  )
  await expect(failing.count()).rejects.toThrow('the last row')
  expect([before.value, after.value]).toEqual([12, 0])
})

test.each([
  [7, undefined],
  [8, 'key'],
])('in a mesh of version %i, the actionId of a plan is %s', async (version, key) => {
  const node = { fingerprint: 'f', label: '', cached: true, partitions: 1 }
  const nodes: Plan['nodes'] = [{ ...node, op: 'range', start: 0, step: 1, count: 1 }]
  const gate = new VersionGate({
    callLeader: async message => message.reply.parse({ version, outdated: [], silent: [] }),
  })
  const plan = await gate.supported(
    { version: 2, nodes, closures: [], action: { kind: 'count' }, actionId: 'key' },
    {},
  )
  expect(plan.actionId).toBe(key)
})
