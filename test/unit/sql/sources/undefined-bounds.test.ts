import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ByteWriter, parquetWriteBuffer } from 'hyparquet-writer'
import { serializeTCompactProtocol } from 'hyparquet-writer/src/thrift.js'
import { deserializeTCompactProtocol } from 'hyparquet/src/thrift.js'
import { describe, expect, test } from 'vitest'
import { bodyOf } from '../../../../src/base/transport/body.ts'
import { checkedMetadata } from '../../../../src/rdd/io/formats/parquet/parquet-checks.ts'
import { withoutUndefinedBounds } from '../../../../src/rdd/io/formats/parquet/footer/undefined-bounds.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { footerOf, stageParquet } from '../../../../src/sql/sources/files/staged-files.ts'

/** Releases up to 0.3.0 wrote their files with this writer. */
const ORDERED = Buffer.from(
  parquetWriteBuffer({
    columnData: [
      { name: 'amount', type: 'INT32', data: [9, 100, 250] },
      { name: 'mark', type: 'STRING', data: ['a', '😀', '！'] },
    ],
  }),
)

const int32 = value => new Uint8Array(Int32Array.of(value).buffer)
/** The bounds of both columns if their values are compared as JavaScript strings. */
const WRONG = [
  { min: int32(100), max: int32(9) },
  { min: Buffer.from('a'), max: Buffer.from('！') },
]

function footerBytes(content) {
  const file = Buffer.from(content)
  return file.subarray(-8 - file.readUInt32LE(file.length - 8), -8)
}

/** `ORDERED` with another footer. `edit` gets its Thrift struct and those of the chunks' metadata. */
function edited(edit) {
  const stored = footerBytes(ORDERED)
  const footer = deserializeTCompactProtocol({ view: new DataView(new Uint8Array(stored).buffer), offset: 0 })
  edit(
    footer,
    footer.field_4[0].field_1.map(chunk => chunk.field_3),
  )
  const writer = new ByteWriter()
  serializeTCompactProtocol(writer, footer)
  writer.appendUint32(writer.offset)
  return Buffer.concat([ORDERED.subarray(0, -8 - stored.length), writer.getBytes(), Buffer.from('PAR1')])
}

function withWrongBounds(columnOrders) {
  return edited((footer, chunks) => {
    footer.field_7 = columnOrders
    for (const [at, { min, max }] of WRONG.entries())
      chunks[at].field_12 = { field_1: max, field_2: min, field_3: 0n, field_5: max, field_6: min }
  })
}

describe.for([
  ['no column orders', withWrongBounds(undefined)],
  ['unknown column orders', withWrongBounds([{ field_9: {} }, { field_9: {} }])],
  [
    'deprecated bounds of text',
    edited((_, [, mark]) => (mark.field_12 = { field_1: Buffer.from('a'), field_2: Buffer.from('！') })),
  ],
])('a file with %s', ([, file]) => {
  const files = {
    '/one/a': file,
    '/joined/a': file,
    '/joined/b': file,
    '/mixed/a': ORDERED,
    '/mixed/b': file,
  }
  const mesh = createLocal({ files })

  test('loses no rows in an RDD', async () => {
    for (const rows of [mesh.parquet('/one'), mesh.sql(`from read_parquet('/one')`)]) {
      expect(await rows.filter(row => row.amount > 100).count()).toBe(1)
      expect(await rows.filter(row => row.mark === '😀').count()).toBe(1)
    }
  })

  test.for([
    ['/one', 1],
    ['/joined', 2],
    ['/mixed', 2],
  ])('loses no rows in a query of %s', async ([path, count]) => {
    const from = `from read_parquet('${path}')`
    expect(await mesh.sql(`${from} where amount > 100`).collect()).toHaveLength(count)
    expect(await mesh.sql(`${from} where mark = '😀'`).collect()).toHaveLength(count)
    expect(await mesh.sql(`select max(amount) as most ${from}`).first()).toEqual({ most: 250 })
  })
})

test.for([
  ['defined', ORDERED, true],
  ['undefined', withWrongBounds(undefined), false],
])(
  'DuckDB gets a local block unchanged only if its bounds are defined: %s',
  async ([blockId, bytes, isSame]) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-bounds-'))
    const block = join(folder.path, 'block')
    writeFileSync(block, bytes)
    const staging = {
      host: {
        native: { diskReserveBytes: 0, workers: 1, blocks: { pathOf: () => block, read: () => [] } },
        open: () => ({ sizeBytes: bytes.length, bytes: (start, end) => bodyOf(bytes.subarray(start, end)) }),
        free() {},
        countRead() {},
      },
      signal: new AbortController().signal,
      file: { blocks: [{ blockId, bytes: bytes.length }] },
      range: { start: 0, end: bytes.length },
      path: join(folder.path, 'staged'),
    }
    await stageParquet(staging, await footerOf(staging), new Set([0, 1]))
    expect(readFileSync(staging.path).equals(bytes)).toBe(isSame)
  },
)

test.for([
  ['deprecated, of a signed integer', {}, { field_2: int32(9) }, 9],
  ['deprecated, of an unsigned integer', { field_6: 13 }, { field_2: int32(9) }, undefined],
  ['of an unsigned integer', { field_6: 13 }, { field_6: int32(9) }, 9],
  ['of an INT96', { field_1: 3 }, { field_6: new Uint8Array(12) }, undefined],
])('a bound stays only if its type has that order: %s', async ([, element, bounds, expected]) => {
  const file = edited((footer, [amount]) => {
    Object.assign(footer.field_2[1], element)
    amount.field_12 = Object.fromEntries(
      Object.entries({ ...bounds, field_3: 0n }).sort(([a], [b]) => a.localeCompare(b)),
    )
  })
  const metadata = await checkedMetadata(new Uint8Array(file).buffer, { initialFetchSize: 16 })
  const [amount, mark] = metadata.row_groups[0].columns.map(chunk => chunk.meta_data.statistics)
  expect(amount.min_value ?? amount.min).toBe(expected)
  expect(amount.null_count).toBe(0n)
  expect(mark.max_value).toBe('😀')
})

test("the files of all of Shoal's writers keep their bounds", async () => {
  const mesh = createLocal({ files: { '/old/a.parquet': ORDERED } })
  await mesh.parallelize([{ n: 1, text: 'a', at: new Date(0) }], 1).saveAsParquet('/rdd')
  await mesh.execute(
    `copy (select {x: ['a']} s, 1::uinteger u, 1::decimal(30, 2) d, interval 1 day i) to '/sql/a.parquet'`,
  )
  const files = await mesh.binaryFiles('/*/*.parquet').values().collect()
  expect(files).toHaveLength(3)
  for (const footer of files.map(footerBytes)) expect(withoutUndefinedBounds(footer)).toBe(footer)
})
