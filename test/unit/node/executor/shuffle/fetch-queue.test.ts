import { setImmediate as turn } from 'node:timers/promises'
import * as fc from 'fast-check'
import { beforeEach, expect, test } from 'vitest'
import { asPeerId, bodyOf, collect } from '../../../../../src/base/index.ts'
import { EXECUTOR } from '../../../../../src/node/config.ts'
import type { BucketReply } from '../../../../../src/node/executor/shuffle/bucket-stream.ts'
import { SHUFFLE } from '../../../../../src/node/executor/shuffle/config.ts'
import { FetchQueue, type FetchSource } from '../../../../../src/node/executor/shuffle/fetch-queue.ts'

interface Asked extends PromiseWithResolvers<BucketReply> {
  peer: string
  reduces: number[]
}

const { signal } = new AbortController()
let queue: FetchQueue
let asked: Asked[]
let isConnected: boolean

function reset(): void {
  asked = []
  isConnected = true
  queue = new FetchQueue({
    isConnected: () => isConnected,
    ask(peer, { reduce, also = [] }) {
      asked.push({ peer, reduces: [reduce, ...also], ...Promise.withResolvers<BucketReply>() })
      return asked.at(-1)!.promise
    },
  })
}

beforeEach(reset)

function sourceOf(peer: number, expectedBytes = 0): FetchSource {
  return {
    peer: asPeerId(`p${peer}`),
    shuffle: 's/f',
    maps: [0],
    expectedBytes,
    prefetches: new Map(),
    queued: new Set(),
  }
}

function range(length: number): number[] {
  return Array.from({ length }, (_, index) => index)
}

function prefetch(source: FetchSource, reduces: number[]): Disposable {
  return queue.prefetch(reduces.map(reduce => ({ source, reduce })))
}

/** Each partition is filled with its own number. */
async function answer({ reduces, resolve }: Asked, { bytes = 1 } = {}): Promise<void> {
  const sent = reduces.slice(0, Math.max(1, EXECUTOR.wholeReplyBytesMax / bytes))
  const head = { packed: false, sizeBytes: sent.length * bytes, checksum: 1 }
  resolve({
    head: { ...head, ...(sent.length > 1 && { sizes: sent.map(() => bytes) }) },
    body: bodyOf(...sent.map(reduce => Buffer.alloc(bytes, reduce))),
  })
  await turn()
}

async function taken(source: FetchSource, reduce: number): Promise<number | undefined> {
  const reply = await queue.take(source, reduce, signal)
  return (reply instanceof Uint8Array ? reply : await collect(reply.body, Infinity))[0]
}

test('each holder is asked once for all waiting tasks', async () => {
  const sources = range(63).map(peer => sourceOf(peer, 4_000))
  for (const reduce of range(4)) queue.prefetch(sources.map(source => ({ source, reduce })))
  await turn()
  const first = sources.map(source => taken(source, 0))
  for (const each of asked) await answer(each, { bytes: 4_000 })
  expect(new Set(await Promise.all(first))).toEqual(new Set([0]))
  for (const source of sources)
    for (const reduce of [3, 1, 2]) expect(await taken(source, reduce)).toBe(reduce)
  expect(asked).toHaveLength(63)
})

test('partitions that would not fit into one inline reply are requested in parallel', async () => {
  prefetch(sourceOf(0, 20_000), range(5))
  await turn()
  expect(asked.map(({ reduces }) => reduces.join())).toEqual(['0,1', '2,3', '4'])
})

test('whenFetched waits for the last reply, also of a request that had to wait for a dial', async () => {
  await queue.whenFetched()
  isConnected = false
  for (const peer of range(SHUFFLE.firstContactsMax + 1)) prefetch(sourceOf(peer), [0])
  let isFetched = false
  void queue.whenFetched().then(() => (isFetched = true))
  await turn()
  for (const each of asked) if (asked.indexOf(each) < SHUFFLE.firstContactsMax) await answer(each)
  expect(isFetched).toBe(false)
  asked.at(-1)!.reject(new Error('gone'))
  await turn()
  expect(isFetched).toBe(true)
})

test('requests to unconnected peers are throttled, and a running task has priority', async () => {
  isConnected = false
  for (const peer of range(63)) prefetch(sourceOf(peer), [0])
  await turn()
  void taken(sourceOf(99), 0)
  await turn()
  expect(asked).toHaveLength(SHUFFLE.firstContactsMax)
  await answer(asked[0]!)
  expect(asked.slice(SHUFFLE.firstContactsMax)).toMatchObject([{ peer: 'p99' }])
})

test('a failed request fails only the task that waits for it, and other tasks retry', async () => {
  const source = sourceOf(0)
  prefetch(source, [0, 1])
  const first = taken(source, 0)
  await turn()
  asked[0]!.reject(new Error('gone'))
  await expect(first).rejects.toThrow('gone')
  const second = taken(source, 1)
  await turn()
  await answer(asked[1]!)
  expect(await second).toBe(1)
})

test.each([[[1, 2]], [[1, 1, 0]]])(
  'a two-byte reply for two partitions is rejected if it declares the sizes %j',
  async sizes => {
    const source = sourceOf(0)
    const both = Promise.all([taken(source, 0), taken(source, 1)])
    await turn()
    asked[0]!.resolve({ head: { packed: false, sizeBytes: 2, sizes }, body: bodyOf(Uint8Array.of(0, 1)) })
    await expect(both).rejects.toMatchObject({ code: 'BAD_MESSAGE' })
  },
)

test('a large partition is not prefetched, and its body is closed', async () => {
  prefetch(sourceOf(0), [0])
  await turn()
  const body = bodyOf(Uint8Array.of(1))[Symbol.asyncIterator]()
  asked[0]!.resolve({ head: { packed: false, sizeBytes: EXECUTOR.prefetchBytesMax + 1 }, body })
  await turn()
  expect([queue.heldBytes, (await body.next()).done]).toEqual([0, true])
})

test('in any order of events, tasks get the right partitions within the budget, and no memory leaks', async () => {
  const step = fc.tuple(
    fc.constantFrom('prefetch', 'take', 'drop', 'answer', 'answer', 'answer'),
    fc.nat(200),
  )
  await fc.assert(
    fc.property(fc.array(step, { minLength: 80, maxLength: 120 }), fc.boolean(), async (steps, connected) => {
      reset()
      isConnected = connected
      const sources = range(12).map(peer => sourceOf(peer))
      const handles: Disposable[] = []
      const reads: Promise<boolean>[] = []
      for (const [kind, n] of steps) {
        const source = sources[n % 12]!
        if (kind === 'prefetch') handles.push(prefetch(source, range(n % 17)))
        else if (kind === 'take') reads.push(taken(source, n % 7).then(got => got === n % 7))
        else if (kind === 'drop') handles[n % 20]?.[Symbol.dispose]()
        else if (asked.length > 0) {
          const bytes = [1, 25_000, 900_000, 900_000, 1_100_000][n % 5]
          await answer(asked.splice(n % asked.length, 1)[0]!, { bytes, isOld: n % 3 === 0 })
        }
        expect(queue.heldBytes).toBeLessThanOrEqual(1.01 * EXECUTOR.prefetchedBytesMax)
      }
      for (await turn(); asked.length > 0;) await answer(asked.pop()!)
      expect(await Promise.all(reads)).not.toContain(false)
      for (const handle of handles) handle[Symbol.dispose]()
      expect(queue.heldBytes).toBe(0)
    }),
    { numRuns: 20, seed: 1 },
  )
})
