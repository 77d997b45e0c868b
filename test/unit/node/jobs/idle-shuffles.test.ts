import { expect, test } from 'vitest'
import { IdleShuffles } from '../../../../src/node/jobs/leader/idle-shuffles.ts'

const jobWith = (key: string) => ({
  plan: { nodes: [{ op: 'map' }] },
  spec: { stages: [{ root: 0, sink: { kind: 'shuffle', node: 1 } }], shuffles: { 1: { key } } },
})

test("idle shuffles beyond a session's latest 200 are dropped, also those of an earlier leader", () => {
  const shuffles = new IdleShuffles()
  shuffles.use(jobWith('other/0'), 0)
  shuffles.adopt('s/inherited', 0)
  for (let n = 0; n <= 200; n++) shuffles.use(jobWith(`s/${n}`), 0)
  expect(shuffles.take([], 599_000)).toEqual([])
  expect(shuffles.take([jobWith('s/0')], 600_000)).toEqual(['s/inherited', 's/1'])
  expect(shuffles.take([], 6_000_000)).toEqual([])
})
