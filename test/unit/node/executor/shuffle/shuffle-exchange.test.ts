import { readdir, rm } from 'node:fs/promises'
import { crc32 } from 'node:zlib'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { ShoalError, WholeBody } from '../../../../../src/base/index.ts'
import type { BucketRequest } from '../../../../../src/node/executor/shuffle/bucket-stream.ts'
import { SHUFFLE as SHUFFLE_CONFIG } from '../../../../../src/node/executor/shuffle/config.ts'
import { CHANNEL_LIMITS } from '../../../../../src/net/config.ts'
import { OutputStore } from '../../../../../src/node/executor/shuffle/output-store.ts'
import { ShuffleExchange } from '../../../../../src/node/executor/shuffle/shuffle-exchange.ts'
import { readFilePart } from '../../../../../src/node/executor/worker/file-part.ts'
import type { StreamChunk } from '../../../../../src/node/executor/worker/worker-protocol.ts'
import { isOnOtherHost, type PeerLocation } from '../../../../../src/node/peer-location.ts'
import { fetchBuckets } from '../../../../../src/rdd/index.ts'
import { encodeRows } from '../../../../../src/rows/index.ts'
import { gather } from '../../../../support/gather.ts'
import { MemoryNetwork, type MemoryTransport } from '../../../../support/net/memory-transport.ts'
import { tempFolder } from '../../../../support/temp-folder.ts'
import { pinSlowdown } from '../../../../../src/base/time/overload.ts'

const SHUFFLE = 's/f'
/** Well compressible, as columns of text are. */
const BUCKET = encodeRows(
  Array.from({ length: 20_000 }, (_, i) => [`key ${i % 100}`, `some text of row ${i}`]),
)

let folder: Awaited<ReturnType<typeof tempFolder>>
let here: MemoryTransport
let there: MemoryTransport
const places = new Map<string, PeerLocation>()

beforeEach(async () => {
  folder = await tempFolder('exchange')
  const network = new MemoryNetwork()
  here = network.join('here')
  there = network.join('there')
})

afterEach(() => folder[Symbol.asyncDispose]())

function hosts(first: string, second: string, address = '/ip4/10.0.0.2/tcp/4001'): void {
  places.set('here', { labels: { host: first }, addresses: ['/ip4/10.0.0.1/tcp/4001'] })
  places.set('there', { labels: { host: second }, addresses: [address] })
}

async function exchange(transport: MemoryTransport, bucket?: Uint8Array): Promise<ShuffleExchange> {
  const store = new OutputStore({
    directory: `${folder.path}/${transport.self}`,
    memoryBytesMax: 1e9,
    peer: transport.self,
  })
  await store.open()
  if (bucket !== undefined) {
    const id = { stage: 0, partition: 0, attempt: 0, term: 1 }
    const sealed = {
      jobId: 's/1',
      session: 's',
      id,
      shuffle: SHUFFLE,
      offsets: [0, bucket.length],
      checksum: crc32(bucket),
    }
    await store.sealMapOutput(sealed, bucket)
  }
  return new ShuffleExchange(transport, store, peer =>
    isOnOtherHost(places.get(transport.self), places.get(peer)),
  )
}

async function fetched(
  bucket: Uint8Array,
  understood = (request: BucketRequest): BucketRequest => request,
): Promise<{ bytes: Buffer; wireBytes: number; fetchedBytes: number }> {
  const server = await exchange(there, bucket)
  there.handle(fetchBuckets, ({ head }) => server.serve(understood(head)))
  const client = await exchange(here)
  const pieces = await gather(
    client.fetch(
      { shuffle: SHUFFLE, node: 0, peers: ['there'], version: 0 },
      0,
      new AbortController().signal,
    ),
  )
  return { bytes: Buffer.concat(pieces.map(({ bytes }) => bytes)), ...client.traffic }
}

test('map outputs are compressed between hosts, and arrive intact', async () => {
  hosts('one', 'two')
  const { bytes, wireBytes, fetchedBytes } = await fetched(BUCKET)
  expect(bytes.equals(BUCKET)).toBe(true)
  expect(fetchedBytes).toBeGreaterThan(BUCKET.length)
  expect(wireBytes).toBeLessThan(BUCKET.length / 2)
})

test('a compressed fetch has the fields without which a peer of 0.8.0 would use one zstd stream', async () => {
  hosts('one', 'two')
  const requests = []
  await fetched(BUCKET, request => (requests.push(request), request))
  expect(requests).toMatchObject([{ mayPack: true, takesPieces: true }])
  const server = await exchange(there, BUCKET)
  expect((await server.serve(requests[0])).head).toMatchObject({ packed: true, inPieces: true })
})

