import { afterAll, describe, expect, test } from 'vitest'
import { createLocal, udf } from '../../../../src/index.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
afterAll(() => mesh[Symbol.asyncDispose]())

const ISO = '2025-06-01T23:30:00.000Z'
const jsonOf = async rows => JSON.parse(Buffer.concat(await Array.fromAsync(rows.bytes('json'))).toString())

describe('a schema that declares TIMESTAMP', () => {
  const schema = { zoned: 'TIMESTAMP', local: 'TIMESTAMP' }

  test.each([
    ['csv', 'saveAsCsv'],
    ['json', 'saveAsJsonLines'],
    ['parquet', 'saveAsParquet'],
  ])('keeps the instants and the wall-clock times of %s', async (format, save) => {
    const row = { zoned: new Date(ISO), local: new Date(ISO) }
    const frame = mesh.parallelize([row], 1).toDF({ types: { local: 'TIMESTAMP_NTZ' } })
    await frame[save](`/${format}`)

    const inBerlin = mesh.read[format](`/${format}`, { schema, timeZone: 'Europe/Berlin' })
    const withHours = inBerlin.withColumns(e => ({ zonedHour: e.zoned.hour(), localHour: e.local.hour() }))
    expect(await withHours.collect()).toEqual([{ ...row, zonedHour: 1, localHour: 23 }])

    const inUtc = mesh.read[format](`/${format}`, { schema }).withColumns(e => ({
      cast: e.zoned.cast('TIMESTAMP'),
    }))
    await inUtc.saveAsJsonLines(`/${format}-again`)
    expect(await mesh.jsonLines(`/${format}-again`).collect()).toEqual([
      { zoned: ISO, local: '2025-06-01 23:30:00', cast: '2025-06-01 23:30:00' },
    ])
  })
})

test("a udf's Date is saved with its zone", async () => {
  const functions = {
    instant: udf('TIMESTAMP', text => new Date(text)),
    wall: udf('TIMESTAMP_NTZ', text => new Date(text)),
  }
  const text = `select instant(s) as a, max(try(instant(s))) as b, max(wall(s)) as c from (select '${ISO}' as s) group by instant(s)`
  expect(await jsonOf(mesh.sql(text, { functions }))).toEqual({ a: ISO, b: ISO, c: '2025-06-01 23:30:00' })
})

test('a union does not round a long id inside lists and structs', async () => {
  const numbers = mesh.parallelize([{ items: [{ ids: [1] }] }], 1).toDF()
  const withId = id => mesh.sql(`select [{ids: [${id}::bigint, null]}, null] as items`).toDF()
  const long = withId('1234567890123456789')
  for (const union of [long.unionByName(numbers), numbers.unionByName(long)])
    await expect(union.collect()).rejects.toThrow('cast column "items" of both DataFrames to BIGINT')
  expect(await withId(7).unionByName(numbers).collect()).toContainEqual({ items: [{ ids: [7, null] }, null] })
  const cast = numbers.withColumns(e => ({ items: e.items.cast('STRUCT(ids BIGINT[])[]') }))
  expect(await long.unionByName(cast).collect()).toContainEqual({
    items: [{ ids: [1234567890123456789n, null] }, null],
  })
})

test('a nested decimal keeps all its digits in CSV', async () => {
  const digits = '12345678901234567890.12'
  await mesh.sql(`select [[${digits}]] as prices`).toDF().saveAsCsv('/prices.csv')
  expect(await mesh.textFile('/prices.csv').collect()).toEqual(['prices', `[[${digits}]]`])
})

test('an instant whose local offset has seconds is saved exactly', async () => {
  const rows = ['1890-01-01', '1960-01-01', ISO].map(text => ({ at: new Date(text) }))
  const frame = mesh.parallelize(rows, 1).toDF({ timeZone: 'Europe/Berlin' })
  await frame.saveAsCsv('/old.csv')
  await frame.saveAsJsonLines('/old.json')
  expect(await mesh.read.csv('/old.csv').collect()).toEqual(rows)
  expect(await mesh.read.json('/old.json').collect()).toEqual(rows)
})

test('folders of one instant with and without an offset get a warning, whose remedy unites them', async () => {
  const rows = mesh.parallelize([{ n: 1, k: new Date(ISO) }], 1)
  await rows.saveAsParquet('/zones', { partitionBy: ['k'] })
  await rows
    .toDF({ timeZone: 'Europe/Berlin' })
    .saveAsParquet('/zones', { partitionBy: ['k'], mode: 'append' })
  await mesh.read.parquet('/zones').count()
  expect(warnings.pop()).toContain(`{ folderTypes: { k: 'TIMESTAMPTZ' } }`)
  const united = mesh.read.parquet('/zones', { folderTypes: { k: 'TIMESTAMPTZ' } })
  expect(await united.select('k').distinct().collect()).toEqual([{ k: new Date(ISO) }])
})

test('a schema reads the fractions in folder names without a warning', async () => {
  const row = { 'a:b,': 'x', rate: 1.5 }
  await mesh.parallelize([row], 1).saveAsParquet('/rates', { partitionBy: ['rate'] })
  await mesh.parallelize([row], 1).saveAsTable('rates', { partitionBy: ['rate'] })
  warnings.length = 0
  for (const path of ['/rates', '/tables/rates'])
    expect(
      await mesh.read.parquet(path, { schema: { 'a:b,': 'VARCHAR', rate: 'DOUBLE' } }).collect(),
    ).toEqual([row])
  expect(warnings).toEqual([])
})
