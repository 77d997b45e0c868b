import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { ShoalError, type PeerId } from '../../../../../src/base/index.ts'
import {
  bytesOf,
  viewOf,
  fetchFailed,
  BucketParser,
  type BucketSegment,
} from '../../../../../src/node/executor/shuffle/bucket-stream.ts'
import { mergeInMapOrder } from '../../../../../src/node/executor/shuffle/bucket-merge.ts'
import { decodeRows, wholeBatchBytes } from '../../../../../src/rdd/index.ts'
import { encodeRows } from '../../../../../src/rows/index.ts'
import { gather } from '../../../../support/gather.ts'
import { SHUFFLE } from '../../../../../src/node/executor/shuffle/config.ts'
import { readBuckets as readInWorker } from '../../../../../src/node/executor/worker/storage/bucket-reader.ts'

interface Bucket {
  map: number
  bytes: Uint8Array
}

interface ReadPiece extends Bucket {
  isLast: boolean
}

function framed(buckets: readonly Bucket[]): Uint8Array {
  return Buffer.concat(
    buckets.flatMap(({ map, bytes }) => [
      new Uint8Array(Uint32Array.of(map, bytes.byteLength).buffer),
      bytes,
    ]),
  )
}

async function* readBuckets(body: AsyncIterable<Uint8Array>): AsyncGenerator<ReadPiece> {
  const parser = new BucketParser()
  for await (const chunk of body)
    for (const piece of parser.push(chunk))
      yield { map: piece.map, bytes: bytesOf(piece), isLast: piece.isLast }
  parser.end()
}

function pieceOf(map: number, bytes = encodeRows([map])): BucketSegment {
  return { map, view: viewOf(bytes), path: undefined, start: 0, end: bytes.length, isLast: true }
}

function rowsOf(chunks: readonly { bytes: Uint8Array }[]): unknown[] {
  return chunks.flatMap(({ bytes }) => decodeRows(bytes))
}

/** Reassembles pieces into buckets. */
function whole(pieces: readonly ReadPiece[]): Bucket[] {
  const buckets: Bucket[] = []
  let open: Uint8Array[] = []
  for (const { map, bytes, isLast } of pieces) {
    open.push(bytes)
    if (!isLast) continue
    buckets.push({ map, bytes: Buffer.concat(open) })
    open = []
  }
  expect(open).toEqual([])
  return buckets
}

async function* cut(bytes: Uint8Array, sizes: readonly number[]): AsyncGenerator<Uint8Array> {
  let at = 0
  for (const size of sizes) {
    yield bytes.subarray(at, at + size)
    at += size
  }
  yield bytes.subarray(at)
}

describe('framing', () => {
  test('buckets round-trip, however the body is chunked', async () => {
    const bucket = fc.record({ map: fc.nat(0xffff_ffff), bytes: fc.uint8Array({ maxLength: 40 }) })
    const sizes = fc.array(fc.nat(25), { maxLength: 60 })
    await fc.assert(
      fc.property(fc.array(bucket, { maxLength: 12 }), sizes, async (buckets, chunkSizes) => {
        const read = whole(await gather(readBuckets(cut(framed(buckets), chunkSizes))))
        expect(read.map(({ map, bytes }) => ({ map, bytes: [...bytes] }))).toEqual(
          buckets.map(({ map, bytes }) => ({ map, bytes: [...bytes] })),
        )
      }),
      { numRuns: 200 },
    )
  })

  test('a body truncated anywhere inside a header or a bucket is rejected', async () => {
    const bytes = framed([
      { map: 0, bytes: Uint8Array.of(1, 2, 3) },
      { map: 1, bytes: Uint8Array.of() },
      { map: 2, bytes: Uint8Array.of(4, 5) },
    ])
    const whole = new Set([0, 11, 19, bytes.byteLength])
    for (let length = 0; length <= bytes.byteLength; length++) {
      const read = gather(readBuckets(cut(bytes.subarray(0, length), [])))
      if (whole.has(length)) await read
      else await expect(read, `cut at ${length}`).rejects.toMatchObject({ code: 'BAD_MESSAGE' })
    }
  })
})