test('a reply that is small only once it is compressed is sent inline', async () => {
  const bucket = encodeRows(Array.from({ length: 5_000 }, (_, i) => ['key', `some text of row ${i}`]))
  const server = await exchange(there, bucket)
  const { head, body } = await server.serve({
    shuffle: SHUFFLE,
    reduce: 0,
    maps: [0],
    mayPack: true,
    takesPieces: true,
  })
  expect(head.sizeBytes).toBeGreaterThan(CHANNEL_LIMITS.inlineBodyBytesMax)
  expect(body instanceof WholeBody && body.sizeBytes).toSatisfy(
    bytes => bytes > 0 && bytes < CHANNEL_LIMITS.inlineBodyBytesMax,
  )
})

test('a fetch of pieces resumes after the last whole one', async () => {
  hosts('one', 'two')
  const bucket = encodeRows(Array.from({ length: 60_000 }, (_, i) => ['key', `some text of row ${i}`]))
  const server = await exchange(there, bucket)
  const offsets: number[] = []
  const client = await exchange(here)
  there.handle(fetchBuckets, async ({ head }) => {
    const reply = await server.serve(head)
    if (offsets.push(head.offset ?? 0) > 1) return reply
    async function* broken(): AsyncGenerator<Uint8Array> {
      const [first, second] = await gather(reply.body)
      yield* [first!, second!.subarray(0, 100)]
      await vi.waitFor(() => expect(client.traffic.fetchedBytes).toBeGreaterThan(0))
      throw TIMEOUT
    }
    return { head: reply.head, body: broken() }
  })
  const locations = { shuffle: SHUFFLE, node: 0, peers: ['there'], version: 0 }
  const content = contentOf(await gather(client.fetch(locations, 0, new AbortController().signal)))
  expect(content.equals(bucket)).toBe(true)
  expect(offsets).toEqual([0, SHUFFLE_CONFIG.replyBufferBytes])
})

test('map outputs are not compressed within a host, as detected by label or loopback address', async () => {
  for (const [second, address] of [
    ['one', '/ip4/10.0.0.2/tcp/4001'],
    ['two', '/ip4/127.0.0.1/tcp/4001'],
    ['two', '/ip6/::1/tcp/4001'],
  ] as const) {
    hosts('one', second, address)
    const { bytes, wireBytes, fetchedBytes } = await fetched(BUCKET)
    expect(bytes.equals(BUCKET)).toBe(true)
    expect(wireBytes).toBe(fetchedBytes)
  }
})

test('small replies are not compressed, even between hosts', async () => {
  hosts('one', 'two')
  const small = encodeRows([['a', 'b']])
  const { bytes, wireBytes, fetchedBytes } = await fetched(small)
  expect(bytes.equals(small)).toBe(true)
  expect(wireBytes).toBe(fetchedBytes)
})

test('small buckets are sent inline in the reply, and large ones are streamed', async () => {
  const request = { shuffle: SHUFFLE, reduce: 0, maps: [0] }
  const small = await (await exchange(here, encodeRows([['a', 'b']]))).serve(request)
  expect(small.body).toBeInstanceOf(WholeBody)
  const large = await (await exchange(there, BUCKET)).serve(request)
  expect(large.body).not.toBeInstanceOf(WholeBody)
  expect(large.head.sizeBytes).toBe(BUCKET.length)
})

