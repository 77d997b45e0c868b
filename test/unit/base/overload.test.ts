import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import {
  Backoff,
  ContentionMeter,
  pinSlowdown,
  RetryBudget,
  withDeadline,
  withExactDeadline,
  withStallTimeout,
} from '../../../src/base/index.ts'

describe('contention', () => {
  test.each([250, 1_000, 10_000])('follows the run queue when sampled every %d ms', stepMs => {
    const meter = new ContentionMeter()
    const times = { atMs: 0, runMs: 0, waitMs: 0 }
    const tenSeconds = (running, waiting) => {
      let contention
      for (let ms = 0; ms < 10_000; ms += stepMs) {
        times.runMs += running * stepMs
        times.waitMs += waiting * stepMs
        contention = meter.sample((times.atMs += stepMs), { ...times })
      }
      return contention
    }
    expect(tenSeconds(1, 0)).toBe(1)
    expect(tenSeconds(0.05, 0.95)).toBeGreaterThan(18)
    expect(tenSeconds(0.005, 0)).toBeLessThan(1.5)
  })

  test('stays low after a single late wake-up of an idle thread', () => {
    expect(new ContentionMeter().sample(1_000, { runMs: 0.1, waitMs: 8 })).toBeLessThan(3)
  })
})

describe('timeouts', () => {
  beforeEach(() => void vi.useFakeTimers())
  afterEach(() => {
    vi.useRealTimers()
    pinSlowdown(1)
  })

  test('are extended when overload begins during the wait, unless the user set them', () => {
    using internal = withDeadline('a call', 100)
    using given = withExactDeadline('a call', 100)
    pinSlowdown(4)
    vi.advanceTimersByTime(399)
    expect([internal.aborted, given.aborted]).toEqual([false, true])
    vi.advanceTimersByTime(1)
    expect(internal.reason).toMatchObject({ code: 'TIMEOUT' })
  })

  test('do not all expire at the moment when the overload ends', () => {
    pinSlowdown(4)
    using deadline = withDeadline('a call', 100)
    vi.advanceTimersByTime(200)
    pinSlowdown(1)
    vi.advanceTimersByTime(99)
    expect(deadline.aborted).toBe(false)
    vi.advanceTimersByTime(1)
    expect(deadline.aborted).toBe(true)
  })

  test('restart from zero on progress', () => {
    pinSlowdown(1.5)
    using stall = withStallTimeout('a transfer', 100)
    vi.advanceTimersByTime(140)
    stall.onProgress()
    vi.advanceTimersByTime(149)
    expect(stall.aborted).toBe(false)
    vi.advanceTimersByTime(2)
    expect(stall.aborted).toBe(true)
  })
})

test('the retry budget allows a burst, then spaces retries out, and refills', () => {
  const budget = new RetryBudget()
  const delays = Array.from({ length: 2_000 }, () => budget.take(0, 1))
  expect([499, 500, 501, 1_999].map(index => delays[index])).toEqual([0, 5, 10, 2_000])
  expect(budget.take(3_000, 1)).toBe(0)
})

test('backoff doubles up to its maximum, and can be reset', () => {
  const backoff = new Backoff({ minMs: 10_000, maxMs: 40_000 })
  const doublings = () => Math.ceil(Math.log2(backoff.nextMs() / 5_000))
  expect(Array.from({ length: 4 }, doublings)).toEqual([1, 2, 3, 3])
  backoff.reset()
  expect(doublings()).toBe(1)
})
