import { expect, test } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { rowBytesText } from '../../../../src/sql/planner/keys/row-bytes.ts'

const WIDE = `{${Array.from({ length: 1_100 }, (_, at) => `f${at}: 'x'`).join(', ')}}`

test.for([
  ['a number', '1', 16],
  ['a text', `'éa'`, 19],
  ['an array', '[1, 2, 3]::float[3]', 40],
  ['a struct', `{a_long_field_name: 1e300, "it's": unhex('0000')}`, 26],
  ['an unnamed struct', `(1, 'abc')`, 27],
  ['a NULL', 'null::struct(a text, b text[])', 24],
  ['nested lists', `[{a: ['xy', null]}, null, {a: []}]`, 58],
  ['an array of texts', `['a', 'b']::text[2]`, 34],
  ['a map', `map {'ab': {n: 1}}`, 42],
  ['a union', `'abc'::union(n int, s text)`, 27],
  ['a wide struct', WIDE, 8 + 1_100 * 9],
] as const)('%s is measured by its leaves', async ([, value, bytes], { signal }) => {
  await using database = await Database.open({ signal })
  const rows = `select ${value} as v`
  const size = rowBytesText(await database.describe(rows))
  expect(await database.rows(`select (${size})::int from (${rows})`)).toEqual([[bytes]])
})