test('a range of map outputs is read in order, and needs no holder of the others', async () => {
  hosts('one', 'one')
  const peers = ['gone', 'there', 'here', 'there', 'there', 'here', 'there', 'gone']
  const buckets = peers.map((_, map) => (map === 3 ? new Uint8Array() : encodeRows([['map', map]])))
  const holder = async (transport: MemoryTransport): Promise<ShuffleExchange> => {
    const peer = transport.self
    const store = new OutputStore({ directory: `${folder.path}/${peer}`, memoryBytesMax: 1e9, peer })
    await store.open()
    for (const [map, bytes] of buckets.entries()) {
      if (peers[map] !== peer) continue
      const id = { stage: 0, partition: map, attempt: 0, term: 1 }
      const output = { jobId: 's/1', session: 's', id, shuffle: SHUFFLE }
      await store.sealMapOutput(
        { ...output, offsets: [0, bytes.length], checksum: crc32(bytes) },
        bytes.slice(),
      )
    }
    return new ShuffleExchange(transport, store, () => false)
  }
  const server = await holder(there)
  there.handle(fetchBuckets, ({ head }) => server.serve(head))
  const client = await holder(here)
  const locations = { shuffle: SHUFFLE, node: 0, peers, version: 0 }
  const read = async (start: number, end: number): Promise<Buffer> => {
    const chunks = await gather(client.fetch(locations, 0, new AbortController().signal, { start, end }))
    return Buffer.concat(chunks.map(({ bytes }) => bytes))
  }
  // The leader asks for whole buckets ahead, and these must not be taken for the range.
  using _ahead = client.prefetch([{ locations, reduce: 0 }])
  for (let start = 1; start < 7; start++)
    for (let end = start + 1; end <= 7; end++)
      expect(await read(start, end)).toEqual(Buffer.concat(buckets.slice(start, end)))
  await expect(read(6, 8)).rejects.toMatchObject({ code: 'FETCH_FAILED', details: { map: 7, peer: 'gone' } })
})

test('empty buckets are omitted from a reply, except for the last one', async () => {
  hosts('one', 'one')
  const store = new OutputStore({ directory: `${folder.path}/many`, memoryBytesMax: 1e9, peer: there.self })
  await store.open()
  const row = encodeRows([['a', 'b']])
  for (let map = 0; map < 1_000; map++) {
    const bytes = map === 500 ? row : new Uint8Array()
    const id = { stage: 0, partition: map, attempt: 0, term: 1 }
    const output = {
      jobId: 's/1',
      session: 's',
      id,
      shuffle: SHUFFLE,
      offsets: [0, bytes.length],
      checksum: crc32(bytes),
    }
    await store.sealMapOutput(output, bytes.slice())
  }
  const server = new ShuffleExchange(there, store, () => false)
  there.handle(fetchBuckets, ({ head }) => server.serve(head))
  const locations = {
    shuffle: SHUFFLE,
    node: 0,
    peers: Array.from({ length: 1_000 }, () => 'there'),
    version: 0,
  }
  const client = await exchange(here)
  for (const reader of [client, server])
    expect(await gather(reader.fetch(locations, 0, new AbortController().signal))).toMatchObject([
      { bytes: row },
    ])
  expect(client.traffic.wireBytes).toBe(row.length + 16)
})

/** Outputs of a shuffle that `here` and `there` hold in turns. @param memoryBytesMax of each store */
async function spread(
  buckets: readonly Uint8Array[][],
  memoryBytesMax: number,
  isFar = false,
): Promise<(reduce: number) => Promise<StreamChunk[]>> {
  const exchanges: ShuffleExchange[] = []
  for (const [turn, transport] of [here, there].entries()) {
    const directory = `${folder.path}/${transport.self}`
    const store = new OutputStore({ directory, memoryBytesMax, peer: transport.self })
    await store.open()
    for (let map = turn; map < buckets.length; map += 2) {
      const offsets = [0]
      for (const { length } of buckets[map]!) offsets.push(offsets.at(-1)! + length)
      const bytes = new Uint8Array(Buffer.concat(buckets[map]!))
      const id = { stage: 0, partition: map, attempt: 0, term: 1 }
      const names = { jobId: 's/1', session: 's', id, shuffle: SHUFFLE }
      await store.sealMapOutput({ ...names, offsets, checksum: crc32(bytes) }, bytes)
    }
    exchanges.push(new ShuffleExchange(transport, store, () => isFar))
  }
  there.handle(fetchBuckets, ({ head }) => exchanges[1]!.serve(head))
  const peers = buckets.map((_, map) => (map % 2 === 0 ? 'here' : 'there'))
  const locations = { shuffle: SHUFFLE, node: 0, peers, version: 0 }
  return reduce => gather(exchanges[0]!.fetch(locations, reduce, new AbortController().signal))
}

/** Concatenates the chunks as a worker would read them. */
function contentOf(chunks: readonly StreamChunk[]): Buffer {
  const parts: Uint8Array[] = []
  for (const { bytes, files = [] } of chunks) {
    let from = 0
    for (const { at, file } of files) parts.push(bytes.subarray(from, (from = at)), ...readFilePart(file))
    parts.push(bytes.subarray(from))
  }
  return Buffer.concat(parts)
}

