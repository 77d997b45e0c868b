import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { CsvQuotes } from '../../../src/base/content/csv-quotes.ts'

const QUOTE = 0x22
const COMMA = 0x2c
const BACKSLASH = 0x5c

/** Reference implementation: scans the text one character at a time. */
function quotedByHand(text: string, escape: string): boolean[] {
  const quoted: boolean[] = []
  let inside = false
  for (let i = 0; i < text.length; i++) {
    if (!inside) {
      quoted.push(false)
      inside = text[i] === '"' && (i === 0 || ',\n\r'.includes(text[i - 1]!))
    } else if (text[i] === escape && (escape !== '"' || text[i + 1] === '"') && i + 1 < text.length) {
      quoted.push(true, true)
      i += 1
    } else {
      quoted.push(true)
      inside = text[i] !== '"'
    }
  }
  return quoted
}

describe('CsvQuotes', () => {
  test.each([
    ['"', QUOTE],
    ['\\', BACKSLASH],
  ])(
    'finds the newlines outside quotes, however the text is chunked (escape %s)',
    async (escape, escapeByte) => {
      const character = fc.constantFrom('"', '"', ',', '\n', 'a', '\\')
      await fc.assert(
        fc.property(
          fc.array(character, { maxLength: 60 }),
          fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1 }),
          (characters, sizes) => {
            const text = characters.join('')
            const byHand = quotedByHand(text, escape)
            const expected = text.split('').flatMap((c, i) => (c === '\n' && !byHand[i] ? [i] : []))
            const quotes = new CsvQuotes({ quote: QUOTE, escape: escapeByte, delimiters: [COMMA] })
            const found: number[] = []
            const bytes = Buffer.from(text)
            for (let start = 0, i = 0; start < bytes.length; i++) {
              const chunk = bytes.subarray(start, start + sizes[i % sizes.length]!)
              for (let from = 0; from < chunk.length;) {
                const { isQuoted } = quotes
                const end = quotes.runEnd(chunk, from)
                if (!isQuoted)
                  for (let at = from; at < end; at++) if (chunk[at] === 0x0a) found.push(start + at)
                from = end
              }
              start += chunk.length
            }
            expect(found).toEqual(expected)
          },
        ),
        { seed: 3, numRuns: 500 },
      )
    },
  )

  test('a quote after the byte-order mark opens a quoted value', () => {
    const quotes = new CsvQuotes()
    const chunk = Buffer.from('\ufeff"a')
    expect(quotes.runEnd(chunk, 0)).toBe(4)
    expect(quotes.isQuoted).toBe(true)
  })
})
