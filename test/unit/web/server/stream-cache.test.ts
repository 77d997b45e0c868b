import { afterEach, expect, test, vi } from 'vitest'
import { StreamCache } from '../../../../src/web/stream-cache.ts'

afterEach(() => void vi.restoreAllMocks())

function cacheThatCosts(busyMs: number) {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0)
  vi.spyOn(performance, 'eventLoopUtilization').mockReturnValue({ active: busyMs, idle: 0, utilization: 1 })
  const streams = vi.fn(async () => [{ name: 'load' }])
  return { now, streams, cache: new StreamCache() }
}

test('readers share a refresh, and refreshes take under 1 % of the time', async () => {
  const { now, streams, cache } = cacheThatCosts(2_000)
  await Promise.all([cache.read({ streams }), cache.read({ streams })])
  now.mockReturnValue(200_000)
  await cache.read({ streams })
  expect(streams).toHaveBeenCalledTimes(1)
  now.mockReturnValue(300_000)
  await cache.read({ streams })
  expect(streams).toHaveBeenCalledTimes(2)
})

test('a failed refresh leaves no old values, and a later one recovers', async () => {
  const { now, streams, cache } = cacheThatCosts(1)
  await cache.read({ streams })
  now.mockReturnValue(10_000)
  streams.mockRejectedValueOnce(new Error('no leader'))
  await expect(cache.read({ streams })).rejects.toThrow('no leader')
  await expect.poll(() => cache.latest).toEqual([])
  now.mockReturnValue(20_000)
  await cache.read({ streams })
  expect(cache.latest).toEqual([{ name: 'load' }])
})