function bucketsOf(maps: number, reduces: number, charsOf: (n: number) => number): Uint8Array[][] {
  return Array.from({ length: maps }, (_, map) =>
    Array.from({ length: reduces }, (_, reduce) => {
      const chars = charsOf(map * reduces + reduce)
      return encodeRows(chars === 0 ? [] : [[`${map} ${reduce}`, 'x'.repeat(chars)]])
    }),
  )
}

test.each([
  ['in memory', 1e9],
  ['partly on disk', 400_000],
  ['on disk', 0],
])('buckets of all sizes come in map order when they are %s', async (_, memoryBytesMax) => {
  const sizes = [0, 1, 0, 20, 0, 900, 1_100, 0, 5, 3, 0]
  const buckets = bucketsOf(12, 70, n => (n % 211 === 0 ? 300_000 : n % 97 === 0 ? 40_000 : sizes[n % 11]!))
  const read = await spread(buckets, memoryBytesMax)
  for (let reduce = 0; reduce < 70; reduce++) {
    const wanted = Buffer.concat(buckets.map(ofMap => ofMap[reduce]!))
    expect(contentOf(await read(reduce)).equals(wanted), `partition ${reduce}`).toBe(true)
  }
  await expect(read(70)).rejects.toMatchObject({ code: 'FETCH_FAILED' })
})

test.each([
  ['in memory', 1e9, false],
  ['on disk', 0, false],
  ['on disk, compressed', 0, true],
])('tasks that run together share requests for buckets %s', async (_, memoryBytesMax, isFar) => {
  const buckets = bucketsOf(8, 40, n => (n === 75 ? 1_200_000 : [0, 30, 1_500][n % 3]!))
  const read = await spread(buckets, memoryBytesMax, isFar)
  let requests = 0
  there.dispatcher.watcher = () => void requests++
  for (const [reduce, chunks] of (await Promise.all(buckets[0]!.map((_, reduce) => read(reduce)))).entries())
    expect(contentOf(chunks).equals(Buffer.concat(buckets.map(ofMap => ofMap[reduce]!)))).toBe(true)
  expect(requests).toBeLessThan(10)
})

const TIMEOUT = new ShoalError('TIMEOUT', { what: 'a body', timeoutMs: 1 })
const LOST = new ShoalError('CONNECTION_LOST', { peer: 'there' })

test.each([
  { name: 'resumes after a timeout', error: TIMEOUT, offsets: [0, 1_001], isRead: true },
  {
    name: 'resumes after a connection was lost to overload',
    error: LOST,
    factor: 3,
    offsets: [0, 1_001],
    isRead: true,
  },
  { name: 'fails at once when a connection is lost without overload', error: LOST, offsets: [0] },
  { name: 'fails at once when the holder is dead', error: LOST, factor: 3, isAlive: false, offsets: [0] },
  {
    name: 'does not resume if the outputs have changed',
    error: TIMEOUT,
    head: { checksum: 1 },
    offsets: [0, 1_001],
  },
])('a fetch $name', async ({ error, factor = 1, isAlive = true, head, offsets, isRead = false }) => {
  pinSlowdown(factor)
  onTestFinished(() => pinSlowdown(1))
  const server = await exchange(there, BUCKET)
  const asked: number[] = []
  const begun = Promise.withResolvers<void>()
  there.handle(fetchBuckets, async ({ head: request }) => {
    const reply = await server.serve(request)
    if (asked.push(request.offset ?? 0) > 1) return reply
    async function* broken(): AsyncGenerator<Uint8Array> {
      yield (await gather(reply.body))[0]!.subarray(0, 1_001)
      await begun.promise
      throw error
    }
    return { head: { ...reply.head, ...head }, body: broken() }
  })
  const store = new OutputStore({ directory: folder.path, memoryBytesMax: 0, peer: 'here' })
  const client = new ShuffleExchange(
    here,
    store,
    () => false,
    () => isAlive,
  )
  const read = async (): Promise<boolean> => {
    const chunks: StreamChunk[] = []
    const locations = { shuffle: SHUFFLE, node: 0, peers: ['there'], version: 0 }
    for await (const chunk of client.fetch(locations, 0, new AbortController().signal)) {
      chunks.push(chunk)
      begun.resolve()
    }
    return contentOf(chunks).equals(BUCKET)
  }
  expect(await read().catch(({ code }) => code)).toBe(isRead || 'FETCH_FAILED')
  expect(asked).toEqual(offsets)
})

