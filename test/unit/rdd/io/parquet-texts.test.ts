import { parquetReadObjects } from 'hyparquet'
import { expect, test } from 'vitest'
import { ParquetLayout, RowGroupWriter } from '../../../../src/rdd/io/formats/parquet/writer/index.ts'
import { textDecoderOf } from '../../../../src/rdd/io/formats/stored-values.ts'
import { PIECE_BYTES } from '../../../../src/rdd/plan/fragment.ts'

/** Short ASCII texts take paths of their own, so these have every length up to 36, and another character at each place. */
const TEXTS = Array.from({ length: 37 }, (_, length) => {
  const ascii = 'abcdefghijklmnopqrstuvwxyz0123456789'.slice(0, length)
  const withOther = (other: string): string[] =>
    Array.from({ length }, (_, at) => ascii.slice(0, at) + other + ascii.slice(at + 1))
  return [ascii, ...['\0', '\x7f', '\x80', '\u0100', '😀'].flatMap(withOther)]
}).flat()

function written(columns: Record<string, string>, rows: readonly object[]) {
  const options = {
    columns,
    codec: 'UNCOMPRESSED',
    rowGroupRows: undefined,
    operator: 'sql',
    option: 'columns',
  } as const
  const writer = new RowGroupWriter(options, { warn() {} })
  for (const row of rows) writer.add(row)
  const layout = new ParquetLayout(writer.schema())
  const group = writer.take()
  const pieces = [...layout.add(group), layout.finish()]
  return { group, pieces, file: new Uint8Array(Buffer.concat(pieces)).buffer }
}

test('texts are decoded from the middle of other bytes', () => {
  const decode = textDecoderOf(Buffer.from(`é${TEXTS.join('')}é`))
  let at = 2
  expect(TEXTS.map(text => decode(at, (at += Buffer.byteLength(text))))).toEqual(TEXTS)
})

test('another reader gets the texts that were written', async () => {
  const rows = TEXTS.map(text => ({ text }))
  expect(await parquetReadObjects({ file: written({ text: 'VARCHAR' }, rows).file })).toEqual(rows)
})

test('long column chunks become pieces of a file without a copy, between the short ones', async () => {
  const rows = [0, 1, 2].map(n => ({
    a: n,
    long: `${n}`.repeat(500_000),
    b: n,
    c: n,
    last: `${n}`.repeat(100_000),
  }))
  const columns = { a: 'DOUBLE', long: 'VARCHAR', b: 'DOUBLE', c: 'DOUBLE', last: 'VARCHAR' }
  const { group, pieces, file } = written(columns, rows)
  expect(await parquetReadObjects({ file })).toEqual(rows)
  // An empty piece would end the file.
  expect(pieces.filter(({ length }) => length === 0 || length > PIECE_BYTES)).toHaveLength(0)
  const { buffer } = group.columns.get('long')!.chunks[0]!.bytes
  expect(pieces.map(piece => piece.buffer === buffer)).toEqual([false, true, true, false, false, false])
})
