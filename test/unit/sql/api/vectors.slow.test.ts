import { readFileSync } from 'node:fs'
import { parquetSchema, type SchemaElement } from 'hyparquet'
import { beforeEach, expect, test } from 'vitest'
import { createLocal, lit } from '../../../../src/index.ts'
import { parquetColumns } from '../../../../src/rdd/io/formats/parquet/parquet-types.ts'
import { sqlName } from '../../../../src/rows/types/duckdb-types.ts'

const VECTORS = readFileSync(new URL('../../../fixtures/parquet/vectors.parquet', import.meta.url))
const LISTS = { half: [Math.f16round(0.1), -2], u8: [0, 255], u16: [[65_535], null], u32: [2 ** 32 - 1] }

const warnings: string[] = []
const mesh = createLocal({ onWarning: text => warnings.push(text) })

beforeEach(() => {
  mesh.files.clear()
  mesh.files.write('/in', VECTORS)
  warnings.length = 0
})

test.each([
  ['a file', () => mesh.parquet('/in')],
  ['a query', () => mesh.sql(`from '/in'`)],
])('the vectors of %s stay lists after a filter, and a struct stays JSON', async (_, source) => {
  await source()
    .filter(() => true)
    .saveAsParquet('/out')
  expect(await mesh.read.parquet('/out').collect()).toEqual([{ ...LISTS, pixel: '{"red":255}' }])
  expect(warnings).toEqual([])
})

test('the lists of older files have types too', () => {
  const schema: SchemaElement[] = [
    { name: 'root', num_children: 2 },
    { name: 'bare', type: 'INT32', repetition_type: 'REPEATED' },
    { name: 'twoLevels', converted_type: 'LIST', repetition_type: 'OPTIONAL', num_children: 1 },
    { name: 'array', type: 'FLOAT', repetition_type: 'REPEATED' },
  ]
  const columns = parquetColumns(parquetSchema({ schema }).children)
  expect(columns.map(({ type }) => sqlName(type))).toEqual(['INTEGER[]', 'FLOAT[]'])
})

test('vectors are appended as the same JSON to files and tables that have them so, as those of 0.6.0 do', async () => {
  const rows = mesh.parquet('/in').filter(() => true)
  const untyped = rows.map(row => row)
  await untyped.saveAsParquet('/out')
  await rows.saveAsParquet('/out', { mode: 'append' })
  await untyped.saveAsTable('t', { nested: false })
  await rows.saveAsTable('t', { mode: 'append' })
  for (const source of [`'/out'`, 't']) {
    const [first, second] = await mesh.sql(`from ${source}`).collect()
    expect(first).toMatchObject({ u8: '[0,255]' })
    expect(second).toEqual(first)
  }
  const tables = { s: rows }
  await mesh.execute('insert into t from s', { tables })
  await mesh.execute('merge into t using s on t.u8 = s.u8 when not matched then insert by name', { tables })
  await mesh.execute('merge into t using s on false when not matched then insert by name', { tables })
  const [stored, ...added] = await mesh.sql('from t').collect()
  expect(added).toEqual([stored, stored, stored])
})

test.each([false, true].flatMap(isMapped => [{ isMapped }, { isMapped, partitionBy: 'id' }]))(
  'bytes inside JSON are refused, and both remedies work: %j',
  async ({ isMapped, ...options }) => {
    const image = { bytes: Uint8Array.of(1, 2) }
    const given = mesh.parallelize([1, 2].map(id => ({ id, image, raw: image.bytes, tags: ['a'] })))
    const rows = isMapped ? given.map(row => ({ ...row, score: 1 })) : given
    const saved = async (more: object): Promise<unknown> => {
      await rows.saveAsParquet('/out', { ...options, ...more, mode: 'overwrite' })
      return await mesh.parquet('/out', { columns: ['image'] }).first()
    }
    await expect(saved({})).rejects.toThrow(/"image".*base64.*nested: true/)
    expect(await saved({ nested: true })).toEqual({ image })
    expect(await saved({ types: { image: 'JSON' } })).toEqual({ image: { bytes: 'AQI=' } })
    expect(warnings).toEqual([])
  },
)

test('typed arrays are lists as parameters and as constants, except for bytes', async () => {
  const values = {
    a: Float32Array.of(0.5, 4),
    b: [Int8Array.of(-1), Float16Array.of(1.5)],
    c: BigInt64Array.of(1n),
    d: new Float64Array(),
    e: Uint8Array.of(1),
  }
  const row = { a: [0.5, 4], b: [[-1], [1.5]], c: [1n], d: [], e: values.e }
  expect(await mesh.sql('select $a a, $b b, $c c, $d d, $e e', { values }).first()).toEqual(row)
  const score = mesh.sql('select list_dot_product($1, [2, 1]) as n where 4 in $1', { values: [values.a] })
  expect(await score.first()).toEqual({ n: 5 })
  const frame = mesh.read
    .parquet('/in')
    .select(() => ({ a: lit(values.a), both: lit([4, 5]).intersect(values.a) }))
  const first: { a: number[] } = await frame.first()
  expect(first).toEqual({ a: row.a, both: [4] })
})
