import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Splitter, type SplitterOptions } from '../../../../src/dht/writes/splitter.ts'

interface Part {
  text: string
  midLine: boolean
}

function split(input: Uint8Array, options: SplitterOptions, chunkSizes: readonly number[] = []): Part[] {
  const splitter = new Splitter(options)
  const parts: Part[] = []
  let open: Uint8Array[] = []
  const take = (pieces: ReturnType<Splitter['push']>): void => {
    for (const piece of pieces) {
      open.push(piece.bytes)
      if (!piece.cut) continue
      parts.push({ text: Buffer.concat(open).toString('latin1'), midLine: piece.midLine })
      open = []
    }
  }
  let at = 0
  for (const size of chunkSizes) {
    take(splitter.push(input.subarray(at, at + size)))
    at += size
  }
  take(splitter.push(input.subarray(at)))
  take(splitter.finish())
  expect(open).toEqual([])
  return parts
}

const bytes = (text: string): Uint8Array => Buffer.from(text, 'latin1')
const texts = (parts: Part[]): string[] => parts.map(part => part.text)

/** Text with many line ends and quotes, to exercise every rule. */
const input = fc
  .array(fc.constantFrom('a', 'b', '\n', '"', '\r', '\xff'), { maxLength: 200 })
  .map(characters => bytes(characters.join('')))
const chunking = fc.array(fc.nat(20), { maxLength: 40 })
const sizes = fc.record({ partitionBytes: fc.integer({ min: 1, max: 40 }), extra: fc.nat(60) })
const format = fc.constantFrom('lines' as const, 'csv' as const, 'binary' as const)

describe('splitter', () => {
  it('preserves every byte in non-empty partitions, however the input is chunked', async () => {
    await fc.assert(
      fc.property(input, chunking, sizes, format, (data, chunks, { partitionBytes, extra }, format) => {
        const options = { format, partitionBytes, blockBytesMax: partitionBytes + extra }
        const parts = split(data, options, chunks)
        expect(texts(parts).join('')).toBe(Buffer.from(data).toString('latin1'))
        expect(texts(parts)).not.toContain('')
        expect(parts).toEqual(split(data, options))
      }),
    )
  })

  it('ends each partition but the last at the first line end at or beyond its target', async () => {
    await fc.assert(
      fc.property(input, chunking, fc.integer({ min: 1, max: 40 }), (data, chunks, partitionBytes) => {
        for (const { text } of split(data, { format: 'lines', partitionBytes }, chunks).slice(0, -1)) {
          expect(text.endsWith('\n')).toBe(true)
          expect(text.length).toBeGreaterThanOrEqual(partitionBytes)
          expect(text.slice(partitionBytes - 1, -1)).not.toContain('\n')
        }
      }),
    )
  })

  it('ends a CSV partition at the first record boundary at or beyond its target size', async () => {
    const value = fc.constantFrom('a', '5" pipe', '"x\ny"', '"a ""b"""', '""')
    const record = fc.array(value, { minLength: 1, maxLength: 3 }).map(values => `${values.join(',')}\n`)
    await fc.assert(
      fc.property(
        fc.array(record, { maxLength: 12 }),
        chunking,
        fc.integer({ min: 1, max: 40 }),
        (records, chunks, partitionBytes) => {
          const expected: string[] = ['']
          for (const each of records) {
            if (expected.at(-1)!.length >= partitionBytes) expected.push('')
            expected[expected.length - 1] += each
          }
          const parts = split(bytes(records.join('')), { format: 'csv', partitionBytes }, chunks)
          expect(texts(parts)).toEqual(expected.filter(text => text !== ''))
        },
      ),
    )
  })

  it('does not split a line that is longer than the target size', () => {
    const line = `${'x'.repeat(50)}\n`
    expect(texts(split(bytes(`a\n${line}b\n`), { format: 'lines', partitionBytes: 2 }))).toEqual([
      'a\n',
      line,
      'b\n',
    ])
  })

  it('splits a line at blockBytesMax and marks the partition as midLine', () => {
    const parts = split(bytes(`${'x'.repeat(25)}\ny\n`), {
      format: 'lines',
      partitionBytes: 5,
      blockBytesMax: 10,
    })
    expect(parts).toEqual([
      { text: 'x'.repeat(10), midLine: true },
      { text: 'x'.repeat(10), midLine: true },
      { text: `${'x'.repeat(5)}\n`, midLine: false },
      { text: 'y\n', midLine: false },
    ])
  })

  it('cuts binary at exactly the target size', () => {
    expect(texts(split(bytes('aa\nbb\ncc\nd'), { format: 'binary', partitionBytes: 4 }))).toEqual([
      'aa\nb',
      'b\ncc',
      '\nd',
    ])
  })

  it('produces no partition for empty input, and no empty last partition', () => {
    expect(split(bytes(''), { format: 'lines' })).toEqual([])
    expect(texts(split(bytes('ab\n'), { format: 'lines', partitionBytes: 3 }))).toEqual(['ab\n'])
    expect(texts(split(bytes('abc'), { format: 'binary', partitionBytes: 3 }))).toEqual(['abc'])
  })

  it('returns views of the input instead of copies', () => {
    const chunk = bytes('one\ntwo\n')
    const pieces = new Splitter({ format: 'lines', partitionBytes: 4 }).push(chunk)
    expect(pieces.map(piece => piece.bytes.buffer === chunk.buffer)).toEqual([true, true])
  })
})
