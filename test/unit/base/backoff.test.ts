import { expect, test } from 'vitest'
import { exponentialBackoff } from '../../../src/base/time/backoff.ts'

test('a delay doubles with each retry, up to its maximum', () => {
  const delays = [0, 1, 2, 3, 4, 5_000].map(retries => exponentialBackoff(100, retries, 1_000))
  expect(delays).toEqual([100, 200, 400, 800, 1_000, 1_000])
})

test('a delay of zero stays zero after any number of retries', () => {
  expect(exponentialBackoff(0, 5_000)).toBe(0)
})
