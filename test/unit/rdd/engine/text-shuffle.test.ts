import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeRows, PairEncoder } from '../../../../src/rows/index.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const NO_BYTES = new DataView(new ArrayBuffer())

const line = fc.oneof(
  fc.string({ unit: fc.constantFrom('a', 'b', 'x', ' ', '\r', '~'), maxLength: 30 }),
  fc.constantFrom('', 'é', 'a€', '\r', 'a line of text that is longer than eight bytes'),
)

test('a sort preserves the content of ASCII and non-ASCII lines', async () => {
  await fc.assert(
    fc.property(fc.array(line, { maxLength: 60 }), fc.integer({ min: 0, max: 3 }), async (lines, length) => {
      const files = { '/lines': lines.map(each => `${each}\n`).join('') }
      const all = lines.map(each => (each.endsWith('\r') ? each.slice(0, -1) : each))
      const text = createLocal({ files }).textFile('/lines', 3)
      const keyOf = (each: string): string => each.slice(0, length)
      const expected = all.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : keyOf(a) > keyOf(b) ? 1 : 0))
      expect(await text.sortBy(each => each.slice(0, length), true, 2).collect()).toEqual(expected)
      const changed = text.map(each => (each.length % 3 === 0 ? `${each}!` : each))
      expect((await changed.sortBy(each => each, true, 2).collect()).length).toBe(all.length)
    }),
    { numRuns: 40 },
  )
})

test('a string pair is encoded identically with or without its source bytes', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(line, line), { maxLength: 40 }), pairs => {
      const encoded = [true, false].map(atHand => {
        const encoder = new PairEncoder()
        for (const [key, value] of pairs) {
          const bytes = Buffer.from(value)
          const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
          const isSame = atHand && bytes.length === value.length
          if (!encoder.appendText(key, value, isSame ? view : NO_BYTES, 0, bytes.length)) {
            encoder.append(key, value)
          }
        }
        expect(encoder.rowsTotal).toBe(pairs.length)
        return Buffer.concat(encoder.finish())
      })
      expect(encoded[0]!.equals(encoded[1]!)).toBe(true)
      expect(decodeRows(encoded[0]!)).toEqual(pairs)
    }),
  )
})
