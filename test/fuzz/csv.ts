import assert from 'node:assert/strict'
import { pick, type Random } from '../../src/base/random.ts'
import { Splitter } from '../../src/dht/writes/splitter.ts'
import { CsvError, CsvParser, type CsvSyntax } from '../../src/rdd/io/formats/csv/csv-parser.ts'
import { csvText } from '../support/rdd/csv-text.ts'
import { below } from '../../src/base/random.ts'
import { inChunks, textOf } from './fuzz-input.ts'
import type { FuzzTarget } from './target.ts'

const DELIMITERS = [',', ';', '\t']
const UNITS = ['"', '"', ',', ',', '\n', '\n', '\r\n', '\r', ';', '\t', ' ', 'a', 'ü', '""', '\\']

function recordsOf(text: string, syntax: CsvSyntax): string[][] {
  const parser = new CsvParser(text, syntax)
  const records: string[][] = []
  for (let record = parser.next(); record !== undefined; record = parser.next()) records.push(record)
  return records
}

function partitionsOf(random: Random, text: string): string[] {
  const splitter = new Splitter({ format: 'csv', partitionBytes: 1 + below(random, 40) })
  const partitions: Uint8Array[][] = [[]]
  const pieces = [
    ...inChunks(random, Buffer.from(text)).flatMap(chunk => splitter.push(chunk)),
    ...splitter.finish(),
  ]
  for (const { bytes, cut, midLine } of pieces) {
    assert.equal(midLine, false)
    partitions.at(-1)!.push(bytes)
    if (cut) partitions.push([])
  }
  return partitions.map(parts => Buffer.concat(parts).toString())
}

/**
 * Text that parses as CSV gives the same records after it is split into partitions. If the text mixes several common
 * delimiters, the splitter cannot know which is meant: a partition may then fail to parse, but is never misread.
 */
export const csvCutting: FuzzTarget = {
  name: 'csv-cutting',
  play(random) {
    const delimiter = pick(random, DELIMITERS)!
    const isPlain = below(random, 2) === 0
    const units = isPlain ? UNITS.map(unit => (DELIMITERS.includes(unit) ? delimiter : unit)) : UNITS
    const text = textOf(random, units, 60)
    const syntax = { delimiter, quote: '"', escape: '"' }
    const partitions = partitionsOf(random, text)
    assert.equal(partitions.join(''), text)
    const whole = recordsOrError(() => recordsOf(text, syntax))
    if (whole instanceof CsvError) return
    const found = recordsOrError(() => partitions.flatMap(part => recordsOf(part, syntax)))
    if (found instanceof CsvError && !isPlain) return
    assert.deepEqual(found, whole, JSON.stringify(text))
  },
}

function recordsOrError(read: () => string[][]): string[][] | CsvError {
  try {
    return read()
  } catch (error) {
    if (error instanceof CsvError) return error
    throw error
  }
}

/** Rows survive a round trip with any delimiter, quote character and partition size. */
export const csvRows: FuzzTarget = {
  name: 'csv-rows',
  play(random) {
    const syntax = { delimiter: pick(random, [',', ';', '\t', '|'])!, quote: pick(random, ['"', `'`])! }
    const columns = 1 + below(random, 4)
    const rows = Array.from({ length: below(random, 8) }, () =>
      Array.from({ length: columns }, () => textOf(random, [...UNITS, `'`, '|'], 8)),
    )
    const text = csvText(syntax)(rows)
    assert.deepEqual(recordsOf(text, { ...syntax, escape: syntax.quote }), rows)
    if (syntax.quote === '"') {
      const partitions = partitionsOf(random, text)
      assert.deepEqual(
        partitions.flatMap(part => recordsOf(part, { ...syntax, escape: syntax.quote })),
        rows,
      )
    }
  },
}
