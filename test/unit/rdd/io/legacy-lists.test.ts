import type { SchemaElement } from 'hyparquet'
import { parquetSchema } from 'hyparquet'
import { parquetWriteBuffer } from 'hyparquet-writer'
import { expect, test } from 'vitest'
import { parquetColumns } from '../../../../src/rdd/io/formats/parquet/parquet-types.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** A repeated group with one required field is stored alike whether it wraps an item or is a struct. */
test.each([
  ['list', [1, 2]],
  ['bag', [1, 2]],
  ['array', [{ x: 1 }, { x: 2 }]],
  ['v_tuple', [{ x: 1 }, { x: 2 }]],
])('the repeated group "%s" of a LIST gives %j', async (name, v) => {
  const schema: SchemaElement[] = [
    { name: 'root', num_children: 1 },
    { name: 'v', converted_type: 'LIST', repetition_type: 'OPTIONAL', num_children: 1 },
    { name, repetition_type: 'REPEATED', num_children: 1 },
    { name: 'x', type: 'INT32', repetition_type: 'REQUIRED' },
  ]
  const file = parquetWriteBuffer({ columnData: [{ name: 'v', data: [[1, 2], [], null] }], schema })
  await using mesh = createLocal({ files: { '/t.parquet': new Uint8Array(file) } })
  const rows = [{ v }, { v: [] }, { v: null }]
  expect(await mesh.parquet('/t.parquet').collect()).toEqual(rows)
  const isVector = parquetColumns(parquetSchema({ schema }).children).length > 0
  expect(isVector).toBe(typeof v[0] === 'number')
})
