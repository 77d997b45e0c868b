import { randomBytes } from 'node:crypto'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { asPeerId, sleep, WholeBody } from '../../../../src/base/index.ts'
import type { FileOptions } from '../../../../src/dht/index.ts'
import { blockPipe } from '../../../../src/dht/messages/block-messages.ts'
import { pipelineOrder } from '../../../../src/dht/transfer/pipeline-order.ts'
import { bytesOf, chunked, DhtMesh, eventually } from '../../../support/dht/dht-mesh.ts'

const MIB = 2 ** 20
const CHUNK_BYTES = 128 * 1024
/** One block; a pipeline buffers at most a quarter of it. */
const BYTES = randomBytes(8 * MIB)
const OWNERS = ['ada', 'bob', 'cyd']
const BINARY = { format: 'binary' } as const

let mesh: DhtMesh
/** Bytes of request bodies, by sender. */
let sent: Map<string, number>
/** The pipeline of the first block, in the order that its writer chose. */
let pipeline: string[]
afterEach(async () => mesh[Symbol.asyncDispose]())

/** Three peers own all slots. The fourth, dan, owns none. */
async function start(options: Partial<FileOptions> = {}): Promise<void> {
  mesh = await DhtMesh.start(OWNERS, { replayBytes: MIB, lateReplicaMs: 20_000, ...options })
  await mesh.join('dan')
  sent = new Map()
  pipeline = []
  for (const { name, transport } of mesh.peers.values()) {
    const call = transport.call.bind(transport)
    const count = (bytes: number): void => void sent.set(name, (sent.get(name) ?? 0) + bytes)
    async function* counted(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
      for await (const chunk of body) {
        count(chunk.length)
        yield chunk
      }
    }
    transport.call = (to, type, head, { body, ...rest } = {}) => {
      if (type.name === blockPipe.name && pipeline.length === 0)
        pipeline = [to, ...blockPipe.request.parse(head).next]
      if (body instanceof WholeBody) count(body.sizeBytes)
      const streamed = body === undefined || body instanceof WholeBody ? body : counted(body)
      return call(to, type, head, { ...rest, ...(streamed !== undefined && { body: streamed }) })
    }
  }
}

/** Yields `BYTES`, and calls `act` after 6 of the 8 MiB. */
async function* interrupted(act: () => void): AsyncGenerator<Uint8Array, void> {
  yield* chunked(BYTES.subarray(0, 6 * MIB), CHUNK_BYTES)
  act()
  yield* chunked(BYTES.subarray(6 * MIB), CHUNK_BYTES)
}

/** Changes how the store of a peer reads the bytes of new blocks. */
function slowDisk(name: string, wait: (bytes: number) => Promise<void> | undefined): void {
  const { store } = mesh.peer(name)
  async function* slowly(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    let bytes = 0
    for await (const chunk of source) {
      await wait((bytes += chunk.length))
      yield chunk
    }
  }
  store.write = (blockId, source, options) => store.disk.write(blockId, slowly(source), options)
}

/** The holders of the file's only block, after each of their replicas was compared with the bytes. */
async function holders(bytes: Buffer = BYTES): Promise<string[]> {
  const block = mesh.namespace.blocksOf('/f')[0]!
  for (const holder of block.holders)
    expect((await bytesOf(mesh.peer(holder).store.read(block.blockId))).equals(bytes), holder).toBe(true)
  return block.holders.toSorted()
}

const without = (...names: unknown[]): string[] => OWNERS.filter(name => !names.includes(name))

