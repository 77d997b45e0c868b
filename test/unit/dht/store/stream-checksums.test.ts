import { hash, randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeAll, expect, test, vi } from 'vitest'
import { HelperThread } from '../../../../src/base/process/helper-thread.ts'
import { TrafficWindow } from '../../../../src/base/process/traffic-window.ts'
import { collect } from '../../../../src/base/index.ts'
import { ChecksumChannel } from '../../../../src/dht/store/checksum-channel.ts'
import { RunningChecksums } from '../../../../src/dht/store/running-checksums.ts'
import { DeferredChecksums, streamChecksums } from '../../../../src/dht/store/stream-checksums.ts'
import { chunked, DhtMesh } from '../../../support/dht/dht-mesh.ts'

const MIB = 2 ** 20
const BYTES = randomBytes(5 * MIB + 17)
let thread: HelperThread

beforeAll(async () => {
  using start = vi.spyOn(HelperThread.prototype, 'start')
  using _busy = vi.spyOn(TrafficWindow.prototype, 'add').mockReturnValue(true)
  using sums = streamChecksums(MIB, { withCrcs: false })
  await sums.add(new Uint8Array(1))
  thread = start.mock.contexts[0] as HelperThread
  await vi.waitFor(() => expect(thread.state).toBe('ready'), { timeout: 20_000 })
})

test.each([0, MIB - 1, MIB, BYTES.length])(
  '%i bytes have the same checksums on either thread',
  async size => {
    const expected = new RunningChecksums()
    expected.add(BYTES.subarray(0, size))
    using inline = vi.spyOn(RunningChecksums.prototype, 'finish')
    using sums = new DeferredChecksums({ withCrcs: true })
    for await (const chunk of chunked(BYTES.subarray(0, size), 300_001)) {
      sums.push(chunk)
      await sums.drain()
    }
    const found = await sums.finish()
    expect(inline).toHaveBeenCalledTimes(size < MIB ? 1 : 0)
    expect(found).toEqual(expected.finish())
  },
)

test('a stream whose channel has closed fails instead of waiting', async () => {
  const sums = streamChecksums(MIB, { withCrcs: true })
  sums[Symbol.dispose]()
  await expect(sums.finish()).rejects.toMatchObject({ code: 'CANCELLED' })
})

test('writes, reads and verification use the helper thread, and release it even if they end early', async () => {
  await using mesh = await DhtMesh.start(['ada', 'bob', 'cyd'], { lateReplicaMs: 20_000 })
  const { service, fs } = mesh.peer('ada')
  fs.setFree(-1)
  // Other test files share the thread.
  await sleep(10)
  const { channels } = thread
  using inline = vi.spyOn(RunningChecksums.prototype, 'add')
  await service.put('/f', chunked(BYTES, 200_000), { format: 'binary' })
  const { blockId, sha256 } = mesh.namespace.blocksOf('/f')[0]!
  expect(sha256).toBe(hash('sha256', BYTES))
  expect(await mesh.peer('bob').store.verify(blockId)).toMatchObject({ sha256 })
  expect(BYTES.equals(await collect((await service.open('/f')).body, BYTES.length))).toBe(true)
  for await (const _ of (await service.open('/f')).body) break
  const broken = (async function* () {
    yield* chunked(BYTES, 200_000)
    throw new Error('the source broke')
  })()
  await expect(service.put('/g', broken, { format: 'binary' })).rejects.toThrow('broke')
  expect(inline).not.toHaveBeenCalled()
  await vi.waitFor(() => expect(thread.channels).toBeLessThanOrEqual(channels), { timeout: 10_000 })
})

test('the helper thread verifies large reads, and no corrupt byte is yielded', async () => {
  await using mesh = await DhtMesh.start(['ada'])
  const { service, store } = mesh.peer('ada')
  await service.put('/f', chunked(BYTES, 200_000), { format: 'binary', replication: 1 })
  const { blockId } = mesh.namespace.blocksOf('/f')[0]!
  using asked = vi.spyOn(ChecksumChannel.prototype, 'ask')
  const [start, end] = [70_001, BYTES.length - 3]
  const range = await collect(store.read(blockId, { start, end }), Infinity)
  expect(BYTES.subarray(start, end).equals(range)).toBe(true)
  expect(asked).toHaveBeenCalledTimes(5)

  await mesh.flip('ada', blockId, 3 * MIB + 5)
  let yieldedBytes = 0
  const read = async () => {
    for await (const { length } of store.read(blockId)) yieldedBytes += length
  }
  await expect(read()).rejects.toMatchObject({ code: 'CORRUPT_REPLICA' })
  expect(yieldedBytes).toBe(3 * MIB)
})
