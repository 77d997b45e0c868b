import { randomBytes } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import { z } from 'zod'
import { bodyOf, collect, message, ShoalError } from '../../../../src/base/index.ts'
import { HelperThread } from '../../../../src/base/process/helper-thread.ts'
import { TrafficWindow } from '../../../../src/base/process/traffic-window.ts'
import { BULK_PROTOCOL } from '../../../../src/net/hello.ts'
import type { PeerTransport } from '../../../../src/net/libp2p/peer-transport.ts'
import { BulkLane } from '../../../../src/net/rpc/bulk-lane.ts'
import { LinkedTransports } from '../../../support/net/linked-transports.ts'

const MIB = 1 << 20
const note = message({ name: 'test.note', request: z.null(), reply: z.void(), from: 'peers' })
const push = message({ name: 'test.push', request: z.null(), reply: z.null(), from: 'peers' })
const pull = message({ name: 'test.pull', request: z.number(), reply: z.null(), from: 'peers' })
const DATA = randomBytes(4 * MIB)
/** Every link opens its bulk connection as early as a slow one. */
const EAGER = { bulkAfterMs: 0, bulkAfterBytesMax: 0 }

async function until(check: () => void): Promise<void> {
  await vi.waitFor(check, { timeout: 10_000, interval: 20 })
}

async function* pieces(bytes: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes; at += 30_000) yield DATA.subarray(at, Math.min(bytes, at + 30_000))
}

/** `a` has dialled `b`. Both serve DATA, and count the bytes that they are sent. */
async function pair(net: LinkedTransports) {
  const [a, b] = await Promise.all([net.start('a'), net.start('b')])
  await a.dialAddress(b.addresses()[0]!)
  const taken = { bytes: 0 }
  for (const each of [a, b]) {
    each.handle(pull, async ({ head }) => ({ head: null, body: pieces(head) }))
    each.handle(push, async ({ body }) => {
      for await (const chunk of body) taken.bytes += chunk.byteLength
      return null
    })
  }
  return { a, b, taken }
}

async function fetches(from: PeerTransport, to: PeerTransport, bytes: number): Promise<void> {
  const { body } = await from.call(to.self, pull, bytes)
  expect(DATA.subarray(0, bytes).equals(await collect(body, bytes))).toBe(true)
}

function bulkOf({ host }: PeerTransport) {
  return host.getConnections().filter(({ multiplexer }) => multiplexer === BULK_PROTOCOL)
}

async function opensBulk(a: PeerTransport, b: PeerTransport): Promise<void> {
  await fetches(a, b, MIB)
  await until(() => expect([a, b].map(each => bulkOf(each).length)).toEqual([1, 1]))
  await fetches(a, b, MIB)
}

test('only large bodies open a bulk connection, from the dialling end, and they arrive intact', async () => {
  await using net = new LinkedTransports({ channelLimits: EAGER })
  const { a, b } = await pair(net)
  for (let i = 0; i < 20; i++) await fetches(a, b, 60_000)
  expect(net.connectionsTo('b')).toBe(1)
  // Jitter lets either connection overtake the other.
  net.links.between(['a'], ['b'], { jitterMs: 30 })
  await opensBulk(a, b)
  const sizes = [70_000, 100_000, 500_000, 3 * MIB]
  await Promise.all(sizes.flatMap(bytes => [fetches(a, b, bytes), fetches(b, a, bytes)]))
  expect([net.connectionsTo('a'), net.connectionsTo('b')]).toEqual([0, 2])
  expect(b.connections()).toHaveLength(1)
})

test('a call does not wait behind a large body', async () => {
  await using net = new LinkedTransports({ channelLimits: EAGER })
  const { a, b, taken } = await pair(net)
  await opensBulk(a, b)
  net.links.set('a', 'b', { bytesPerSecond: 100_000 })
  const large = a.call(b.self, push, null, { body: bodyOf(DATA), timeoutMs: 60_000 })
  await until(() => expect(taken.bytes).toBeGreaterThan(0))
  const before = taken.bytes
  await fetches(a, b, 10)
  expect(taken.bytes - before).toBeLessThan(200_000)
  net.links.heal()
  await large
})