describe('a pipeline', () => {
  it.each([
    ['ada', 2],
    ['dan', 3],
  ])('written from %s makes each peer send the block at most once', async (writer, senders) => {
    await start()
    await mesh.peer(writer).service.put('/f', chunked(BYTES, CHUNK_BYTES), BINARY)
    expect(await holders()).toEqual(OWNERS)
    expect([...sent.values()]).toEqual(Array.from({ length: senders }, () => BYTES.length))
  })

  it('also carries the files that a task stages', async () => {
    await start()
    mesh.apply({ type: 'mkdir', path: '/job/parts', parents: true })
    const bytes = BYTES.subarray(0, MIB / 2)
    const target = { directory: '/job/parts', part: 'part-0', leaseMs: 60_000, ...BINARY }
    await mesh.peer('ada').service.writeStaged(target, ReadableStream.from([{ file: 'f' }, bytes]))
    expect([...sent.values()]).toEqual([bytes.length, bytes.length])
  })

  it('is not used for a small block', async () => {
    await start()
    const length = 1_000
    const bytes = BYTES.subarray(0, length)
    await mesh.peer('dan').service.put('/f', chunked(bytes, CHUNK_BYTES), BINARY)
    expect(await holders(bytes)).toEqual(OWNERS)
    expect([...sent]).toEqual([['dan', 3 * length]])
  })

  it.each([0, 1, 2])('bypasses peer %i when it dies, without restarting the block', async position => {
    await start()
    const source = interrupted(() => mesh.kill(pipeline[position]!, { noticed: false }))
    const put = await mesh.peer('dan').service.put('/f', source, BINARY)
    expect(put.degraded).toBe(1)
    expect(await holders()).toEqual(without(pipeline[position]))
    for (const bytes of sent.values()) expect(bytes).toBeLessThan(BYTES.length + 3 * MIB)
  })

  it('counts the downstream replicas of a peer that dies after the last byte', async () => {
    await start()
    for (const name of OWNERS) {
      const { store } = mesh.peer(name)
      store.write = async (blockId, source, options) => {
        const stored = await store.disk.write(blockId, source, options)
        if (name !== pipeline[0]) return stored
        await eventually('all have it', () => OWNERS.every(each => mesh.peer(each).store.has(blockId)))
        mesh.kill(name, { noticed: false })
        return stored
      }
    }
    await mesh.peer('dan').service.put('/f', chunked(BYTES, CHUNK_BYTES), BINARY)
    expect(await holders()).toEqual(without(pipeline[0]))
  })

  it('copies the block to a spare peer when two of its three peers die', async () => {
    await start()
    const source = interrupted(() => {
      for (const name of pipeline.slice(0, 2)) mesh.kill(name, { noticed: false })
    })
    await mesh.peer('dan').service.put('/f', source, BINARY)
    expect(await holders()).toEqual([pipeline[2], 'dan'])
  })

  it('passes through a peer whose disk is full, and a spare takes its place', async () => {
    await start()
    mesh.peer('bob').fs.setFree(-1)
    await mesh.peer('ada').service.put('/f', chunked(BYTES, CHUNK_BYTES), BINARY)
    expect(await holders()).toEqual(['ada', 'cyd', 'dan'])
  })

  it('reaches both of two owners that cannot reach each other', async () => {
    await start()
    mesh.network.block('bob', 'cyd')
    await mesh.peer('ada').service.put('/f', chunked(BYTES, CHUNK_BYTES), BINARY)
    expect(await holders()).toEqual(OWNERS)
  })

  it.each([0, 2])('drops only peer %i when its disk hangs', async position => {
    await start({ replicaStallMs: 1_000 })
    for (const name of OWNERS)
      slowDisk(name, bytes =>
        name === pipeline[position] && bytes > MIB ? new Promise(() => {}) : undefined,
      )
    await mesh.peer('dan').service.put('/f', chunked(BYTES, CHUNK_BYTES), BINARY)
    expect(await holders()).toEqual(without(pipeline[position]))
  })

  it.each(['bob', 'cyd'])('waits for the slow disk of %s as long as it makes progress', async name => {
    await start({ lateReplicaMs: 1_000 })
    const bytes = BYTES.subarray(0, MIB)
    slowDisk(name, () => sleep(200))
    await mesh.peer('ada').service.put('/f', chunked(bytes, CHUNK_BYTES), BINARY)
    expect(await holders(bytes)).toEqual(OWNERS)
  })

  it('stops reading its source when it is one window ahead of the slowest peer', async () => {
    await start({ replicaStallMs: 60_000 })
    const held = Promise.withResolvers<void>()
    for (const name of OWNERS) slowDisk(name, () => (name === pipeline[2] ? held.promise : undefined))
    let read = 0
    async function* source(): AsyncGenerator<Uint8Array, void> {
      for await (const chunk of chunked(BYTES, CHUNK_BYTES)) {
        read += chunk.length
        yield chunk
      }
    }
    const put = mesh.peer('dan').service.put('/f', source(), BINARY)
    await eventually('the window is sent', () => (sent.get(pipeline[1] ?? '') ?? 0) >= 2 * MIB)
    expect(read).toBe(2 * MIB)
    held.resolve()
    await put
    expect(await holders()).toEqual(OWNERS)
  })

  it.each([
    ['gives up', {}, () => {}],
    ['dies', { ackTimeoutMs: 300, replicaStallMs: 300 }, () => mesh.kill('dan')],
  ])('leaves nothing behind when its writer %s', async (_name, options, end) => {
    await start(options)
    async function* source(): AsyncGenerator<Uint8Array, void> {
      yield BYTES.subarray(0, MIB / 2)
      await eventually('all are writing', () => OWNERS.every(name => mesh.peer(name).store.busy() > 0))
      end()
      throw new Error('the source broke')
    }
    await expect(mesh.peer('dan').service.put('/f', source(), BINARY)).rejects.toThrow('the source broke')
    for (const name of OWNERS) {
      const { store } = mesh.peer(name)
      await eventually(`${name} has stopped`, () => store.busy() === 0)
      expect(store.list()).toEqual([])
    }
  })

  it('puts slow and unreachable peers last, and groups peers by host', async () => {
    await start()
    const { transport } = mesh.peer('dan')
    const hosts = { dan: 'x', a: 'y', b: 'z', c: 'y', d: 'x', slow: 'x', gone: 'x' }
    const peers = Object.entries(hosts).map(([id, host]) => ({
      peerId: asPeerId(id),
      host,
      zone: '',
      weight: 1,
    }))
    vi.spyOn(transport, 'linkTo').mockImplementation(peer =>
      peer === 'gone' ? undefined : { bytesPerSecond: peer === 'slow' ? 1e5 : 2e6 },
    )
    const owners = ['gone', 'slow', 'a', 'b', 'c', 'd'].map(name => asPeerId(name))
    expect(pipelineOrder({ transport, peers: () => peers }, owners).join(' ')).toBe('d a c b slow gone')
    Object.assign(transport, { isUnreachable: () => false })
    expect(pipelineOrder({ transport, peers: () => peers }, owners).join(' ')).toBe('gone d a c b slow')
  })
})
