import { expect, onTestFinished, test, vi } from 'vitest'
import { pinSlowdown, sleep, withDeadline } from '../../../../src/base/index.ts'
import { dialAny } from '../../../../src/node/client/dial-any.ts'

test.each([
  { factor: 1, dials: 6 },
  { factor: 8, dials: 1 },
])(
  'with 100 peers that take 8 s to connect, a client with slowdown $factor dials $dials',
  async ({ factor, dials }) => {
    vi.useFakeTimers()
    pinSlowdown(factor)
    onTestFinished(() => {
      pinSlowdown(1)
      vi.useRealTimers()
    })
    const dial = vi.fn(async (address: string, limits: { signal: AbortSignal; timeoutMs: number }) => {
      using signal = withDeadline('a dial', limits.timeoutMs, limits.signal)
      await sleep(8_000, { signal })
      return address
    })
    const first = dialAny(
      Array.from({ length: 100 }, (_, at) => `p${at}`),
      dial,
      new AbortController().signal,
    )
    await vi.runAllTimersAsync()
    expect(await first).toBe('p0')
    expect(dial).toHaveBeenCalledTimes(dials)
  },
)
