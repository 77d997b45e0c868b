import { expect, test } from 'vitest'
import { abbreviate } from '../../../../src/rdd/task/failed-element.ts'

const PATH = `/customers/${'northern-region/'.repeat(20)}scan-7.pdf`
const TEXT = 'lorem ipsum '.repeat(1e5)
const WIDE = Object.fromEntries(Array.from({ length: 100 }, (_, n) => [`column${n}`, TEXT]))

test.each([
  [4, '4'],
  [undefined, 'undefined'],
  [['a', 1], "[ 'a', 1 ]"],
  [{ a: { 'b c': [] }, at: new Date(0) }, "{ a: { 'b c': [] }, at: 1970-01-01T00:00:00.000Z }"],
  ['\u001B[2J\n', String.raw`'\x1B[2J\n'`],
])('a short element is shown whole: %o', (element, text) => {
  expect(abbreviate(element)).toBe(text)
})

test.each([
  ['alone', PATH],
  ['in a pair', [PATH, TEXT]],
  ['after bytes', { bytes: new Uint8Array(1e6), path: PATH }],
  ['after a hundred columns', { ...WIDE, source: PATH }],
  ['nested in a batch', [{ text: TEXT, image: { ...WIDE, path: PATH } }, WIDE]],
  ['in a signed URL', `https://example.com${PATH}?signature=${'f'.repeat(200)}`],
])('a path keeps its end: %s', (_, element) => {
  expect(abbreviate(element)).toContain('scan-7.pdf')
  expect(abbreviate(element).length).toBeLessThan(300)
})

test('a wide row keeps its id', () => {
  expect(abbreviate({ ...WIDE, documentId: 17 })).toContain('documentId: 17')
})

test('getters are not called, and cycles end', () => {
  let reads = 0
  const element = {
    get size() {
      return ++reads
    },
    self: {},
  }
  element.self = element
  expect([abbreviate(element).includes('[Object]'), reads]).toEqual([true, 0])
})
