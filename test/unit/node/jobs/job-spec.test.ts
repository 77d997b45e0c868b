import { expect, it } from 'vitest'
import { asPeerId } from '../../../../src/base/index.ts'
import { JOB_LEADER } from '../../../../src/node/config.ts'
import { CacheTracker } from '../../../../src/node/jobs/leader/cache-tracker.ts'
import { jobSpec } from '../../../../src/node/jobs/leader/job-spec.ts'
import { PlanMaker } from '../../rdd/engine/plan-support.ts'

it('lists block holders for a partition with few blocks, and only preferred peers for one with many', () => {
  const maker = new PlanMaker()
  const files = Array.from({ length: JOB_LEADER.namedBlocksMax + 2 }, (_, at) => ({
    path: `/${at}`,
    fileId: `f${at}`,
    blocks: [{ blockId: `b${at}`, bytes: 1 }],
  }))
  const ranges = files.map((_, file) => ({ file, start: 0, end: 1 }))
  const parts = [ranges.slice(0, 1), ranges.slice(1)]
  maker.node({ op: 'files', path: '/', files, parts, partitions: 2, read: maker.fn(() => []) })
  const requester = { client: asPeerId('ada'), relay: asPeerId('ada'), epoch: 0 }
  const { holders, preferred } = jobSpec(
    { jobId: 'job', name: 'count', session: 'session', requester, accepted: [] },
    maker.plan({ kind: 'count' }),
    { cache: new CacheTracker(), holdersOf: blockId => (blockId === 'b0' ? ['ada'] : ['bob', 'cy']) },
  )
  expect(Object.values(holders)).toEqual([{ 0: { b0: ['ada'] } }])
  expect(Object.values(preferred)).toEqual([{ 0: ['ada'], 1: ['bob', 'cy'] }])
})

it('visits a shared node once in the plan of an older client, which refuses no uncached loop', () => {
  const maker = new PlanMaker()
  const files = [{ path: '/a', fileId: 'f', blocks: [{ blockId: 'b', bytes: 1 }] }]
  const parts = [[{ file: 0, start: 0, end: 1 }]]
  let state = maker.node({ op: 'files', path: '/', files, parts, partitions: 1, read: maker.fn(() => []) })
  for (let i = 0; i < 10_000; i++)
    state = maker.node({ op: 'cogroup', parents: [state, state], partitions: 1 })
  const requester = { client: asPeerId('ada'), relay: asPeerId('ada'), epoch: 0 }
  const { preferred } = jobSpec(
    { jobId: 'job', name: 'count', session: 'session', requester, accepted: [] },
    maker.plan({ kind: 'count' }),
    { cache: new CacheTracker(), holdersOf: () => ['bob'] },
  )
  expect(Object.values(preferred)).toEqual([{ 0: ['bob'] }])
})