test.for([
  { holder: 'of this version', isOld: false, host: 'one', requestsMax: 1 },
  { holder: 'on another host', isOld: false, host: 'two', requestsMax: 1 },
  { holder: 'of 0.8.0', isOld: true, host: 'one', requestsMax: 16 },
])(
  'one of few readers gets the buckets of 16 tasks from a holder $holder',
  async ({ isOld, host, requestsMax }) => {
    hosts('one', host)
    const buckets = Array.from({ length: 16 }, (_, reduce) =>
      encodeRows(Array.from({ length: 600 }, (_, i) => [`key ${reduce}`, `some text of row ${i}`])),
    )
    const bytes = Buffer.concat(buckets)
    const offsets = [0]
    for (const { length } of buckets) offsets.push(offsets.at(-1)! + length)
    const store = new OutputStore({ directory: `${folder.path}/many`, memoryBytesMax: 1e9, peer: there.self })
    await store.open()
    const id = { stage: 0, partition: 0, attempt: 0, term: 1 }
    await store.sealMapOutput(
      { jobId: 's/1', session: 's', id, shuffle: SHUFFLE, offsets, checksum: crc32(bytes) },
      bytes,
    )
    const server = new ShuffleExchange(there, store, () => false)
    let requests = 0
    there.handle(fetchBuckets, ({ head: { replyBytes, ...former } }) => {
      requests += 1
      return server.serve(isOld ? former : { ...former, replyBytes })
    })
    const client = await exchange(here)
    const locations = { shuffle: SHUFFLE, node: 0, peers: ['there'], version: 0 }
    using _ = client.prefetch(
      buckets.map((_, reduce) => ({ locations, reduce })),
      { hasFewReaders: true },
    )
    await client.whenFetched()
    const prefetches = requests
    for (const [reduce, bucket] of buckets.entries()) {
      const pieces = await gather(client.fetch(locations, reduce, new AbortController().signal))
      expect(Buffer.concat(pieces.map(piece => piece.bytes)).equals(bucket)).toBe(true)
    }
    expect(bytes.length).toBeGreaterThan(2 * CHANNEL_LIMITS.inlineBodyBytesMax)
    expect(requests).toBe(prefetches)
    expect(requests).toBeLessThanOrEqual(requestsMax)
  },
)

test('a cancelled task does not wait for a holder', async () => {
  const task = new AbortController()
  there.handle(fetchBuckets, () => new Promise(() => task.abort(new Error('cancelled'))))
  const locations = { shuffle: SHUFFLE, node: 0, peers: ['there'], version: 0 }
  await expect(gather((await exchange(here)).fetch(locations, 0, task.signal))).rejects.toThrow('cancelled')
})

test('hundreds of tiny buckets reach the worker as one chunk', async () => {
  const read = await spread(
    bucketsOf(400, 1, () => 1),
    1e9,
  )
  expect(await read(0)).toHaveLength(1)
})

test.each([
  ['here', 2],
  ['there', 3],
])(
  'a file missing on peer %s is blamed on its own map output, not on a preceding empty one',
  async (peer, map) => {
    const read = await spread(
      bucketsOf(4, 1, n => (n < 2 ? 0 : 1)),
      0,
    )
    for (const name of await readdir(`${folder.path}/${peer}`)) await rm(`${folder.path}/${peer}/${name}`)
    await expect(read(0)).rejects.toMatchObject({ code: 'FETCH_FAILED', details: { map, peer } })
  },
)

test('a corrupt or truncated compressed body causes FETCH_FAILED, never wrong rows', async () => {
  hosts('one', 'two')
  const server = await exchange(there, BUCKET)
  const client = await exchange(here)
  const whole = Buffer.concat(
    await gather((await server.serve({ shuffle: SHUFFLE, reduce: 0, maps: [0], mayPack: true })).body),
  )
  const damaged = Buffer.from(whole)
  const middle = Math.floor(whole.length / 2)
  damaged.fill(0x5a, middle, middle + 64)
  for (const bytes of [damaged, whole.subarray(0, middle), Buffer.from('no zstd at all')]) {
    there.handle(fetchBuckets, async () => ({
      head: { packed: true, sizeBytes: 0, checksum: 0 },
      body: chunks(bytes),
    }))
    const all = gather(
      client.fetch(
        { shuffle: SHUFFLE, node: 0, peers: ['there'], version: 0 },
        0,
        new AbortController().signal,
      ),
    )
    await expect(all).rejects.toMatchObject({
      code: 'FETCH_FAILED',
      details: { shuffle: SHUFFLE, map: 0, peer: 'there' },
    })
  }
})

async function* chunks(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += 1000) yield bytes.subarray(at, at + 1000)
}
