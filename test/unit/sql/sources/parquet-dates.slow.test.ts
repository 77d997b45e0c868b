import { readFileSync } from 'node:fs'
import { afterAll, describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { Duck } from '../../../support/sql/duckdb.ts'

const duck = await Duck.open()
afterAll(() => duck[Symbol.asyncDispose]())

async function parquet(value: string, options = ''): Promise<Buffer> {
  const path = duck.newPath('.parquet')
  await duck.query(`copy (select 1 as id, ${value} as v) to '${path}' (format parquet ${options})`)
  return readFileSync(path)
}

describe("Spark's legacy calendar", () => {
  const spark = (version: string, mark?: string): string =>
    `, kv_metadata {'org.apache.spark.version': '${version}'${mark ? `, 'org.apache.spark.${mark}': ''` : ''}}`
  const INT96 = ', write_timestamp_as_int96 true'

  test.each([
    [`date '1582-10-14'`, spark('3.5.1', 'legacyDateTime')],
    [`[timestamp '0001-01-01']`, spark('2.4.8')],
    [`timestamp '1000-01-01'`, spark('3.0.2') + INT96],
    [`timestamp '1000-01-01'`, spark('4.0.0', 'legacyINT96') + INT96],
  ])('%s is refused where it is read%s', async (value, options) => {
    const file = await parquet(value, options)
    const local = createLocal({ files: { '/t/a.parquet': file, '/t/b.parquet': file }, defaultPartitions: 1 })
    const refusal = /^\/t\/[ab].parquet: column "v" has dates before 1582-10-15.*CORRECTED/
    await expect(local.parquet('/t').collect()).rejects.toThrow(refusal)
    for (const path of ['/t', '/t/a.parquet'])
      await expect(local.sql(`from '${path}'`).collect()).rejects.toThrow(refusal)
    expect(await local.parquet('/t', { columns: ['id'] }).collect()).toEqual([{ id: 1 }, { id: 1 }])
    expect(await local.sql(`select id from '/t'`).collect()).toEqual([{ id: 1 }, { id: 1 }])
  })

  test('a filter does not skip a file by its shifted statistics', async () => {
    const files = { '/t/a.parquet': await parquet(`date '1500-01-10'`, spark('2.4.8')) }
    const rows = createLocal({ files }).sql(`from '/t' where v = date '1500-01-01'`)
    await expect(rows.collect()).rejects.toThrow('legacy calendar')
  })

  test.each([
    ['date', '1582-10-15', spark('2.4.8')],
    ['timestamp', '1582-10-15', spark('2.4.8') + INT96],
    ['date', '1000-01-01', spark('3.0.2')],
    ['timestamp', '1000-01-01', spark('3.5.1', 'legacyDateTime') + INT96],
    ['date', '1000-01-01', ''],
  ])('the %s %s is read%s', async (type, day, options) => {
    const local = createLocal({ files: { '/a.parquet': await parquet(`${type} '${day}'`, options) } })
    expect(await local.parquet('/a.parquet').first()).toEqual({ id: 1, v: new Date(day) })
    expect(await local.sql(`select v::date::varchar as day from '/a.parquet'`).first()).toEqual({ day })
  })
})

test.each(['timestamp', 'date'])('a %s that nanoseconds in another file cannot hold is named', async type => {
  const files = {
    '/t/near.parquet': await parquet(`${type} '2025-01-01'`),
    '/t/nanos.parquet': await parquet(`timestamp_ns '2026-01-01'`),
    '/t/far.parquet': await parquet(`${type} '9999-12-31'`),
  }
  const years = (path: string) =>
    createLocal({ files }).sql(`select year(v) y from '${path}' order by 1`).collect()
  await expect(years('/t')).rejects.toThrow(/^\/t\/far.parquet: column "v" .*TIMESTAMP_NS.*9999-12-31/)
  expect(await years('/t/n*')).toEqual([{ y: 2025n }, { y: 2026n }])
})
