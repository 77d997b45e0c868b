import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

async function meshWith(files: Record<string, string>) {
  const warnings: string[] = []
  const mesh = createLocal({ files, onWarning: text => warnings.push(text) })
  await mesh.parallelize([{ id: 1 }], 1).saveAsParquet('/lake/t/data/day=a')
  return { mesh, warnings }
}

const OPTIONS = { folderColumns: false }
const PATHS = ['/lake/t/data', '/lake/t/data/day=a', '/lake/*/data/**/*.parquet']

test.for([
  ['Delta Lake', '_delta_log/00000000000000000000.json', ['/lake', ...PATHS]],
  ['Hudi', '.hoodie/hoodie.properties', ['/lake/t', ...PATHS]],
  ['Iceberg', 'metadata/v1.metadata.json', PATHS],
] as const)('Parquet files of a %s table are read with a warning', async ([format, metadata, paths]) => {
  const { mesh, warnings } = await meshWith({ [`/lake/t/${metadata}`]: '{}' })
  for (const path of paths) {
    for (const rows of [mesh.parquet(path, OPTIONS), mesh.sql(`from '${path}'`)]) {
      expect(await rows.count()).toBe(1)
      expect(warnings.splice(0)).toEqual([
        expect.stringMatching(`^/lake/t is .*${format} table.*deleted rows`),
      ])
    }
  }
})

test('the metadata is found in a directory of many folders', async () => {
  const folders = Array.from({ length: 100 }, (_, i) => [`/lake/t/a=${i}/_SUCCESS`, ''] as const)
  const { mesh, warnings } = await meshWith({
    ...Object.fromEntries(folders),
    '/lake/t/metadata/v1.metadata.json': '{}',
  })
  await mesh.parquet('/lake/t/data', OPTIONS).count()
  expect(warnings).toEqual([expect.stringContaining('Iceberg')])
})

test('plain Parquet next to a Delta Lake table or unrelated metadata is read without a warning', async () => {
  const { mesh, warnings } = await meshWith({
    '/lake/t2/_delta_log/0.json': '{"a":1}',
    '/lake/t/metadata/a.json': '{}',
  })
  await mesh.parquet('/lake/t/data', OPTIONS).count()
  await mesh.sql(`from '/lake/t/data'`).count()
  await mesh.sql(`from '/lake/t2/_delta_log/*.json'`).count()
  expect(warnings).toEqual([])
})
