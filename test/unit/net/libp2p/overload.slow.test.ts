import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { afterEach, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { asPeerId, message, sleep } from '../../../../src/base/index.ts'
import { pinSlowdown } from '../../../../src/base/time/overload.ts'
import { CHANNEL_LIMITS, HANDSHAKES } from '../../../../src/net/config.ts'
import { HandshakeQueue, type HandshakePermit } from '../../../../src/net/libp2p/tls/handshake-queue.ts'
import { CallTimer } from '../../../../src/net/rpc/call-timer.ts'
import { LinkMeter } from '../../../../src/net/rpc/link-meter.ts'
import { LivenessMonitor } from '../../../../src/net/rpc/liveness-monitor.ts'
import { LinkedTransports } from '../../../support/net/linked-transports.ts'

const note = message({ name: 'test.note', request: z.number(), reply: z.void(), from: 'peers' })
const echo = message({ name: 'test.echo', request: z.number(), reply: z.number(), from: 'peers' })

afterEach(() => {
  pinSlowdown(1)
  vi.useRealTimers()
  vi.restoreAllMocks()
})

test('the handshake queue serves deferred handshakes last, and hung handshakes free their slots', async () => {
  const queue = new HandshakeQueue()
  const first = await Promise.all(Array.from({ length: HANDSHAKES.concurrency }, () => queue.acquire()))
  const granted: boolean[] = []
  const [deferred, next] = [true, false].map(isDeferred =>
    queue.acquire({ isDeferred }).then(() => granted.push(isDeferred)),
  )
  first[0]![Symbol.dispose]()
  await next
  expect(granted).toEqual([false])
  await deferred
})

test('a long handshake queue causes no relaying, no second dial and no failed call', async () => {
  await using net = new LinkedTransports({ limits: { relayAfterMs: 1_000 } })
  const [a, b, relay] = await Promise.all([net.start('a'), net.start('b'), net.start('relay')])
  for (const each of [a, b, relay]) {
    each.setMembers(() => true)
    each.setWantedPeers(() => [])
  }
  for (const each of [a, b]) await each.dialAddress(relay.addresses()[0]!)
  const asked: string[] = []
  relay.watchRequests(type => void asked.push(type))
  const permit: HandshakePermit = { onAnswer() {}, [Symbol.dispose]() {} }
  vi.spyOn(HandshakeQueue.prototype, 'acquire').mockImplementation(() => sleep(1_300).then(() => permit))
  b.handle(echo, ({ head }) => head)
  a.addAddresses(b.self, b.addresses())
  await a.call(b.self, echo, 1, { timeoutMs: 1_200 })
  expect(asked).toEqual([])
  expect(net.connectionsTo('b')).toBe(1)
})

test('one-way messages to a dead peer cause dials with backoff', async () => {
  await using net = new LinkedTransports()
  let dials = 0
  await using server = createServer(socket => {
    dials += 1
    socket.resetAndDestroy()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const a = await net.start('a')
  const dead = asPeerId('dead')
  a.addAddresses(dead, [`127.0.0.1:${(server.address() as AddressInfo).port}`])
  const startMs = performance.now()
  for (let n = 0; n < 100; n++) {
    a.send(dead, note, n)
    await sleep(3)
  }
  expect(dials).toBeLessThan(5 + (performance.now() - startMs) / (HANDSHAKES.retryMaxMs / 2))
  expect(a.isUnreachable(dead)).toBe(true)
  vi.spyOn(performance, 'now').mockReturnValue(performance.now() + HANDSHAKES.failureExpiryMs)
  expect(a.isUnreachable(dead)).toBe(false)
  vi.restoreAllMocks()
})

test.each([1, 4])('liveness limits and call timeouts scale with a slowdown of %i', factor => {
  vi.useFakeTimers()
  const startMs = performance.now()
  const atMs: Record<string, number> = {}
  const record = (what: string) => () => void (atMs[what] ??= performance.now() - startMs)
  const slowdown = (): number => factor
  const monitor = new LivenessMonitor({
    limits: CHANNEL_LIMITS,
    restLimitMs: 30_000,
    isBusy: () => true,
    ping() {},
    slowdown,
    onSuspect: record('suspect'),
    onSilent: record('silent'),
  })
  monitor.begin()
  monitor.check()
  const link = { receivedBytes: () => 0, echo() {}, slowdown }
  const timer = new CallTimer({ timeoutMs: 2_000, link, onQueued() {}, onTimeout: record('call') })
  vi.advanceTimersByTime(30_000)
  monitor.stop()
  timer.stop()
  expect(atMs).toEqual({ call: 2_000 * factor, suspect: 3_000 * factor, silent: 5_000 * factor })
})

test.each(['this end', 'the remote'])('overload of %s is not measured as a slow link', end => {
  const meter = new LinkMeter()
  const transfer = (startMs: number, ms: number): void => {
    meter.ping(startMs)
    meter.wrote(1e6, () => startMs)
    meter.ping(startMs)
    meter.onPong(startMs + ms)
    meter.onPong(startMs + 2 * ms)
  }
  pinSlowdown(4)
  if (end === 'the remote') {
    meter.rate.onPong(meter.rate.pongId())
    pinSlowdown(1)
  }
  transfer(0, 1_000)
  expect(meter.link(2_000)).toEqual({})
  pinSlowdown(1)
  meter.rate.onPong(0)
  transfer(3_000, 1)
  expect(meter.link(4_000)).toMatchObject({ rttMs: 1, bytesPerSecond: 1e9 })
})

test("a remote's report of overload is bounded, and expires", () => {
  vi.useFakeTimers()
  const { rate } = new LinkMeter()
  rate.onPong(0xffff_ffff)
  expect(rate.slowdown).toBe(8)
  vi.advanceTimersByTime(10_000)
  expect(rate.slowdown).toBe(1)
})
