import { expect, test } from 'vitest'
import {
  closeBatch,
  batchAfter,
  isStopped,
  mayBegin,
  stopTask,
  workerCells,
} from '../../../../../src/node/executor/worker/worker-cells.ts'

test('tasks of a batch start in order until closeBatch, which returns how many started', () => {
  const cells = workerCells()
  expect(mayBegin(cells, 1, 1)).toBe(true)
  expect(mayBegin(cells, 1, 2)).toBe(true)
  expect(closeBatch(cells, 1)).toBe(2)
  expect(mayBegin(cells, 1, 3)).toBe(false)
  expect(closeBatch(cells, 1)).toBe(2)
  expect(mayBegin(cells, 2, 1)).toBe(true)
})

test('a batch closed before the worker receives it never starts', () => {
  const cells = workerCells()
  mayBegin(cells, 1, 1)
  expect(closeBatch(cells, 2)).toBe(0)
  expect(mayBegin(cells, 2, 1)).toBe(false)
})

test('several batches closed before the worker receives the first never start', () => {
  const cells = workerCells()
  expect([closeBatch(cells, 1), closeBatch(cells, 2)]).toEqual([0, 0])
  expect([mayBegin(cells, 1, 1), mayBegin(cells, 2, 1), mayBegin(cells, 3, 1)]).toEqual([false, false, true])
})

test('batch numbers wrap around, and neighbours stay ordered', () => {
  let last = 2 ** 24 - 1
  while (batchAfter(last) > last) last = batchAfter(last)
  const cells = workerCells()
  closeBatch(cells, last - 1)
  expect([mayBegin(cells, last, 1), closeBatch(cells, last)]).toEqual([true, 1])
  expect(batchAfter(last)).toBe(1)
  expect([mayBegin(cells, 1, 1), closeBatch(cells, 1)]).toEqual([true, 1])
})

test('a stop request affects only the task that it names', () => {
  const cells = workerCells()
  stopTask(cells, 1, 2)
  expect([isStopped(cells, 1, 2), isStopped(cells, 2, 2), isStopped(cells, 1, 1)]).toEqual([
    true,
    false,
    false,
  ])
})
