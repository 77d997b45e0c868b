import { ByteWriter, ParquetWriter, type SchemaElement } from 'hyparquet-writer'
import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** Schemas that the format allows, and that the common writers do not produce. */

/** The column gets its annotation after its pages are written, which the writer would otherwise refuse or convert. */
async function read(column: SchemaElement[], annotation: Partial<SchemaElement>, data: unknown[]) {
  const writer = new ByteWriter()
  const parquet = new ParquetWriter({ writer, schema: [{ name: 'root', num_children: 1 }, ...column] })
  await parquet.write({ columnData: [{ name: 'c', data }] })
  Object.assign(column[0]!, annotation)
  await parquet.finish()
  await using mesh = createLocal({ files: { '/f.parquet': new Uint8Array(writer.getBuffer()) } })
  return (await mesh.parquet('/f.parquet').collect()).map(row => row['c'])
}

const group = (repeated: string, leaf: SchemaElement): SchemaElement[] => [
  { name: 'c', repetition_type: 'OPTIONAL', num_children: 1 },
  { name: repeated, repetition_type: 'REPEATED', num_children: 1 },
  leaf,
]

test('a map without a field for values has null values', async () => {
  const column = group('key_value', { name: 'key', repetition_type: 'REQUIRED', type: 'INT32' })
  const stored = [{ key_value: [1, 2] }, { key_value: [] }, null]
  expect(await read(column, { converted_type: 'MAP' }, stored)).toEqual([{ 1: null, 2: null }, {}, null])
})

test('a list needs only its logical type', async () => {
  const column = group('list', { name: 'element', repetition_type: 'OPTIONAL', type: 'INT32' })
  const stored = [{ list: [1, null] }, null]
  expect(await read(column, { logical_type: { type: 'LIST' } }, stored)).toEqual([[1, null], null])
})

test.each([
  ['DATE', 'INT32', 1, new Date('1970-01-02')],
  ['JSON', 'BYTE_ARRAY', Buffer.from('{"a":1}'), { a: 1 }],
] as const)('%s needs only its logical type', async (logical, type, stored, value) => {
  const column = { name: 'c', repetition_type: 'REQUIRED', type } as const
  expect(await read([column], { logical_type: { type: logical } }, [stored])).toEqual([value])
})
