import { expect, test } from 'vitest'
import { ResultQueue } from '../../../../src/node/jobs/requester/result-queue.ts'

function offer(partition: number, inline?: Uint8Array, executor = 'a') {
  return { id: { partition }, executor, checksum: 0, sizeBytes: inline?.byteLength ?? 100, inline }
}

const bytes = (value: number): Uint8Array => Uint8Array.of(value)

test('ordered: results are returned in partition order, whatever order they arrive in', async () => {
  const queue = new ResultQueue([2, 5, 9], true)
  const first = queue.next()
  for (const partition of [9, 5, 2]) expect(queue.offer(offer(partition, bytes(partition)))).toBe(true)
  expect([await first, await queue.next(), await queue.next()]).toEqual(
    [2, 5, 9].map(partition => ({ partition, bytes: bytes(partition) })),
  )
  expect(await queue.next()).toBeUndefined()
  expect(queue.complete()).toBe(true)
})

test('unordered: results are returned in arrival order', async () => {
  const queue = new ResultQueue([0, 1], false)
  queue.offer(offer(1, bytes(1)))
  queue.offer(offer(0, bytes(0)))
  expect([await queue.next(), await queue.next()].map(result => result?.partition)).toEqual([1, 0])
})

test('a duplicate result of a partition is ignored, both before and after the first is returned', async () => {
  const queue = new ResultQueue([0, 1], false)
  queue.offer(offer(0, bytes(1)))
  expect(queue.offer(offer(0, bytes(2)))).toBe(true)
  expect(await queue.next()).toEqual({ partition: 0, bytes: bytes(1) })
  expect(queue.offer(offer(0, bytes(3)))).toBe(true)
  expect(queue.offer(offer(7, bytes(3)))).toBe(true)
  expect(queue.accepted()).toEqual([0])
})

test('a sealed result counts as accepted only after it was fetched', async () => {
  const queue = new ResultQueue([0], true)
  expect(queue.offer(offer(0))).toBe(false)
  expect(await queue.next()).toMatchObject({ partition: 0, executor: 'a' })
  expect(queue.accepted()).toEqual([])
  queue.accept(0)
  expect(queue.accepted()).toEqual([0])
  expect(await queue.next()).toBeUndefined()
})

test('a result that another attempt offers during the fetch of a sealed result is not returned too', async () => {
  for (const second of [offer(0, bytes(1), 'b'), offer(0, undefined, 'b')]) {
    const queue = new ResultQueue([0, 1], false)
    queue.offer(offer(0))
    await queue.next()
    queue.offer(second)
    queue.accept(0)
    queue.offer(offer(1, bytes(1)))
    expect((await queue.next())?.partition).toBe(1)
    expect(await queue.next()).toBeUndefined()
  }
})

test('a lost sealed result is awaited again, unless another attempt has already offered one', async () => {
  const queue = new ResultQueue([0], true)
  queue.offer(offer(0))
  await queue.next()
  expect(queue.lose(0, 'a')).toBe(true)
  expect(queue.lost()).toEqual([{ partition: 0, executor: 'a' }])
  queue.offer(offer(0, undefined, 'b'))
  expect(queue.lost()).toEqual([])
  expect(await queue.next()).toMatchObject({ executor: 'b' })
  queue.offer(offer(0, undefined, 'c'))
  expect(queue.lose(0, 'b')).toBe(false)
  expect(await queue.next()).toMatchObject({ executor: 'c' })
})

test('small results stay on their executor while the buffer is full', async () => {
  const queue = new ResultQueue([0, 1, 2], true)
  const large = new Uint8Array(40 * 1024 * 1024)
  expect(queue.offer(offer(1, large))).toBe(true)
  expect(queue.offer(offer(2, large))).toBe(false)
  expect(queue.offer(offer(0, bytes(0)))).toBe(true)
  await queue.next()
  await queue.next()
  expect(queue.offer(offer(2, large))).toBe(true)
})