/** Peers with one row, their map number, in each bucket. */
class Holders {
  readonly abort = new AbortController()
  readonly signal = this.abort.signal
  rowsOf = (map: number): unknown[] => [map]
  readonly opened: string[] = []
  readonly closed: string[] = []
  readonly failing: Record<string, { at: number; error: unknown }>

  constructor(failing: Record<string, { at: number; error: unknown }> = {}) {
    this.failing = failing
  }

  async *open(peer: PeerId, maps: number[]): AsyncGenerator<BucketSegment[]> {
    this.opened.push(`${peer}: ${maps.join()}`)
    try {
      for (const map of maps) {
        if (this.failing[peer]?.at === map) {
          const { error } = this.failing[peer]
          if (error === undefined) return
          throw error
        }
        yield [pieceOf(map, encodeRows(this.rowsOf(map)))]
      }
    } finally {
      this.closed.push(peer)
    }
  }
}

const PEERS = ['a', 'b', 'a', 'c', 'b', 'a']

describe('merging', () => {
  test('buckets come in map order, over one stream for each peer', async () => {
    const holders = new Holders()
    const merged = await gather(mergeInMapOrder('s/f', PEERS, holders))
    expect(rowsOf(merged)).toEqual([0, 1, 2, 3, 4, 5])
    expect(holders.opened).toEqual(['a: 0,2,5', 'b: 1,4', 'c: 3'])
  })

  test('buckets that a stream omits count as empty, provided that its last map arrives', async () => {
    const given: Record<string, [map: number, bytes: number][]> = {
      a: [
        [2, 1],
        [5, 0],
      ],
      b: [[4, 1]],
      c: [[3, 0]],
    }
    const source = {
      signal: new AbortController().signal,
      async *open(peer: PeerId): AsyncGenerator<BucketSegment[]> {
        for (const [map, bytes] of given[peer]!) yield [pieceOf(map, encodeRows(bytes === 0 ? [] : [map]))]
      },
    }
    expect(rowsOf(await gather(mergeInMapOrder('s/f', PEERS, source)))).toEqual([2, 4])
    given['a']!.pop()
    await expect(gather(mergeInMapOrder('s/f', PEERS, source))).rejects.toMatchObject({
      code: 'FETCH_FAILED',
      details: { map: 5, peer: 'a' },
    })
  })

  test('a dying peer causes FETCH_FAILED, which names its first undelivered map', async () => {
    for (const error of [
      new ShoalError('CONNECTION_LOST', { peer: 'b' }),
      new ShoalError('CANCELLED', { what: 'an executor that stops' }),
      undefined,
    ]) {
      const holders = new Holders({ b: { at: 4, error } })
      const merging = gather(mergeInMapOrder('s/f', PEERS, holders))
      await expect(merging).rejects.toMatchObject({
        code: 'FETCH_FAILED',
        details: { shuffle: 's/f', map: 4, peer: 'b' },
      })
    }
  })

  test('a FETCH_FAILED error from the holder is propagated unchanged', async () => {
    const error = fetchFailed('s/f', 2, 'a', undefined)
    await expect(gather(mergeInMapOrder('s/f', PEERS, new Holders({ a: { at: 2, error } })))).rejects.toBe(
      error,
    )
  })

  test('the fetch fails if a peer sends a map that was not requested', async () => {
    const liar = {
      signal: new AbortController().signal,
      open: async function* () {
        yield [pieceOf(1)]
      },
    }
    await expect(gather(mergeInMapOrder('s/f', ['a'], liar))).rejects.toMatchObject({
      details: { map: 0, peer: 'a' },
    })
  })

  test('a bucket that ends inside a batch is not completed by the next one', async () => {
    const source = {
      signal: new AbortController().signal,
      async *open(): AsyncGenerator<BucketSegment[]> {
        yield [pieceOf(0, encodeRows([1, 2, 3]).subarray(0, 24)), pieceOf(1)]
      },
    }
    const [first, second] = await gather(mergeInMapOrder('s/f', ['a', 'a'], source))
    expect(() => rowsOf([first!])).toThrow('do not decode')
    expect(rowsOf([second!])).toEqual([1])
  })

  test('cancellation by the reader is not reported as a fetch failure', async () => {
    const cancelled = new ShoalError('CANCELLED', { what: 'task' })
    const holders = new Holders({ a: { at: 0, error: cancelled } })
    holders.abort.abort(cancelled)
    await expect(gather(mergeInMapOrder('s/f', ['a'], holders))).rejects.toBe(cancelled)
  })

  test('a reader that stops early closes all streams', async () => {
    const holders = new Holders()
    holders.rowsOf = map => [map, 'x'.repeat(100_000)]
    for await (const _ of mergeInMapOrder('s/f', PEERS, holders)) break
    await expect.poll(() => holders.closed.sort()).toEqual(['a', 'b', 'c'])
  })
})

