import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inParallel } from '../../../src/base/index.ts'

test('starts items in order, up to the concurrency limit', async () => {
  const started: number[] = []
  const gate = Promise.withResolvers<void>()
  const done = inParallel([0, 1, 2, 3, 4], 2, undefined, async item => {
    started.push(item)
    await gate.promise
  })
  await setImmediate()
  expect(started).toEqual([0, 1])
  gate.resolve()
  await done
  expect(started).toEqual([0, 1, 2, 3, 4])
})

test('the first error aborts the running calls, waits for them, and starts no more', async () => {
  const finished: [number, boolean][] = []
  const done = inParallel([0, 1, 2], 2, undefined, async (item, signal) => {
    await setImmediate()
    finished.push([item, signal.aborted])
    throw new Error(`item ${item}`)
  })
  await expect(done).rejects.toThrow('item 0')
  expect(finished).toEqual([
    [0, false],
    [1, true],
  ])
})

test("rejects with the reason of the caller's signal", async () => {
  const caller = new AbortController()
  const done = inParallel([0, 1], 1, caller.signal, async () => caller.abort(new Error('stopped')))
  await expect(done).rejects.toThrow('stopped')
})
