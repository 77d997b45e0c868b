import { deepStrictEqual } from 'node:assert'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { recordBuilder } from '../../../../src/rows/index.ts'
import { readIsoDate } from '../../../../src/rdd/io/formats/csv/csv-dates.ts'
import { readNumber } from '../../../../src/rdd/io/formats/csv/csv-numbers.ts'
import { CsvParser } from '../../../../src/rdd/io/formats/csv/csv-parser.ts'
import { csvText } from '../../../support/rdd/csv-text.ts'
import { numberText } from '../../../../src/rdd/io/formats/json-text.ts'

const SEEDED = { seed: 42, numRuns: 2_000 }

const digits = (max: number, width: number): fc.Arbitrary<string> =>
  fc.nat(max).map(value => String(value).padStart(width, '0'))

test('a line without quotes has the values that split() gives', async () => {
  const line = fc.string({ unit: fc.constantFrom('a', ',', ',', '€', ' ', 'x'.repeat(13)), minLength: 1 })
  await fc.assert(
    fc.property(line, fc.constantFrom(',', '€'), (text, delimiter) => {
      const parser = new CsvParser(`${text}\nb${delimiter}c`, { delimiter, quote: '"', escape: '"' })
      expect(parser.next()).toEqual(text.split(delimiter))
    }),
    { ...SEEDED, numRuns: 300 },
  )
})

test('recordBuilder builds the same object as property assignment, for any column names', async () => {
  const name = fc.oneof(
    fc.string({ unit: 'binary' }),
    fc.constantFrom('a', '1', '"]', '\\', '\n', '\u2028', '\ud800', 'constructor', '__proto__'),
  )
  await fc.assert(
    fc.property(fc.array(name, { maxLength: 200, size: 'max' }), names => {
      const expected: Record<string, unknown> = {}
      for (const [i, each] of names.entries()) expected[each] = i
      const row = recordBuilder(names)([...names.keys()])
      deepStrictEqual(row, expected)
      expect(Object.keys(row)).toEqual(Object.keys(expected))
    }),
    { ...SEEDED, numRuns: 50 },
  )
})

test('a number is read as Number() reads it', async () => {
  await fc.assert(
    fc.property(fc.stringMatching(/^-?(0|[1-9]\d{0,14})(\.\d{1,16})?([eE][+-]?\d)?$/), text => {
      expect(readNumber(text)).toBe(Number(text))
    }),
    { ...SEEDED, examples: [['-0'], ['-0.0'], ['0.0000000000001'], ['999999999999999'], ['1.005']] },
  )
})

test('a date is read as Date reads it in UTC, unless its day does not exist', async () => {
  const year = fc.integer({ min: 50, max: 9999 }).map(value => String(value).padStart(4, '0'))
  const day = fc.tuple(year, digits(13, 2), digits(32, 2)).map(fields => fields.join('-'))
  const time = fc
    .tuple(digits(24, 2), digits(60, 2), digits(60, 2), fc.stringMatching(/^(\.\d{1,10})?$/))
    .map(([hour, minute, second, fraction]) => `${hour}:${minute}:${second}${fraction}`)
  const zone = fc.constantFrom('', 'Z', '-01:30')
  await fc.assert(
    fc.property(day, fc.constantFrom('T', ' '), time, zone, (date, between, clock, offset) => {
      const exists = new Date(`${date}T00:00Z`).toJSON()?.startsWith(date)
      const expected = (iso: string): number => (exists ? Date.parse(iso) : Number.NaN)
      expect(Number(readIsoDate(date))).toBe(expected(date))
      expect(Number(readIsoDate(date + between + clock + offset))).toBe(
        expected(`${date}T${clock}${offset || 'Z'}`),
      )
    }),
    SEEDED,
  )
})

const EDGE_NUMBERS = [-0, -0.5, 0.001, 1e-6, 1e-7, 1e9, 1e9 + 1, 999_999_999.999_999, 1e15 - 1, 1e15, 2 ** 53]

test('numbers and dates are written as in JSON, and quoted if they contain the delimiter', async () => {
  const decimal = fc.tuple(fc.maxSafeInteger(), fc.nat(18)).map(([whole, places]) => whole / 10 ** places)
  const amount = fc.integer().map(whole => whole / 1_000)
  const date = fc.oneof(
    fc.date({ noInvalidDate: true }),
    fc.date({ noInvalidDate: true, min: new Date('0900-01-01'), max: new Date('+010100-01-01') }),
  )
  const number = fc.oneof(fc.double(), decimal, amount, fc.constantFrom(...EDGE_NUMBERS))
  await fc.assert(
    fc.property(number, date, fc.constantFrom(',', '.', '-'), (value, time, delimiter) => {
      const texts = [numberText(value), time.toISOString()].map(text =>
        text.includes(delimiter) ? `"${text}"` : text,
      )
      const write = csvText({ columns: ['value', 'time'], isComplete: true, delimiter })
      expect(
        write([
          { value, time },
          { time, value },
        ]),
      ).toBe(`${texts.join(delimiter)}\n`.repeat(2))
    }),
    SEEDED,
  )
})

test('a date with a custom toJSON is written as the result of toJSON', () => {
  const date = Object.assign(new Date(0), { toJSON: () => 'epoch' })
  expect(csvText({ columns: ['date'] })([{ date }])).toBe('epoch\n')
})

test.each(['0001-01-00', '0001-00-01', '0001-13-01'])('%s is not a valid date', text => {
  expect(readIsoDate(text)).toBeUndefined()
})

test('text is written as UTF-8, and quoted only if it needs it', async () => {
  const unit = fc.constantFrom('a', ' ', ',', ';', '"', '\n', '\r', '\ufeff', 'é', '日', '😀', '\ud83d')
  const text = fc.oneof(fc.string({ unit, maxLength: 4 }), fc.constant('long '.repeat(300)))
  const rows = fc.array(fc.tuple(text, text), { maxLength: 2 })
  await fc.assert(
    fc.property(rows, fc.constantFrom(',', ';', 'é'), (given, delimiter) => {
      const cell = (value: string): string =>
        /^\ufeff|["\r\n]/.test(value) || value.includes(delimiter)
          ? `"${value.replaceAll('"', '""')}"`
          : value
      const expected = given.map(row => `${row.map(cell).join(delimiter)}\n`).join('')
      expect(csvText({ delimiter })(given)).toBe(expected.toWellFormed())
    }),
    SEEDED,
  )
})
