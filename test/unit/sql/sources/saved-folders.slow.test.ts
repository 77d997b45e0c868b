import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** Queries over saved folders that have no rows, or that have partition values in their names. */

/** The part file of 0.3.0 for a dataset without rows. */
const WITHOUT_COLUMNS = Buffer.from(
  '504152311504191c4804726f6f741500001600190028096879706172717565741900001f00000050415231',
  'hex',
)

function local() {
  const warnings: string[] = []
  const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
  const saveAsReleased = (path: string): void => {
    mesh.files.write(`${path}/part-00000.parquet`, WITHOUT_COLUMNS)
    mesh.files.write(`${path}/_SUCCESS`, '')
  }
  return { mesh, warnings, saveAsReleased, none: mesh.parallelize([{ n: 1 }], 2).filter(() => false) }
}

test('empty outputs next to others add no rows, and partition columns are still detected', async () => {
  const { mesh, warnings, saveAsReleased, none } = local()
  saveAsReleased('/days/day=1')
  await mesh.parallelize([{ n: 1, shop: 'a' }]).saveAsParquet('/days/day=2', { partitionBy: ['shop'] })
  await none.saveAsParquet('/days/day=3')
  await none.saveAsParquet('/days/day=4', { columns: { other: 'DATE' } })
  for (const from of [`'/days'`, `read_parquet('/days/*', union_by_name = true, hive_partitioning = true)`])
    expect(await mesh.sql(`select n, day, shop from ${from}`).collect()).toEqual([
      { n: 1, day: 2n, shop: 'a' },
    ])
  expect(await mesh.parquet('/days', { columns: ['n'], folderColumns: true }).collect()).toEqual([
    { n: 1, day: '2', shop: 'a' },
  ])
  expect(warnings).toEqual([])
})

test('a folder with only an empty output is read as a table without rows', async () => {
  const { mesh, warnings, saveAsReleased, none } = local()
  saveAsReleased('/released')
  await none.saveAsParquet('/days/day=1')
  await none.saveAsCsv('/csv', { codec: 'gzip' })
  await none.saveAsJsonLines('/json')
  await mesh.execute('create table t as select 1 n, 2 m')
  for (const path of ['/released', '/days/day=1', '/days', '/csv', '/json']) {
    expect(await mesh.sql(`from '${path}'`).collect()).toEqual([])
    expect(await mesh.sql(`select count(*) n from '${path}'`).first()).toEqual({ n: 0n })
    expect(warnings.at(-1)).toContain(`${path} was saved without rows`)
    expect(await mesh.execute(`insert into t by name from '${path}'`)).toMatchObject({
      rowCount: 0,
      version: 0,
    })
  }
  await expect(mesh.execute(`create table u as from '/days'`)).rejects.toThrow('would have no columns')
})

test('an empty folder or file that no save produced is still an error', async () => {
  const { mesh } = local()
  mesh.files.write('/incoming/.upload', 'a')
  mesh.files.write('/failed/a.csv', '')
  await expect(mesh.sql(`from '/incoming'`).count()).rejects.toMatchObject({ code: 'NOT_FOUND' })
  await expect(mesh.sql(`from '/failed'`).count()).rejects.toThrow('it is empty')
})

test('fractions in partition folder names get a warning, unless hive_types sets their type', async () => {
  const { mesh, warnings } = local()
  const rows = [9.5, 19, null].map((rate, n) => ({ n, rate, whole: n, release: `1.${n}.0` }))
  await mesh.parallelize(rows).saveAsParquet('/rates', { partitionBy: ['rate', 'whole', 'release'] })
  const max = (options: string) =>
    mesh.sql(`select max(rate) m from read_parquet('/rates'${options})`).first()
  expect(await max(`, hive_types = {'rate': 'DOUBLE'}`)).toEqual({ m: 19 })
  expect(await max(`, hive_types = {'rate': 'VARCHAR'}`)).toEqual({ m: '9.5' })
  expect(warnings).toEqual([])
  expect(await max('')).toEqual({ m: '9.5' })
  expect(warnings).toEqual([
    expect.stringMatching(/rate=9\.5.*column "rate".*hive_types = \{'rate': 'DOUBLE'\}/),
  ])
})

test.each([
  { existing: [], expected: ['2025', '2026', '9.5'] },
  { existing: ['2025.0'], expected: ['2025.0', '2026.0', '9.5'] },
  { existing: ['2024', '2025.0'], expected: ['2024', '2025.0', '2026', '9.5'] },
])('all writers append a number to the same folder, beside $existing', async ({ existing, expected }) => {
  const { mesh } = local()
  for (const year of existing) mesh.files.write(`/years/shop=a/year=${year}/part-00000.csv`, 'n\n1\n')
  const rows = mesh.parallelize(
    [2025, 2026, 9.5].map(year => ({ shop: 'a', year, n: 1 })),
    1,
  )
  const options = { partitionBy: ['shop', 'year'], header: true, mode: 'append' } as const
  const years = () =>
    mesh
      .csv('/years', { header: true, folderColumns: true })
      .map(row => row['year'])
      .distinct()
      .collect()
  for (const writer of [
    rows.toDF(),
    rows,
    rows.map(row => row),
    mesh.sql(`select 'a' shop, 2025 as year, 1 n`),
  ])
    await writer.saveAsCsv('/years', options)
  expect(new Set(await years())).toEqual(new Set(expected))
  await rows.toDF().saveAsCsv('/years', { ...options, mode: 'overwrite' })
  expect(new Set(await years())).toEqual(new Set(['2025', '2026', '9.5']))
})

test('an appended text names its own folder, beside one that ends in .0', async () => {
  const { mesh } = local()
  mesh.files.write('/releases/release=1.0/part-00000.jsonl', '{"n":1}\n')
  const rows = mesh.parallelize([{ release: '1', n: 2 }], 1)
  for (const writer of [rows, rows.toDF()])
    await writer.saveAsJsonLines('/releases', { partitionBy: 'release', mode: 'append' })
  expect(await mesh.textFile('/releases/release=1').count()).toBe(2)
})
