import { afterAll, beforeAll, expect, test } from 'vitest'
import type { RDD } from '../../../../src/rdd/dataset/rdd.ts'
import { createLocal, udf } from '../../../../src/sql/index.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: text => warnings.push(text) })
afterAll(async () => {
  await mesh.close()
  expect(warnings).toEqual([])
})

type Row = { seen: Date }
const TIMES = [
  '1600-01-01 00:00:00.000001',
  '1969-12-31 23:59:59.999999',
  '2026-01-01 10:00:00',
  '2026-01-01 10:00:00.123456',
  '9999-12-31 23:59:59.999999',
]
const table = () => mesh.parquet<Row>('/tables/t')
const timesIn = async (from: string) =>
  (await mesh.sql(`select seen::timestamp::varchar as t from ${from} order by seen`).collect()).map(
    ({ t }) => t,
  )

beforeAll(() => mesh.execute('create table t as select unnest($1)::timestamp as seen', { values: [TIMES] }))

const WAYS: Record<string, () => RDD<Row> | Promise<RDD<Row>>> = {
  'a filter': () => table().filter(row => row.seen !== null),
  'a query and a map': () => mesh.sql<Row>('from t').map(({ seen }) => ({ seen })),
  'a shuffle and a cache': () =>
    table()
      .map(row => ({ ...row }))
      .repartition(3)
      .cache(),
  'a partition of whole milliseconds': async () =>
    mesh.parallelize(await table().collect(), TIMES.length).map(row => ({ ...row })),
  'a closure': async () => {
    const rows = await table().collect()
    return mesh.parallelize([0]).flatMap(() => rows)
  },
  'a broadcast': async () => {
    const rows = mesh.broadcast(await table().collect())
    return mesh.parallelize([0]).flatMap(() => rows.value)
  },
}

test.each(Object.keys(WAYS))('microseconds survive %s', async way => {
  const rows = await WAYS[way]!()
  const name = `copy${Object.keys(WAYS).indexOf(way)}`
  await rows.saveAsTable(name)
  await rows.saveAsParquet(`/${name}`)
  expect([await timesIn(name), await timesIn(`'/${name}'`)]).toEqual([TIMES, TIMES])
})

test('text files, folders and partitions get all digits', async () => {
  const rows = mesh.sql<Row>(`select seen, 1 as n from t where year(seen) = 2026`).map(row => ({ ...row }))
  await rows.saveAsCsv('/csv', { header: true })
  await rows.saveAsJsonLines('/json')
  await rows.saveAsParquet('/folders', { partitionBy: 'seen' })
  await rows.saveAsTable('parts', { partitionBy: 'seen' })
  await mesh.parquet('/tables/parts').saveAsTable('again')
  for (const from of [`read_csv('/csv')`, `read_json('/json')`, `'/folders'`, 'again'])
    expect(await timesIn(from)).toEqual(TIMES.slice(2, 4))
})

test('a declared TIMESTAMP, a parameter and a udf keep them', async () => {
  await table()
    .map(row => ({ ...row }))
    .saveAsTable('declared', { types: { seen: 'TIMESTAMP' } })
  expect(await timesIn('declared')).toEqual(TIMES)
  const functions = { same: udf('TIMESTAMP', (seen: Date) => seen) }
  const values = (await table().collect()).slice(3, 4).map(({ seen }) => seen)
  expect(await mesh.sql('from t where same(seen) = $1', { functions, values }).count()).toBe(1)
})

test(`a Date that is changed, or read with dates: 'date', has whole milliseconds`, async () => {
  const query = `select timestamp '2026-01-01 10:00:00.123456' as seen`
  await mesh
    .sql<Row>(query)
    .map(({ seen }) => (seen.setUTCHours(11), { seen }))
    .saveAsTable('cut')
  await mesh
    .sql<Row>(query, { dates: 'date' })
    .map(row => ({ ...row }))
    .saveAsTable('cut', { mode: 'append' })
  expect(await timesIn('cut')).toEqual(['2026-01-01 10:00:00.123', '2026-01-01 11:00:00.123'])
})

test('digits that the destination lacks are refused', async () => {
  const nanoseconds = mesh.sql<Row>(`select '2026-01-01 10:00:00.123456789'::timestamp_ns as seen`)
  await expect(nanoseconds.map(row => ({ ...row })).saveAsTable('ns')).rejects.toThrow(
    /\.123456789Z.*epoch_ns/,
  )
  await expect(table().saveAsParquet('/ms', { columns: { seen: 'TIMESTAMP' } })).rejects.toThrow(
    'TIMESTAMPTZ',
  )
})

test('keys that differ in microseconds are distinct and ordered', async () => {
  const rows = mesh.sql<Row & { n: number }>(
    `select timestamp '2026-01-01' + to_microseconds(n) as seen, n from unnest([2, 0, 1, 2]) t(n)`,
  )
  const pairs = rows.map(({ seen, n }): [Date, number] => [seen, n])
  expect(await pairs.keys().distinct().count()).toBe(3)
  expect(await pairs.keys().countApproxDistinct()).toBe(3)
  expect(
    await pairs
      .reduceByKey((a, b) => a + b)
      .sortByKey()
      .values()
      .collect(),
  ).toEqual([0, 1, 4])
})
