import { afterEach, describe, expect, it, vi } from 'vitest'
import { asBlockId, asFileId, asPeerId, hasCode, type ErrorCode } from '../../../../src/base/index.ts'
import { blockIdOf } from '../../../../src/dht/index.ts'
import { blockCopy, blockDelete, blockRead, blockWrite } from '../../../../src/dht/messages/block-messages.ts'
import { CopyThrottle } from '../../../../src/dht/transfer/copy-throttle.ts'
import { bytesOf, chunked, DhtMesh } from '../../../support/dht/dht-mesh.ts'

const BYTES = Buffer.from('some bytes of a block')
const FILE = asFileId('0123456789abcdef0123456789abcdef')
const BLOCK = blockIdOf(FILE, 0, 'a1')

let mesh: DhtMesh
afterEach(async () => mesh[Symbol.asyncDispose]())

const coded = (code: ErrorCode) => (error: unknown) => hasCode(error, code)

describe('block service', () => {
  it('accepts a replica only under an open lease, or one newer than its applied index', async () => {
    mesh = await DhtMesh.start(['ada', 'bob', 'cyd'])
    const { transport, ports } = mesh.peer('ada')
    const bob = mesh.peer('bob')
    const write = async (leaseIndex: number) =>
      (
        await transport.call(
          bob.id,
          blockWrite,
          { blockId: BLOCK, path: '/f', leaseIndex },
          { body: chunked(BYTES) },
        )
      ).head
    await expect(write(ports.appliedIndex())).rejects.toSatisfy(coded('LEASE_LOST'))
    expect(bob.store.list()).toEqual([])
    mesh.apply({ type: 'begin-file', path: '/f', fileId: FILE, leaseMs: 60_000 })
    expect(await write(ports.appliedIndex())).toMatchObject({ bytes: BYTES.length, durable: true })
    mesh.apply({ type: 'abandon-file', fileId: FILE })
    await expect(write(ports.appliedIndex())).rejects.toSatisfy(coded('LEASE_LOST'))
    expect(await write(ports.appliedIndex() + 1)).toMatchObject({ durable: true })
  })

  it.each([
    ['neither peer has other work', {}, false],
    ['the receiver runs tasks, or has an explicit rate', { busy: 'bob' }, true],
    ['the source runs tasks', { busy: 'ada' }, true],
    ['the receiver serves a read', { reading: 'bob' }, true],
    ['the source serves a read', { reading: 'ada' }, true],
  ] as [string, { busy?: string; reading?: string }, boolean][])(
    'throttles a copy only beside other work: %s',
    async (_, { busy, reading }, isThrottled) => {
      mesh = await DhtMesh.start(['ada', 'bob'])
      const [ada, bob] = [mesh.peer('ada'), mesh.peer('bob')]
      for (const { name, ports } of [ada, bob]) ports.hasSpareCapacity = () => name !== busy
      const { sha256 } = await ada.store.write(BLOCK, chunked(BYTES))
      await using reads = new AsyncDisposableStack()
      if (reading !== undefined) {
        const { disk } = mesh.peer(reading).store
        const { blockId } = await disk.write(blockIdOf(FILE, 1, 'a1'), chunked(BYTES))
        await reads.use(disk.read(blockId)).next()
      }
      using take = vi.spyOn(CopyThrottle.prototype, 'take')
      const request = { blockId: BLOCK, bytes: BYTES.length, sha256, from: [ada.id] }
      expect((await ada.transport.call(bob.id, blockCopy, request)).head.copied).toBe(true)
      expect(take.mock.calls.length > 0).toBe(isThrottled)
    },
  )

  it('discards a partial replica when its sender dies', async () => {
    mesh = await DhtMesh.start(['ada', 'bob', 'cyd'])
    mesh.apply({ type: 'begin-file', path: '/f', fileId: FILE, leaseMs: 60_000 })
    async function* half() {
      yield BYTES
      mesh.kill('ada')
      yield BYTES
    }
    const { transport, ports } = mesh.peer('ada')
    const head = { blockId: BLOCK, path: '/f', leaseIndex: ports.appliedIndex() }
    await expect(transport.call(mesh.peer('bob').id, blockWrite, head, { body: half() })).rejects.toSatisfy(
      coded('CONNECTION_LOST'),
    )
    expect(mesh.peer('bob').store.list()).toEqual([])
  })

  it('deletes a replica on request only if its own state is up to date and shows it as excess', async () => {
    mesh = await DhtMesh.start(['ada', 'bob', 'cyd', 'dan'])
    await mesh.client('ada').put('/f', chunked(BYTES))
    const { blockId, holders } = mesh.namespace.blocksOf('/f')[0]!
    const stranger = mesh.peer(['ada', 'bob', 'cyd', 'dan'].find(name => !holders.includes(asPeerId(name)))!)
    await stranger.store.write(blockId, chunked(BYTES))
    const { transport, ports } = mesh.peer('ada')
    const ask = async (peer: string, appliedIndex: number, block = blockId) =>
      (await transport.call(asPeerId(peer), blockDelete, { blockId: block, appliedIndex })).head.deleted
    expect(await ask(holders[0]!, ports.appliedIndex())).toBe(false)
    expect(await ask(stranger.name, ports.appliedIndex() + 1)).toBe(false)
    expect(await ask(stranger.name, ports.appliedIndex())).toBe(true)
    expect(stranger.store.list()).toEqual([])
    // A block of no file is left to the collector, which gives readers a grace period.
    await stranger.store.write(BLOCK, chunked(BYTES))
    expect(await ask(stranger.name, ports.appliedIndex(), BLOCK)).toBe(false)
  })

  it('serves ranges, and fails with NOT_FOUND for a missing block', async () => {
    mesh = await DhtMesh.start(['ada', 'bob'])
    await mesh.peer('bob').store.write(BLOCK, chunked(BYTES))
    const { transport } = mesh.peer('ada')
    const { id } = mesh.peer('bob')
    const reply = await transport.call(id, blockRead, { blockId: BLOCK, start: 5, end: 10 })
    expect(reply.head).toEqual({ bytes: 5 })
    expect(String(await bytesOf(reply.body))).toBe('bytes')
    await expect(transport.call(id, blockRead, { blockId: blockIdOf(FILE, 9, '1') })).rejects.toSatisfy(
      coded('NOT_FOUND'),
    )
  })

  it('lists the sources it tried when a copy fails, and stores no mismatching bytes', async () => {
    mesh = await DhtMesh.start(['ada', 'bob', 'cyd'])
    await mesh.peer('bob').store.write(BLOCK, chunked(Buffer.from('other bytes')))
    const head = {
      blockId: BLOCK,
      bytes: BYTES.length,
      sha256: '0'.repeat(64),
      from: [asPeerId('bob'), asPeerId('ada')],
    }
    const copy = mesh.peer('ada').transport.call(mesh.peer('cyd').id, blockCopy, head)
    await expect(copy).rejects.toSatisfy(coded('BLOCK_UNAVAILABLE'))
    const error = (await copy.catch((error: unknown) => error)) as { details: { tried: string[] } }
    expect(error.details.tried).toEqual(['bob', 'ada'])
    expect(mesh.peer('cyd').store.list()).toEqual([])
  })

  it('closes the source stream of a copy that is rejected because the disk is full', async () => {
    mesh = await DhtMesh.start(['ada', 'bob'])
    const stored = await mesh.peer('ada').store.write(BLOCK, chunked(BYTES))
    const { transport } = mesh.peer('bob').ports
    let letGo = 0
    const call = transport.call.bind(transport)
    transport.call = async (...asked) => {
      const reply = await call(...asked)
      const source = reply.body[Symbol.asyncIterator]()
      const body = {
        next: () => source.next(),
        return: async () => {
          letGo++
          return { value: undefined, done: true as const }
        },
        [Symbol.asyncIterator]: () => body,
      }
      return { ...reply, body }
    }
    mesh.peer('bob').fs.setFree(0)
    const { sizeBytes, sha256 } = stored
    const copy = mesh.peer('bob').service.askToCopy(mesh.peer('bob').id, {
      blockId: BLOCK,
      bytes: sizeBytes,
      sha256,
      from: [mesh.peer('ada').id],
    })
    await expect(copy).rejects.toThrow(/full/)
    expect(letGo).toBe(1)
  })

  it('refuses block ids that are paths, and clients that act as peers', async () => {
    mesh = await DhtMesh.start(['ada', 'bob'])
    const { transport } = mesh.peer('ada')
    const blockId = asBlockId('../../meta/log')
    await expect(transport.call(mesh.peer('bob').id, blockRead, { blockId })).rejects.toSatisfy(
      coded('BAD_MESSAGE'),
    )
    const client = mesh.network.join('a-client', 'client')
    for (const attempt of [
      client.call(mesh.peer('bob').id, blockRead, { blockId: BLOCK }),
      client.call(mesh.peer('bob').id, blockDelete, { blockId: BLOCK, appliedIndex: 0 }),
    ]) {
      await expect(attempt).rejects.toSatisfy(coded('NOT_ADMITTED'))
    }
  })
})
