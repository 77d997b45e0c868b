import { beforeEach, expect, test } from 'vitest'
import { asPeerId, bodyOf, collect } from '../../../../../src/base/index.ts'
import { EXECUTOR } from '../../../../../src/node/config.ts'
import {
  BucketPrefetcher,
  type BucketFetch,
  type BucketReply,
} from '../../../../../src/node/executor/shuffle/bucket-prefetcher.ts'

let asked: { reduce: number; signal: AbortSignal; reply: PromiseWithResolvers<BucketReply> }[]
let prefetcher: BucketPrefetcher
let task: AbortController

beforeEach(() => {
  asked = []
  task = new AbortController()
  prefetcher = new BucketPrefetcher((_peer, { reduce }, signal) => {
    const reply = Promise.withResolvers<BucketReply>()
    asked.push({ reduce, signal, reply })
    return reply.promise
  })
})

function fetchOf(reduce: number, version = 1): BucketFetch {
  return { peer: asPeerId('there'), request: { shuffle: 's/f', reduce, maps: [0, 2] }, version }
}

function fetches(count: number): BucketFetch[] {
  return Array.from({ length: count }, (_, reduce) => fetchOf(reduce))
}

/** Answers a request with its own number, and lets the prefetcher see it. */
async function answer(at: number, size: { sizeBytes?: number } = { sizeBytes: 1 }): Promise<void> {
  asked[at]!.reply.resolve({ head: { packed: false, ...size }, body: bodyOf(Uint8Array.of(at)) })
  await new Promise(setImmediate)
}

async function read(fetch: BucketFetch): Promise<number[]> {
  return [...(await collect((await prefetcher.take(fetch, task.signal)).body, 1))]
}

test('a task gets what was fetched for it without another request, once', async () => {
  prefetcher.add([fetchOf(0)])
  await answer(0)
  expect(await read(fetchOf(0))).toEqual([0])
  expect(asked).toHaveLength(1)
  const again = read(fetchOf(0))
  await new Promise(setImmediate)
  await answer(1)
  expect(await again).toEqual([1])
})

test('what was fetched of other map outputs of that peer is not used', async () => {
  prefetcher.add([fetchOf(0)])
  await answer(0)
  const moved = fetchOf(0)
  moved.request.maps = [0, 1]
  const rows = read(moved)
  await new Promise(setImmediate)
  await answer(1)
  expect(await rows).toEqual([1])
})

test('what was fetched of other contents of the shuffle is not used', async () => {
  prefetcher.add([fetchOf(0, 1)])
  await answer(0)
  const rows = read(fetchOf(0, 2))
  await new Promise(setImmediate)
  await answer(1)
  expect(await rows).toEqual([1])
})

test.each([
  ['large', { sizeBytes: EXECUTOR.prefetchBytesMax + 1 }],
  ['of unknown size', {}],
])('a reply that is %s is cancelled, unless its task waits for it', async (_, size) => {
  const added = prefetcher.add(fetches(2))
  const rows = read(fetchOf(0))
  await answer(0, size)
  await answer(1, size)
  expect(await rows).toEqual([0])
  added[Symbol.dispose]()
  expect(asked.map(({ signal }) => signal.aborted)).toEqual([false, true])
  task.abort()
  expect(asked[0]!.signal.aborted).toBe(true)
})

test('a failure reaches a task that waits for the reply; a later task asks again', async () => {
  prefetcher.add(fetches(2))
  const waiting = read(fetchOf(0))
  for (const { reply } of asked) reply.reject(new RangeError('gone'))
  await expect(waiting).rejects.toThrow('gone')
  const later = read(fetchOf(1))
  await new Promise(setImmediate)
  await answer(2)
  expect(await later).toEqual([2])
})

test('requests are bounded, and those of a task that has ended are released', () => {
  const first = prefetcher.add([fetchOf(-1)])
  prefetcher.add(fetches(2 * EXECUTOR.prefetchesMax))
  expect(asked).toHaveLength(EXECUTOR.prefetchesMax)
  first[Symbol.dispose]()
  expect(asked[0]!.signal.aborted).toBe(true)
  expect(asked).toHaveLength(EXECUTOR.prefetchesMax + 1)
})

test('bytes are bounded, and those that a task takes are released', async () => {
  const fitting = EXECUTOR.prefetchedBytesMax / EXECUTOR.prefetchBytesMax
  prefetcher.add(fetches(fitting + 1))
  for (let at = 0; at <= fitting; at++) await answer(at, { sizeBytes: EXECUTOR.prefetchBytesMax })
  expect(asked.filter(({ signal }) => signal.aborted).map(({ reduce }) => reduce)).toEqual([fitting])
  prefetcher.add([fetchOf(100)])
  expect(asked).toHaveLength(fitting + 1)
  await read(fetchOf(0))
  expect(asked.at(-1)!.reduce).toBe(100)
})
