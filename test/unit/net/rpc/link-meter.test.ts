import { afterEach, expect, test, vi } from 'vitest'
import { CHANNEL_LIMITS } from '../../../../src/net/config.ts'
import { LinkMeter } from '../../../../src/net/rpc/link-meter.ts'
import { LivenessMonitor } from '../../../../src/net/rpc/liveness-monitor.ts'

afterEach(() => void vi.useRealTimers())

interface Pings {
  everyMs?: number
  /** The size of a frame that precedes each ping. */
  behindBytes?: number
}

/** Answers one ping after each of these times. Returns the meter and the round trips that it reported on the way. */
function measure(roundTripsMs: readonly number[], { everyMs = 2_000, behindBytes = 0 }: Pings = {}) {
  const meter = new LinkMeter()
  const reported = roundTripsMs.map((rttMs, index) => {
    const sentMs = index * everyMs
    meter.wrote(behindBytes, () => sentMs)
    meter.ping(sentMs)
    meter.onPong(sentMs + rttMs)
    return meter.link(sentMs + rttMs).rttMs
  })
  return { meter, reported }
}

test('the round trip rises after four slow periods, and falls with the first fast ping', () => {
  expect(measure([1, 160, 150, 170, 155, 2]).reported).toEqual([1, 1, 1, 1, 150, 1])
})

test.each<[string, number[], Pings]>([
  ['a rise of a few milliseconds', [1, 15, 15, 15, 15, 15], {}],
  ['slow pings with a fast one among them', [1, 150, 150, 150, 3, 150, 150], {}],
  ['many slow pings within one period', [1, 150, 150, 150, 150, 150], { everyMs: 200 }],
  ['pings that wait behind large frames', [1, 150, 150, 150, 150, 150], { behindBytes: 100_000 }],
  ['a single ping after a long pause', [1, 150], { everyMs: 120_000 }],
])('the round trip is not raised by %s', (_, roundTripsMs, pings) => {
  expect(new Set(measure(roundTripsMs, pings).reported)).toEqual(new Set([1]))
})

test('a prompt reply lowers the round trip, and a late one only asks for a ping', () => {
  const { meter } = measure([5, 150, 150, 150, 150])
  const afterReply = (sentMs: number, tookMs: number) => {
    meter.onReply(sentMs, sentMs + tookMs)
    return [meter.link(sentMs + tookMs).rttMs, meter.needsPing]
  }
  expect(afterReply(10_000, 100)).toEqual([150, true])
  expect(afterReply(12_000, 3)).toEqual([3, false])
  for (let period = 0; period < 8; period++)
    expect(afterReply(14_000 + 2_000 * period, 500)).toEqual([3, true])
})

test('a longer round trip does not widen the send window, since a queue may have caused it', () => {
  const windowAfter = (rttMs: number): number =>
    measure([1, rttMs, rttMs, rttMs, rttMs]).meter.windowBytes(10_000)
  expect(windowAfter(500)).toBe(windowAfter(1))
})

test('a connection whose replies do not show its round trip is pinged every two seconds', () => {
  vi.useFakeTimers()
  const ping = vi.fn<() => void>()
  const monitor = new LivenessMonitor({
    limits: CHANNEL_LIMITS,
    restLimitMs: CHANNEL_LIMITS.peerRestLimitMs,
    isBusy: () => false,
    onSilent() {},
    ping,
  })
  const request = (): void => {
    monitor.begin()
    monitor.onReceived(100)
  }
  setInterval(request, 100)
  // A new connection has extra pings.
  vi.advanceTimersByTime(25_000)
  ping.mockClear()
  vi.advanceTimersByTime(60_000)
  monitor.stop()
  expect(ping).toHaveBeenCalledTimes(30)
})
