import { expect, test } from 'vitest'
import { count, createLocal, udf } from '../../../../src/index.ts'

// The list of DuckDB's functions is cached per process, so this must be the first query of its file.
test('a DataFrame with a function is distributed, also as the first query of a program', async () => {
  await using mesh = createLocal()
  const last = udf('VARCHAR', (n: number) => String(n).slice(-1))
  const rows = Array.from({ length: 40 }, (_, n) => ({ n }))
  const digits = mesh
    .parallelize(rows, 4)
    .toDF({ tuning: { wholeBytes: 0, parts: 4 } })
    .withColumns(e => ({ digit: last(e.n) }))
    .groupBy('digit')
    .agg(() => ({ rows: count() }))
  expect(await digits.explain({ analyze: true })).toContain('partial groups')
})
