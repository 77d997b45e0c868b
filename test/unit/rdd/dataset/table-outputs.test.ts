import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const WRITE = 'data-0b1f3c52-7d0e-4a53-9c1e-5f2a8d6b7e40'
const TABLES = {
  [`/lake/b/${WRITE}/day=1/part-00000.parquet`]: '',
  '/lake/raw/a/_delta_log/00000000000000000000.json': '',
  '/lake/raw/a/day=1/part-00000.parquet': '',
  '/lake/b/_delta_log/00000000000000000000.json': '',
  '/lake/plain/part-00000': '',
}

test.each([
  ['/lake/b/', 'deletes the Delta table /lake/b, with the log and all versions'],
  ['/lake', 'deletes the Delta tables /lake/b, /lake/raw/a, with the log and all versions'],
  ['/lake/raw/a/day=1', 'deletes any files that the Delta table /lake/raw/a has there'],
  ['/lake/b/_delta_log', 'deletes any files that the Delta table /lake/b has there'],
  [`/lake/b/${WRITE}/day=1`, 'deletes any files that the Delta table /lake/b has there'],
  ['/lake/raw/a/day=2', undefined],
  ['/lake/plain', undefined],
])('a save that overwrites %s warns of the tables that it harms, and goes ahead', async (path, warning) => {
  const warnings: string[] = []
  await using mesh = createLocal({ files: TABLES, onWarning: text => warnings.push(text) })
  await mesh.parallelize(['new'], 1).saveAsTextFile(path, { mode: 'overwrite' })
  expect(warnings).toEqual(warning === undefined ? [] : [expect.stringContaining(warning)])
  expect(await mesh.textFile(path).collect()).toEqual(['new'])
})
