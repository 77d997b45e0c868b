import { parse } from 'csv-parse/sync'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { CsvError, CsvParser } from '../../../../src/rdd/io/formats/csv/csv-parser.ts'

const RFC = { delimiter: ',', quote: '"', escape: '"' }

function all(text: string, syntax = RFC): string[][] {
  const parser = new CsvParser(text, syntax)
  const records: string[][] = []
  for (let record = parser.next(); record !== undefined; record = parser.next()) records.push(record)
  return records
}

describe('CsvParser', () => {
  test('agrees with csv-parse for any values', async () => {
    const value = fc.string({ unit: fc.constantFrom('a', '"', ',', '\n', '\r\n', 'é', ' '), maxLength: 8 })
    const record = fc.array(value, { minLength: 2, maxLength: 4 })
    await fc.assert(
      fc.property(fc.array(record, { maxLength: 6 }), fc.constantFrom('\n', '\r\n'), (records, lineEnd) => {
        const quoted = (text: string): string =>
          /[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
        const text = records.map(each => each.map(quoted).join(',') + lineEnd).join('')
        expect(all(text)).toEqual(records)
        expect(all(text)).toEqual(parse(text, { relax_column_count: true, record_delimiter: lineEnd }))
      }),
      { seed: 11, numRuns: 300 },
    )
  })

  test('accepts CRLF, LF and CR line endings in one input', () => {
    expect(all('a,b\r\n1,2\n3,4\r5,"6"\r\n\r\n7,8')).toEqual([
      ['a', 'b'],
      ['1', '2'],
      ['3', '4'],
      ['5', '6'],
      ['7', '8'],
    ])
  })

  test('a quote inside an unquoted value is part of it', () => {
    expect(all('1,5" pipe\n2,"a ""b"""\n')).toEqual([
      ['1', '5" pipe'],
      ['2', 'a "b"'],
    ])
  })

  test('supports backslash escapes and disabled quoting', () => {
    const spark = { ...RFC, escape: '\\' }
    expect(all(String.raw`1,"said \"leave it\", \\ twice \n"`, spark)).toEqual([
      ['1', String.raw`said "leave it", \ twice \n`],
    ])
    expect(all('"Blue" Harbour\t12" single\n', { delimiter: '\t', quote: '', escape: '' })).toEqual([
      ['"Blue" Harbour', '12" single'],
    ])
  })

  test.each([
    ['1,"open\n2,b\n', 2, 'never closed'],
    [String.raw`1,"said \"no\""`, 9, 'escape'],
    ['1,"a"b\n', 4, 'behind its closing quote'],
  ])('rejects %j with the position of the error', (text, position, reason) => {
    expect(() => all(text)).toThrow(
      expect.objectContaining({ position, message: expect.stringContaining(reason) }),
    )
    expect(() => all(text)).toThrow(CsvError)
  })
})
