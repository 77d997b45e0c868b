import { afterEach, expect, test, vi } from 'vitest'
import { isWildcard } from '../../../../src/net/address-text.ts'
import { CHANNEL_LIMITS, GOSSIP_HEARTBEAT } from '../../../../src/net/config.ts'
import { FRAME_PROTOCOL } from '../../../../src/net/hello.ts'
import { LivenessMonitor } from '../../../../src/net/rpc/liveness-monitor.ts'
import { LinkedTransports } from '../../../support/net/linked-transports.ts'

const { keepAliveMs, suspectMs } = CHANNEL_LIMITS
const TEN_MINUTES_MS = 600_000

afterEach(() => void vi.useRealTimers())

/** Two ends of a channel without requests, after their first pings. Frames take 5 ms. */
function idleChannel() {
  vi.useFakeTimers()
  const link = { pings: 0, isCut: false }
  const deliver = (arrive: () => void): void => void (link.isCut || setTimeout(arrive, 5))
  const end = (other: () => LivenessMonitor): LivenessMonitor => {
    const monitor = new LivenessMonitor({
      limits: CHANNEL_LIMITS,
      restLimitMs: CHANNEL_LIMITS.peerRestLimitMs,
      isBusy: () => false,
      slowdown: () => 1,
      onSilent() {},
      ping() {
        link.pings++
        deliver(() => {
          other().onReceived(0)
          deliver(() => monitor.onReceived(0))
        })
      },
    })
    return monitor
  }
  const a: LivenessMonitor = end(() => b)
  const b: LivenessMonitor = end(() => a)
  vi.advanceTimersByTime(25_000)
  link.pings = 0
  return { a, b, link }
}

test('a connection with regular traffic is pinged only to measure its round-trip time', () => {
  const { a, b, link } = idleChannel()
  setInterval(() => [a, b].forEach(end => end.onReceived(100)), 6_000)
  vi.advanceTimersByTime(TEN_MINUTES_MS)
  expect(link.pings).toBe(2 * 5)
})

test('only one end sends keep-alives on an idle connection', () => {
  const { link } = idleChannel()
  vi.advanceTimersByTime(TEN_MINUTES_MS)
  expect(link.pings).toBeLessThan(1.5 * (TEN_MINUTES_MS / keepAliveMs))
})

test('both ends suspect a silent connection keepAliveMs plus suspectMs after its last message', () => {
  const { a, b, link } = idleChannel()
  vi.advanceTimersByTime(17_000)
  for (const end of [a, b]) end.onReceived(100)
  link.isCut = true
  vi.advanceTimersByTime(keepAliveMs + suspectMs)
  expect([a.isSuspect, b.isSuspect]).toEqual([true, true])
})

test('incoming data cancels the liveness timer that a one-way message started', () => {
  const { a } = idleChannel()
  const timers = vi.getTimerCount()
  a.onNoteSent()
  expect(vi.getTimerCount()).toBe(timers + 1)
  a.onReceived(100)
  expect(vi.getTimerCount()).toBe(timers)
})

test("gossipsub's heartbeat is frequent only after a message", async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date'] })
  await using net = new LinkedTransports()
  const transport = await net.start('a')
  let beats = 0
  transport.host.services.pubsub.addEventListener('gossipsub:heartbeat', () => beats++)
  await vi.advanceTimersByTimeAsync(6 * GOSSIP_HEARTBEAT.idleMs)
  expect(beats).toBe(6)
  transport.publish('topic', Uint8Array.of(1))
  await vi.advanceTimersByTimeAsync(6 * GOSSIP_HEARTBEAT.idleMs)
  vi.useRealTimers()
  expect(beats).toBe(12 + GOSSIP_HEARTBEAT.activeBeats)
})

test('a seed that is dialled again gets no second channel', async () => {
  await using net = new LinkedTransports()
  const [a, b] = await Promise.all([net.start('a'), net.start('b')])
  for (const each of [a, b]) each.setWantedPeers(() => [])
  await a.dialAddress(b.addresses()[0]!)
  expect(await a.dialAddress(b.addresses()[0]!)).toBe(b.self)
  const streams = a.host.getConnections().flatMap(connection => connection.streams)
  expect(streams.filter(({ protocol }) => protocol === FRAME_PROTOCOL)).toHaveLength(1)
})

test('redialling a seed that was still joining yields its mesh ID', async () => {
  await using net = new LinkedTransports({ limits: { redialIntervalMs: 1e9 } })
  const member = await net.start('member')
  const seed = await net.start('seed', { meshId: undefined })
  const joiner = await net.start('joiner', { meshId: undefined })
  await joiner.dialAddress(seed.addresses()[0]!)
  await seed.dialAddress(member.addresses()[0]!)
  await joiner.dialAddress(seed.addresses()[0]!)
  expect(joiner.meshId).toBe(member.meshId)
})

test('isWildcard matches only the unspecified IPv4 and IPv6 addresses', () => {
  const hosts = ['ip4/0.0.0.0', 'ip6/::', 'ip6/0::0', 'ip4/10.0.0.0', 'ip6/::1', 'dns/example.org']
  expect(hosts.filter(host => isWildcard(`/${host}/tcp/0`))).toEqual(hosts.slice(0, 3))
})
