import { expect, test } from 'vitest'
import { withPostgresNames } from '../../../src/postgres/mesh/column-names.ts'
import { createLocal } from '../../../src/sql/index.ts'
import { resultShape, WrittenText } from '../../../src/sql/serving.ts'

test('columns are named after the syntax that was written, although the parser makes calls of it', async () => {
  const names = {
    "trim('é')": 'btrim',
    '[1]': 'array',
    'list_value(1)': 'list_value',
    "extract(year from date '2024-01-01')": 'extract',
    "date_part('year', date '2024-01-01')": 'date_part',
    "'a' like 'a' escape '!'": '?column?',
    'first(1) over ()': 'first',
    'count(*) over ()': 'count',
    'count(*)': 'count',
    true: '?column?',
  }
  const sql = `select ${Object.keys(names).join(', ')}`
  await using mesh = createLocal()
  const { columns, written } = await resultShape(mesh.sql(sql), sql, AbortSignal.timeout(60_000))
  const named = withPostgresNames(columns, written, new WrittenText(sql))
  expect(named.map(({ name }) => name)).toEqual(Object.values(names))
})