test('a one-way message does not wait behind many small bodies', async () => {
  await using net = new LinkedTransports({ channelLimits: EAGER })
  const { a, b, taken } = await pair(net)
  const arrived = Promise.withResolvers<number>()
  b.handle(note, () => arrived.resolve(taken.bytes))
  net.links.set('a', 'b', { bytesPerSecond: 1e6 })
  const body = bodyOf(DATA.subarray(0, 50_000))
  const calls = Array.from({ length: 40 }, () => a.call(b.self, push, null, { body }))
  a.send(b.self, note, null)
  expect(await arrived.promise).toBeLessThan(1e6)
  net.links.heal()
  await Promise.all(calls)
})

test('an idle bulk connection is closed, and opened again when it is needed', async () => {
  await using net = new LinkedTransports({ channelLimits: { ...EAGER, bulkIdleMs: 300 } })
  const { a, b } = await pair(net)
  const events: string[] = []
  a.onConnection((_, state) => events.push(state))
  for (let round = 0; round < 2; round++) {
    await opensBulk(a, b)
    await until(() => expect(net.connectionsTo('b')).toBe(1))
  }
  expect(events).toEqual([])
})

test('a body on the bulk connection fails with the error of its source, or when the connection breaks', async () => {
  await using net = new LinkedTransports({ channelLimits: EAGER })
  const { a, b } = await pair(net)
  await opensBulk(a, b)
  const failure = async (fail: () => Promise<void>): Promise<unknown> => {
    const body = (async function* () {
      yield DATA
      await fail()
      yield DATA
    })()
    return await a.call(b.self, push, null, { body }).catch((error: unknown) => error)
  }
  const missing = new ShoalError('NOT_FOUND', { path: '/x' })
  expect(await failure(() => Promise.reject(missing))).toMatchObject({ code: 'NOT_FOUND' })
  const cut = async (): Promise<void> => bulkOf(b)[0]!.abort(new Error('cut'))
  expect(await failure(cut)).toMatchObject({ code: 'CONNECTION_LOST' })
  await fetches(a, b, MIB)
})

test('refuse() closes both the main and the bulk connection of a peer', async () => {
  await using net = new LinkedTransports({ channelLimits: EAGER })
  const { a, b } = await pair(net)
  await opensBulk(a, b)
  b.refuse([a.self])
  await until(() => expect([a, b].flatMap(({ host }) => host.getConnections())).toEqual([]))
})

test('heavy traffic moves to a threaded connection, where bodies arrive intact or fail if it breaks', async () => {
  await using net = new LinkedTransports({ channelLimits: EAGER })
  const { a, b, taken } = await pair(net)
  using serve = vi.spyOn(HelperThread.prototype, 'serve')
  await opensBulk(a, b)
  expect(serve).not.toHaveBeenCalled()
  using _busy = vi.spyOn(TrafficWindow.prototype, 'add').mockReturnValue(true)
  using attach = vi.spyOn(BulkLane.prototype, 'attach')
  await fetches(a, b, 4 * MIB)
  await until(() => expect(attach).toHaveBeenCalledTimes(2))
  expect(serve).toHaveBeenCalledTimes(2)

  await Promise.all([70_000, 4 * MIB, 3 * MIB].flatMap(bytes => [fetches(a, b, bytes), fetches(b, a, bytes)]))
  await a.call(b.self, push, null, { body: bodyOf(DATA) })
  expect(taken.bytes).toBe(DATA.length)
  const body = (async function* () {
    yield DATA
    bulkOf(b)[1]!.abort(new Error('cut'))
    yield DATA
  })()
  await expect(a.call(b.self, push, null, { body })).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
  await until(() => expect(net.connectionsTo('b')).toBeLessThanOrEqual(1))
  await fetches(a, b, MIB)
})
