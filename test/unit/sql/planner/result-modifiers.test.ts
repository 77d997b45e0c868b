import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { WAYS } from '../../../support/sql/ways.ts'

const mesh = createLocal()
for (const part of [0, 1, 2])
  await mesh.sql(`select (3 * i + ${part})::int as id from range(10) r(i)`).saveAsParquet(`/ids/${part}`)

test.for(['in place', 'by key'] as const)('the greatest LIMIT may have an OFFSET, %s', async way => {
  const sql = `select id from '/ids/*/*.parquet' order by id limit 9223372036854775807 offset 28`
  expect(await mesh.sql(sql, { tuning: WAYS[way] }).collect()).toEqual([{ id: 28 }, { id: 29 }])
})
