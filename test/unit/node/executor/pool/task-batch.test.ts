import { expect, test } from 'vitest'
import { TaskBatch } from '../../../../../src/node/executor/pool/worker-handle.ts'

test('a closed batch contains only the tasks that had started', () => {
  const batch = new TaskBatch(1, ['a', 'b', 'c', 'd'])
  batch.endCurrent()
  expect([batch.current, batch.currentNumber]).toEqual(['b', 2])
  batch.close(2)
  expect(batch.current).toBe('b')
  batch.endCurrent()
  expect(batch.current).toBeUndefined()
})

test('a worker that dies without reporting its progress is assumed to have started its next task', () => {
  const batch = new TaskBatch(1, ['a', 'b', 'c'])
  batch.endCurrent()
  expect([batch.begunAtDeath(3), batch.begunAtDeath(undefined)]).toEqual([3, 2])
  batch.close(1)
  expect(batch.begunAtDeath(undefined)).toBe(1)
})
