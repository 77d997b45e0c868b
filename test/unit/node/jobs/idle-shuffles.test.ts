import { expect, test } from 'vitest'
import { CacheTracker } from '../../../../src/node/jobs/leader/cache-tracker.ts'

const jobWith = (key: string) => ({
  plan: { nodes: [{ op: 'steps' }] },
  spec: { stages: [{ root: 0, sink: { kind: 'shuffle', node: 1 } }], shuffles: { 1: { key } } },
})

test('the shuffle of an RDD is dropped only when it is both unreachable and idle', () => {
  const tracker = new CacheTracker()
  for (let n = 0; n < 1_000; n++) tracker.jobStarted(jobWith(`s/${n}`), 0)
  for (const key of ['s/1', 's/2', 's/3']) tracker.expireShuffle(key, 0)
  tracker.jobStarted(jobWith('s/1'), 0)
  expect(tracker.takeIdleShuffles([], 599_000)).toEqual([])
  expect(tracker.takeIdleShuffles([jobWith('s/0'), jobWith('s/2')], 600_000)).toEqual(['s/3'])
  expect(tracker.takeIdleShuffles([], 6_000_000)).toEqual(['s/2'])
})
