import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { CsvRecords, RecordCrossesRange } from '../../../../src/rdd/io/formats/csv/csv-records.ts'

const SYNTAX = { delimiter: ',', quote: '"', escape: '"' }

test('every line belongs to exactly one record, whether the text is pushed at once or line by line', async () => {
  const line = fc.string({ unit: fc.constantFrom('a', '1', ',', '"', '\r'), maxLength: 6 })
  const multiLine = fc.constantFrom({}, { multiLine: true }, { multiLine: false })
  await fc.assert(
    fc.property(fc.array(line.map(text => `${text}\n`)), multiLine, (lines, options) => {
      const text = lines.join('')
      const records = new CsvRecords(SYNTAX, options, 2)
      const found = [...lines.flatMap(each => [...records.push(each)]), ...records.end()]
      expect(found).toEqual([...CsvRecords.of(text, SYNTAX, options, 2)])
      const all = text.split(/\r\n|\n|\r/).slice(0, -1)
      expect(records.lines).toBe(all.length)
      const placed = all.map(() => '')
      for (const record of found) {
        const own = record.text.split(/\r\n|\n|\r/).slice(0, -1)
        for (const [i, each] of own.entries()) placed[record.line - 1 + i] += each
      }
      expect(placed).toEqual(all)
    }),
    { numRuns: 300 },
  )
})

test('the text after a range determines whether a quote left open in the range is malformed', () => {
  const end = (following: string): unknown[] => {
    const records = new CsvRecords(SYNTAX, {}, 2)
    return [...records.push('1,"a\n2,b\n'), ...records.end(following)].map(({ fault }) => fault)
  }
  expect(end('3,"c"\n')).toEqual(['a quote is not closed on its line', undefined])
  expect(() => end('the\nend"\n')).toThrow(RecordCrossesRange)
})
