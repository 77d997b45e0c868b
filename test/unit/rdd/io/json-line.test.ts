import { hash } from 'node:crypto'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { parseJsonLine } from '../../../../src/rdd/io/formats/json-line.ts'

describe('a line of JSON', () => {
  test('is parsed as by JSON.parse, except that unsafe integers become bigints', async () => {
    await fc.assert(
      fc.property(fc.json(), text => {
        fc.pre(!/\d{16}/.test(text))
        expect(parseJsonLine(text)).toEqual(JSON.parse(text))
      }),
      { seed: 5, numRuns: 200 },
    )
    expect(
      parseJsonLine('{"id":1234567890123456789,"n":[9007199254740991,-9007199254740993,0.1234567890123456]}'),
    ).toEqual({
      id: 1234567890123456789n,
      n: [9007199254740991, -9007199254740993n, 0.1234567890123456],
    })
  })

  test('keeps an integer of any length exact, wherever it is in the line', async () => {
    const wholes = fc.integer({ min: 13, max: 20 }).chain(digits => {
      const max = 10n ** BigInt(digits)
      return fc.bigInt({ min: -max, max })
    })
    await fc.assert(
      fc.property(fc.stringMatching(/^[\d.a é]{0,40}$/), wholes, (text, whole) => {
        const value = Number.isSafeInteger(Number(whole)) ? Number(whole) : whole
        expect(parseJsonLine(`["${text}",${whole}]`)).toEqual([text, value])
        expect(parseJsonLine(`[${whole},"${text}"]`)).toEqual([value, text])
      }),
      { seed: 5, numRuns: 300 },
    )
  })

  test('has the right escaped keys, regardless of the objects parsed before', () => {
    // Up to Node 26.12.0, what JSON.parse makes of these depends on the first one.
    const lines = [
      '{"first":1,"\\\\":2}',
      '{"first":1,"\\n":2}',
      '{"first":1,"\\"" : 2,"a":[{"\\u0001":"\\n"}]}',
    ]
    expect(lines.map(parseJsonLine)).toEqual([
      { first: 1, '\\': 2 },
      { first: 1, '\n': 2 },
      { first: 1, '"': 2, a: [{ '\u0001': '\n' }] },
    ])
    expect(() => parseJsonLine('"\\n":1"')).toThrow('"\\n":1"')
  })

  test('may contain NaN and Infinity as Python writes them', () => {
    expect(parseJsonLine('{"a":NaN,"b":[Infinity,-Infinity],"c":"NaN, \\"Infinity"}')).toEqual({
      a: NaN,
      b: [Infinity, -Infinity],
      c: 'NaN, "Infinity',
    })
  })

  test('is quoted in the error if it is invalid', () => {
    expect(() => parseJsonLine('{"a":1,}')).toThrow('{"a":1,}')
    expect(() => parseJsonLine('NaNa')).toThrow('NaNa')
  })
})

test.each([
  [String.raw`\\\\`, String.raw`\\a`, '\\a'],
  [String.raw`a\\`, String.raw`a\n`, 'a\n'],
  [String.raw`b\\`, String.raw`b\u00e9`, 'bé'],
  [String.raw`\\u00`, String.raw`\u00e9tat`, 'état'],
])('after the key "%s", the key "%s" is read as it is written', (earlier, written, key) => {
  const rows = [earlier, written].map(each => parseJsonLine(`{"before ${hash('md5', key)}":0,"${each}":1}`))
  expect(Object.keys(rows[1])[1]).toBe(key)
})
