import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'

const PROGRAM = `
  import { count, createLocal, udf } from '${new URL('../../../../src/index.ts', import.meta.url).href}'
  await using mesh = createLocal()
  const last = udf('VARCHAR', n => String(n).slice(-1))
  const rows = mesh.range(0, 40).repartition(4).map(n => ({ n }))
  const digits = rows.toDF({ tuning: { wholeBytes: 0, parts: 4 } }).withColumns(e => ({ digit: last(e.n) }))
  console.log(await digits.groupBy('digit').agg(() => ({ rows: count() })).explain({ analyze: true }))`

// The list of DuckDB's functions is cached per process, and must not include the first query's udf.
test('a DataFrame with a function is distributed, also as the first query of a program', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', PROGRAM])
  expect(stdout).toContain('partial groups')
})
