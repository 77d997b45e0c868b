import { expect, test } from 'vitest'
import { TaskHand } from '../../../../src/node/executor/pool/worker-handle.ts'

test('a closed hand has the tasks that had begun, and no other', () => {
  const hand = new TaskHand(1, ['a', 'b', 'c', 'd'])
  hand.endCurrent()
  expect([hand.current, hand.currentNumber]).toEqual(['b', 2])
  hand.close(2)
  expect(hand.current).toBe('b')
  hand.endCurrent()
  expect(hand.current).toBeUndefined()
})

test('a worker that could not say what it had begun has died of its next task', () => {
  const hand = new TaskHand(1, ['a', 'b', 'c'])
  hand.endCurrent()
  expect([hand.begunAtDeath(3), hand.begunAtDeath(undefined)]).toEqual([3, 2])
  hand.close(1)
  expect(hand.begunAtDeath(undefined)).toBe(1)
})
