import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { csvReader } from '../../../../src/rdd/io/formats/csv/csv-reader.ts'
import type { FileInput } from '../../../../src/rdd/io/formats/file-input.ts'
import { csvText } from '../../../support/rdd/csv-text.ts'
import { partsOf } from '../../../../src/rdd/plan/inputs/file-layout.ts'

function inputOf(bytes: Uint8Array, start: number, end: number, chunkBytes: number): FileInput {
  async function* read(from: number, to: number): AsyncGenerator<Uint8Array, void, undefined> {
    for (let at = from; at < to; at += chunkBytes) yield bytes.subarray(at, Math.min(to, at + chunkBytes))
  }
  return {
    path: '/c.csv',
    sizeBytes: bytes.length,
    start,
    end,
    bytes: read,
    gather: async (from, to) => new Uint8Array(bytes.subarray(from, to)),
    open: () => expect.fail('it reads one file'),
    hold: () => {},
    reserve: async () => {},
    noticeMalformed: () => {},
    warn: () => {},
  }
}

test('a CSV file split at record boundaries yields the same rows for any splits and chunk size', async () => {
  const value = fc.string({ unit: fc.constantFrom('a', 'ü', ',', '"', '\n', ' ') })
  const rows = fc.array(fc.record({ a: value, b: value }), { minLength: 1, maxLength: 12 })
  await fc.assert(
    fc.property(
      rows,
      fc.integer({ min: 1, max: 9 }),
      fc.iterator(fc.boolean(), { minLength: Infinity }),
      async (given, chunk, cuts) => {
        const text = csvText({ header: true })
        const records = [
          Buffer.from(text(given.slice(0, 1))),
          ...given.slice(1).map(row => Buffer.from(text([row]))),
        ]
        const blocks: { blockId: string; bytes: number }[] = []
        for (const record of records) {
          const last = blocks.at(-1)
          if (last === undefined || cuts.next().value === true)
            blocks.push({ blockId: `b${blocks.length}`, bytes: record.length })
          else last.bytes += record.length
        }
        const file = { path: '/c.csv', fileId: 'f', cut: 'csv', packed: false, blocks } as const
        const bytes = Buffer.concat(records)
        const read = csvReader({ header: true, skipEmpty: false, trim: false, infersForm: true })
        const parts = partsOf([{ ...file, blocks }], { by: 'block', cuts: ['csv'] })
        expect(parts).toHaveLength(blocks.length)
        const found: unknown[] = []
        for (const [range] of parts) {
          const input = inputOf(bytes, range!.start, range!.end, chunk)
          for await (const some of read(input, new AbortController().signal)) found.push(...some)
        }
        expect(found).toEqual(given)
      },
    ),
  )
})

test.each<[string, object[], RegExp | undefined]>([
  [
    'Sales,\nk,v\na,1\n',
    [
      { Sales: 'k', column_2: 'v' },
      { Sales: 'a', column_2: '1' },
    ],
    /0\.8\.0/,
  ],
  ['k|v\na|1\n', [{ 'k|v': 'a|1' }], /0\.8\.0/],
  ['k, v\na, b\n', [{ k: 'a', ' v': ' b' }], /0\.8\.0/],
  [
    'k,v\n,\na,1\n',
    [
      { k: '', v: null },
      { k: 'a', v: 1 },
    ],
    /0\.8\.0/,
  ],
  [
    'k,v\na,1\nb,2\nTotal,3\n',
    [
      { k: 'a', v: 1 },
      { k: 'b', v: 2 },
      { k: 'Total', v: 3 },
    ],
    /0\.8\.0/,
  ],
  ['k;v\n9,50;1.200\n', [{ k: '9,50', v: '1.200' }], /decimal: ','/],
  ['k\n22.01.2026\n', [{ k: '22.01.2026' }], /dateFormat/],
  ['sep=;\nk;v\n12E3;1\n', [{ k: 12_000, v: 1 }], undefined],
])('a plan of 0.8.0 reads %j as the peers of 0.8.0 do', async (text, rows, warning) => {
  const bytes = Buffer.from(text)
  const warnings: string[] = []
  const input = {
    ...inputOf(bytes, 0, bytes.length, 64),
    warn: (_: string, message: string) => void warnings.push(message),
  }
  const read = csvReader({ header: true, types: true })
  expect((await Array.fromAsync(read(input, new AbortController().signal))).flat()).toEqual(rows)
  expect(warnings[0]).toEqual(warning && expect.stringMatching(warning))
})

test('fixed-length records are split at record boundaries, regardless of block boundaries', () => {
  const blocks = [10, 1, 25, 4].map((bytes, i) => ({ blockId: `b${i}`, bytes }))
  const file = { path: '/r', fileId: 'f', cut: 'binary', packed: false, blocks } as const
  const parts = partsOf([{ ...file, blocks }], { by: 'record', bytes: 8 }).flat()
  expect(parts).toEqual([
    { file: 0, start: 0, end: 16 },
    { file: 0, start: 16, end: 40 },
  ])
  expect(partsOf([{ ...file, packed: true, blocks }], { by: 'record', bytes: 8 })).toHaveLength(1)
})
