import { expect, test, vi } from 'vitest'
import { CacheTracker } from '../../../../src/node/jobs/leader/cache-tracker.ts'
import { withPrefetch } from '../../../../src/node/jobs/leader/run-request.ts'
import type { Plan } from '../../../../src/rdd/index.ts'
import { measurements } from '../../../support/sql/measurements.ts'

const { mesh } = measurements()

async function lastPlanOf(sql: string): Promise<Plan> {
  using run = vi.spyOn(mesh.runner, 'run')
  const tuning = { wholeBytes: 0, broadcastBytes: 0, mergeRows: 0, parts: 3, ranges: false, reuse: false }
  await mesh.sql(sql, { tuning }).collect()
  return run.mock.lastCall![0]
}

/** The number of buckets that the first two tasks are told to prefetch. */
function prefetchCounts(plan: Plan, { isFirst }: { isFirst: boolean }) {
  const tasks = [0, 1].map(partition => ({ id: { stage: 0, partition, attempt: 0, term: 1 }, holders: {} }))
  const told = withPrefetch(plan, plan.nodes.length - 1, tasks, { cache: new CacheTracker(), isFirst })
  return told.map(({ prefetch = [] }) => prefetch.length)
}

test('only the first task of a peer prefetches the buckets that all tasks read', async () => {
  const plan = await lastPlanOf('from m a full join m b on a.n = b.id')
  const { source } = plan.nodes.findLast(node => node.op === 'fragment')!.fragment.inputs[1]!
  Object.assign(source, { buckets: [[0, 1, 2]] })
  expect(prefetchCounts(plan, { isFirst: true })).toEqual([4, 1])
  expect(prefetchCounts(plan, { isFirst: false })).toEqual([1, 1])
})

test('a bucket that is read from one map output is not prefetched from all of them', async () => {
  const plan = await lastPlanOf(
    'with r as materialized (from (select n from m group by n) where random() < 2) from r union all from r',
  )
  expect(prefetchCounts(plan, { isFirst: true })).toEqual([0, 0])
})
