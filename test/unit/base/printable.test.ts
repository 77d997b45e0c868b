import { expect, test } from 'vitest'
import { truncate, truncateToFit } from '../../../src/base/printable.ts'

test.each([
  ['abc', 'abc'],
  ['abcd', 'abc…'],
  ['a🐟b', 'a🐟…'],
  ['ab🐟', 'ab…'],
])('%s truncated to three code units is %s', (text, shown) => {
  expect(truncate(text, 3)).toBe(shown)
})

test.each([
  ['abc', 3, 'abc'],
  ['abcd', 3, 'ab…'],
  ['a🐟b', 3, 'a…'],
  ['ab', 0, '…'],
])('%s truncated to fit %i code units is %s', (text, charsMax, shown) => {
  expect(truncateToFit(text, charsMax)).toBe(shown)
})
