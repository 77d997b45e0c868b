import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { MemoryGrants, PAGE_BYTES } from '../../../../../src/node/executor/worker/memory-grants.ts'
import { awaitMemory, loanBytes } from '../../../../../src/rdd/task/borrowed-memory.ts'

test('grants other than a loan never exceed the total, and each worker can always get its guaranteed share', async () => {
  const asks = fc.array(fc.tuple(fc.nat(3), fc.nat(40)), { maxLength: 80 })
  await fc.assert(
    fc.property(fc.integer({ min: 8, max: 60 }), asks, (pages, wanted) => {
      const grants = MemoryGrants.of(4, pages * PAGE_BYTES)
      const has = [0, 0, 0, 0]
      for (const [worker, total] of wanted) {
        if (total * PAGE_BYTES === loanBytes({ workers: 4, tasksBytes: pages * PAGE_BYTES })) continue
        const granted = grants.resize(worker, total * PAGE_BYTES)
        if (granted) has[worker] = total
        // Half of the total is divided into guaranteed shares.
        if (total <= Math.floor(pages / 8)) expect(granted).toBe(true)
        const sum = has.reduce((left, right) => left + right, 0)
        expect([...grants.cells.subarray(0, 4)]).toEqual(has)
        expect(sum).toBeLessThanOrEqual(pages)
      }
    }),
  )
})

test('one worker can take all memory except the guaranteed shares of the others', () => {
  const grants = MemoryGrants.of(2, 100 * PAGE_BYTES)
  expect(grants.resize(0, 76 * PAGE_BYTES)).toBe(false)
  expect(grants.resize(0, 75 * PAGE_BYTES)).toBe(true)
  expect(grants.resize(1, 26 * PAGE_BYTES)).toBe(false)
  expect(grants.resize(1, 25 * PAGE_BYTES)).toBe(true)
  expect(grants.resize(0, 0)).toBe(true)
  expect(grants.resize(1, 75 * PAGE_BYTES)).toBe(true)
})

test('tasks that need a loan take turns, and others keep only their guaranteed shares meanwhile', async () => {
  const native = { workers: 4, tasksBytes: 80 * PAGE_BYTES }
  const grants = MemoryGrants.of(native.workers, native.tasksBytes)
  const borrow = (worker, pages) =>
    awaitMemory(
      { native, reserveMemory: bytes => grants.resize(worker, bytes) },
      pages * PAGE_BYTES,
      () => {},
    )
  for (const worker of [0, 1]) expect(grants.resize(worker, 20 * PAGE_BYTES)).toBe(true)
  expect(await borrow(0, 91)).toBe(false)

  const waiting = borrow(0, 60)
  expect(await borrow(1, 90)).toBe(true)
  expect([...grants.cells.subarray(0, 2)]).toEqual([0, 90])
  expect(grants.resize(2, 11 * PAGE_BYTES)).toBe(false)
  expect(grants.resize(2, 10 * PAGE_BYTES)).toBe(true)

  grants.resize(1, 0)
  expect(await waiting).toBe(true)
  expect([...grants.cells.subarray(0, 3)]).toEqual([90, 0, 10])
})
