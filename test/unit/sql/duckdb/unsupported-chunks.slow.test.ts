import { readFileSync } from 'node:fs'
import { ByteWriter, parquetWriteBuffer } from 'hyparquet-writer'
import { serializeTCompactProtocol } from 'hyparquet-writer/src/thrift.js'
import { deserializeTCompactProtocol } from 'hyparquet/src/thrift.js'
import { expect, test } from 'vitest'
import { fileTail } from '../../../../src/rdd/io/formats/parquet/footer/file-tail.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const ROWS = [1, 2, 3].map(id => ({ id, text: `row ${id}` }))

function written(compress?: (page: Uint8Array) => Uint8Array): Buffer {
  return Buffer.from(
    parquetWriteBuffer({
      columnData: [
        { name: 'id', type: 'INT32', data: ROWS.map(({ id }) => id) },
        { name: 'text', type: 'STRING', data: ROWS.map(({ text }) => text) },
      ],
      rowGroupSize: 2,
      ...(compress && { codec: 'LZ4', compressors: { LZ4: compress } }),
    }),
  )
}

/** An LZ4 block of fewer than 270 literals. */
function block(bytes: Uint8Array): Uint8Array {
  return Uint8Array.of(...(bytes.length < 15 ? [bytes.length << 4] : [0xf0, bytes.length - 15]), ...bytes)
}

function frame(bytes: Uint8Array): Uint8Array {
  return Uint8Array.of(0, 0, 0, bytes.length, 0, 0, 0, block(bytes).length, ...block(bytes))
}

/** Each chunk gets a dictionary offset of 0, and a list of structs under an id that Parquet uses otherwise. */
function withForeignField(id: number): Buffer {
  const file = written()
  const offset = file.length - 8 - file.readUInt32LE(file.length - 8)
  const footer = deserializeTCompactProtocol({ view: new DataView(file.buffer), offset })
  for (const group of footer['field_4'])
    for (const chunk of group.field_1) {
      const required = Object.entries(chunk.field_3).filter(([name]) => /^field_\d$/.test(name))
      chunk.field_3 = {
        ...Object.fromEntries(required),
        field_11: 0n,
        [`field_${id}`]: [{ field_1: 4n, field_2: 'x' }],
      }
    }
  const encoded = new ByteWriter()
  serializeTCompactProtocol(encoded, footer)
  return Buffer.concat([file.subarray(0, offset), fileTail([encoded.getBytes()])])
}

test.each([
  ['LZ4 without frames', written(block)],
  ["LZ4 in Hadoop's frame", written(frame)],
  [
    'LZ4 in several frames',
    written(page => Buffer.concat([page.subarray(0, 2), page.subarray(2)].map(frame))),
  ],
  ['a foreign field 14', withForeignField(14)],
  ['a foreign field 15', withForeignField(15)],
  ['a foreign field 16', withForeignField(16)],
])('SQL reads %s: alone, among small files, and with row numbers', async (_, file) => {
  await using mesh = createLocal({ files: { '/d/a': file, '/d/b': file, '/d/c': written() } })
  expect(await mesh.sql(`from '/d/a'`).collect()).toEqual(ROWS)
  expect(await mesh.sql(`select count(*) as n from '/d/a'`).first()).toEqual({ n: 3n })
  expect(await mesh.sql(`from '/d'`).collect()).toEqual([...ROWS, ...ROWS, ...ROWS])
  const numbered = `select file_row_number as n from read_parquet('/d/a', file_row_number = true) where id = 3`
  expect(await mesh.sql(numbered).collect()).toEqual([{ n: 2n }])
})

test('SQL reads BYTE_STREAM_SPLIT of every type', async () => {
  const file = readFileSync(new URL('../../../fixtures/split-streams.parquet', import.meta.url))
  await using mesh = createLocal({ files: { '/f': file } })
  expect(await mesh.sql(`from '/f'`).collect()).toEqual([
    {
      half: Math.f16round(0.1),
      double: 1.5,
      int: -70_000,
      long: 2n ** 40n,
      fixed: Uint8Array.of(97, 98, 99),
      decimal: 1234.567,
    },
    { half: -2, double: null, int: null, long: -1n, fixed: null, decimal: -0.001 },
  ])
})
