import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { RowGroupWriter } from '../../../../src/rdd/io/formats/parquet/writer/index.ts'
import { createLocal } from '../../../../src/sql/index.ts'

/** Tasks encode row groups before the types of other partitions are known. */

const VALUES = [
  fc.integer(),
  fc.double(),
  fc.bigInt({ min: -(2n ** 62n), max: 2n ** 62n }),
  fc.boolean(),
  fc.constantFrom('', 'a', '\uFEFFé', '"1"'),
  fc.date({ noInvalidDate: true, min: new Date(-1e12), max: new Date(4e12) }),
  fc.uint8Array({ maxLength: 3 }),
  fc.constantFrom({ a: 1 }, [1, 'x'], new URL('http://a/b')),
]

/** Each column draws from one or two kinds of value, and is often null or absent. */
const partitions = fc
  .array(fc.subarray(VALUES, { minLength: 1, maxLength: 2 }), { minLength: 3, maxLength: 3 })
  .chain(kinds => {
    const [a, b, c] = kinds.map(some => fc.option(fc.oneof(...some), { freq: 3 }))
    const row = fc.record({ a: a!, b: b!, c: c! }, { requiredKeys: ['a'], noNullPrototype: true })
    return fc.array(fc.array(row, { maxLength: 4 }), { minLength: 1, maxLength: 3 })
  })

async function saved(parts: object[][], options: object, change = (row: object) => row) {
  const mesh = createLocal({ onWarning() {} })
  const texts = parts.map(rows =>
    rows.map(row =>
      Object.entries(row).map(([name, value]) => [name, value instanceof URL ? { url: value.href } : value]),
    ),
  )
  try {
    await mesh
      .parallelize(texts, parts.length)
      .flatMap(rows =>
        rows.map(row =>
          Object.fromEntries(row.map(([name, value]) => [name, value?.url ? new URL(value.url) : value])),
        ),
      )
      .map(change)
      .saveAsParquet('/out', options)
    return await mesh.parquet('/out', { folderColumns: false }).collect()
  } catch (error) {
    return /column "\w" is/.test(String(error)) ? 'a value does not fit' : Promise.reject(error)
  } finally {
    await mesh.close()
  }
}

test('encoding row groups early saves the same rows as encoding after type inference, for any values', async () => {
  await fc.assert(
    fc.property(partitions, async parts => {
      // With a partition column, rows are buffered and encoded only once all types are known.
      const held = await saved(parts, { partitionBy: 'folder' }, row => ({ ...row, folder: 'x' }))
      expect(await saved(parts, { rowGroupRows: 3 })).toEqual(held)
    }),
    { seed: 42, numRuns: 60 },
  )
})

test('a column that another partition widens is encoded again, and the others keep every digit', async () => {
  const mesh = createLocal()
  const price = '12345678901234567890.123456'
  await mesh
    .parallelize([1, 2], 2)
    .map(n => ({ id: n === 1 ? 1 : 2n ** 60n, price, ...(n === 2 && { late: true }) }))
    .saveAsParquet('/out', { types: { price: 'DECIMAL(38,6)' } })
  expect(await mesh.sql(`select id, price::text as price, late from '/out' order by 1`).collect()).toEqual([
    { id: 1n, price, late: null },
    { id: 2n ** 60n, price, late: true },
  ])
})

test('columns that appear late do not split the row group', async () => {
  const mesh = createLocal()
  await mesh
    .range(0, 50, 1, 1)
    .map(n => ({ n, [`c${n}`]: n, open: n < 40 ? null : new Date(0) }))
    .saveAsParquet('/out')
  const { parquetMetadata } = await import('hyparquet')
  const [file] = await mesh.binaryFiles('/out').collect()
  expect(parquetMetadata(new Uint8Array(file![1]).buffer).row_groups).toHaveLength(1)
})

test('a query reads a large dataset from the files that its tasks wrote', async () => {
  const mesh = createLocal()
  const t = mesh.range(0, 120_000, 1, 3).map(n => ({ n, zero: -0, at: new Date(n) }))
  const query = 'select count(*) n, sum(n) total, bool_and(signbit(zero)) signed, max("at") latest from t'
  expect(await mesh.sql(query, { tables: { t } }).first()).toEqual({
    n: 120_000n,
    total: 7_199_940_000,
    signed: true,
    latest: new Date(119_999),
  })
})

test('a column named __proto__ is refused, not renamed', async () => {
  const rows = createLocal()
    .parallelize([1])
    .map(n => ({ ['__proto__']: n }))
  await expect(rows.saveAsParquet('/out')).rejects.toThrow('no column can have that name')
})

test('row group statistics truncate large values and remain valid bounds', async () => {
  const options = { codec: 'SNAPPY', rowGroupRows: undefined, operator: 'save', option: 'columns' } as const
  const writer = new RowGroupWriter({ ...options, columns: { text: 'VARCHAR' } }, { warn() {} })
  const row = { text: 'é'.repeat(5_000), low: new Uint8Array(99), high: new Uint8Array(99).fill(0xff) }
  writer.add({ text: row.text })
  const { statistics } = writer.take().columns.get('text')!.chunks[0]!.meta
  expect(statistics).toMatchObject({ min_value: { length: 32 }, max_value: { length: 32 } })

  const mesh = createLocal()
  await mesh.parallelize([row], 1).saveAsParquet('/out')
  const query = `select count(*) n from '/out' where text = $text and low = $low and high = $high`
  expect(await mesh.sql(query, { values: row }).first()).toEqual({ n: 1n })
})
