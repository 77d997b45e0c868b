import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { expectNoUnexpectedFallbacks } from '../../../support/sql/fallbacks.ts'

test('a tree that DuckDB misprints gives the right result, but fails the check after each test', async () => {
  await using mesh = createLocal()
  expect(await mesh.sql('select 1 operator(main.*) 2 as n').collect()).toEqual([{ n: 2 }])
  expect(expectNoUnexpectedFallbacks).toThrow('one task, because DuckDB does not print')
})

test.for(['"a-b"', '"order"', '"a ""b"" \\"'])('the star of the table %s causes no fallback', async name => {
  await using mesh = createLocal()
  const text = ',"relation_name":"x"'
  const sql = `select ${name}.* from (select '${text}' as text) ${name}`
  expect(await mesh.sql(sql).collect()).toEqual([{ text }])
  expectNoUnexpectedFallbacks()
})

test.for([
  ['1.', 'DECIMAL(1,0)'],
  ['-00.50', 'DECIMAL(4,2)'],
  ['123456789012345678901234.', 'DECIMAL(24,0)'],
])('the decimal %s keeps its type and value, and causes no fallback', async ([text, type]) => {
  await using mesh = createLocal()
  const sql = `select typeof(${text}) as type, ${text} = '${text}'::${type} as isSame,
    greatest(1::decimal(38,0), 1.25)::varchar as places`
  expect(await mesh.sql(sql).collect()).toEqual([{ type, isSame: true, places: '1.25' }])
  expectNoUnexpectedFallbacks()
})
