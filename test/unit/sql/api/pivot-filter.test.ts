import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const mesh = createLocal({ files: { '/v.csv': 'k,n\nx,2\ny,3\ny,4\n' } })

test.each([
  `pivot '/v.csv' on k using count(n) filter (n = 3)`,
  `pivot '/v.csv' on k in ('x', 'y') using count(*) filter (where n = 3)`,
  `from '/v.csv' pivot (count(n) filter (where n = 3) for k in ('x', 'y'))`,
])("PIVOT applies an aggregate's FILTER: %s", async sql => {
  for (const tuning of [{}, { wholeBytes: 0, parts: 2 }])
    expect(await mesh.sql(sql, { integers: 'number', tuning }).collect()).toEqual([{ x: 0, y: 1 }])
})
