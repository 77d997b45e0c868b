import { expect, test } from 'vitest'
import { truncate } from '../../../src/base/printable.ts'

test.each([
  ['abc', 'abc'],
  ['abcd', 'abc…'],
  ['a🐟b', 'a🐟…'],
  ['ab🐟', 'ab…'],
])('%s truncated to three code units is %s', (text, shown) => {
  expect(truncate(text, 3)).toBe(shown)
})
