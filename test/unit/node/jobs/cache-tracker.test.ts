import { expect, test } from 'vitest'
import { CacheTracker } from '../../../../src/node/jobs/leader/cache-tracker.ts'

const change = (
  partition: number,
  memoryBytes: number,
  isGone = false,
  session = 's',
  fingerprint = 'f',
) => ({
  fingerprint,
  partition,
  session,
  memoryBytes,
  diskBytes: 0,
  isGone,
})

test("a peer's report on a cached partition replaces its previous report", () => {
  const at = new CacheTracker()
  at.describe('f', 'map')
  at.change('a', change(0, 10))
  at.change('a', change(0, 20))
  at.change('b', change(0, 20))
  at.change('b', change(1, 5))
  expect(at.peers('f', 0)).toEqual(['a', 'b'])
  expect(at.list()).toEqual([
    { fingerprint: 'f', session: 's', label: 'map', partitions: 2, copies: 3, memoryBytes: 45, diskBytes: 0 },
  ])
  at.change('a', change(0, 0, true))
  expect(at.peers('f', 0)).toEqual(['b'])
  expect(at.list(['f', 'unknown'])).toMatchObject([{ partitions: 2, copies: 2 }])
})

test('dropping a peer, a session or an RDD removes all its cache entries', () => {
  const at = new CacheTracker()
  at.change('a', change(0, 1))
  at.change('b', change(0, 1))
  at.change('b', change(0, 1, false, 't', 'g'))
  at.dropPeer('a')
  expect(at.peers('f', 0)).toEqual(['b'])
  at.dropSession('t')
  expect(at.peers('g', 0)).toEqual([])
  at.dropFingerprint('f')
  expect(at.list()).toEqual([])
})