test('a task has a bounded number of streams open, however many holders there are', async () => {
  const peers = Array.from({ length: 1_500 }, (_, map) => `p${(map >> 1) % 600}`)
  const holders = new Holders()
  let openMax = 0
  const source = {
    signal: holders.signal,
    rotation: 5,
    open(peer: PeerId, maps: number[]) {
      openMax = Math.max(openMax, holders.opened.length - holders.closed.length)
      return holders.open(peer, maps)
    },
  }
  expect(rowsOf(await gather(mergeInMapOrder('s/f', peers, source)))).toEqual([...peers.keys()])
  expect(openMax).toBeLessThanOrEqual(SHUFFLE.openHoldersMax)
  expect(holders.opened[0]).toBe('p5: 10,11')
})

/** Reads the buckets as a task would. Frees each buffer afterwards, as a sort does. */
async function readByTask(buckets: Uint8Array[], chunkBytes: number): Promise<Uint8Array[]> {
  const body = framed(buckets.map((bytes, map) => ({ map, bytes })))
  const parser = new BucketParser()
  async function* open(): AsyncGenerator<BucketSegment[]> {
    for (let at = 0; at < body.length; at += chunkBytes) yield parser.push(body.subarray(at, at + chunkBytes))
  }
  async function* piped() {
    const source = { signal: new AbortController().signal, open }
    for await (const chunk of mergeInMapOrder(
      's/f',
      buckets.map(() => 'a'),
      source,
    ))
      yield { ...chunk, bytes: new Uint8Array(chunk.bytes) }
  }
  const read: Uint8Array[] = []
  for await (const bytes of readInWorker(piped(), { shuffle: 's/f', peer: 'b' })) {
    read.push(new Uint8Array(bytes))
    structuredClone(bytes.buffer, { transfer: [bytes.buffer] })
  }
  return read
}

test.each([1, 7, 16, 100, 1_000, 5_000])(
  'a worker reassembles complete row batches from chunks of %i bytes',
  async chunkBytes => {
    const batches = [1, 90, 3, 3, 300, 40, 1].map(rows =>
      encodeRows(Array.from({ length: rows }, (_, i) => `row ${i} of ${rows}`)),
    )
    const buckets = [batches[0]!, Buffer.concat(batches), ...batches]
    const read = await readByTask(buckets, chunkBytes)
    for (const bytes of read) expect(wholeBatchBytes(bytes)).toEqual({ whole: bytes.length, nextBytes: 0 })
    expect(Buffer.concat(read).equals(Buffer.concat(buckets))).toBe(true)
  },
)

test('a worker does not complete a truncated bucket with the next one', async () => {
  const buckets = [encodeRows([1, 2, 3]).slice(0, 24), encodeRows([4])]
  expect(await readByTask(buckets, 10)).toEqual(buckets)
})
