import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

const mesh = createLocal({ files: { '/ids.csv': 'id\n1\n2\n3\n' } })

/** Inlined, the last CTE would read the table 2^24 times. */
function chain(columns = '') {
  const steps = Array.from(
    { length: 24 },
    (_, i) => `c${i + 1}${columns} as (select id from c${i} a join c${i} b using (id))`,
  )
  return `with c0 as (from '/ids.csv'), ${steps.join(', ')}`
}
const options = () => ({ signal: AbortSignal.timeout(60_000) })

test('first(), take() and LIMIT compute each reused CTE once', async () => {
  const sql = (text: string) => mesh.sql(text, { integers: 'number' })
  expect(await sql(`${chain()} select count(*) as n from c24`).first(options())).toEqual({ n: 3 })
  expect(await sql(`${chain('(id)')} from c24 order by id desc`).take(2, options())).toEqual([
    { id: 3 },
    { id: 2 },
  ])
  const nested = `select id, '__c2 AS (' as text from (${chain()} from c24 order by id limit 1)`
  expect(await sql(nested).collect(options())).toEqual([{ id: 1, text: '__c2 AS (' }])
})

test('a LIMIT still ends a reused CTE of endless rows', async () => {
  const endless = 'with r as (from range(9000000000000000)) from r union all from r'
  expect(await mesh.sql(endless).take(1, options())).toEqual([{ range: 0n }])
})
