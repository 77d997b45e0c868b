import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { expectNoUnexpectedFallbacks } from '../../../support/sql/fallbacks.ts'

test('a tree that DuckDB misprints gives the right result, but fails the check after each test', async () => {
  await using mesh = createLocal()
  expect(await mesh.sql('select 1. * 2 as n').collect()).toEqual([{ n: 2 }])
  expect(expectNoUnexpectedFallbacks).toThrow('one task, because DuckDB does not print')
})

test.for(['"a-b"', '"order"', '"a ""b"" \\"'])('the star of the table %s causes no fallback', async name => {
  await using mesh = createLocal()
  const text = ',"relation_name":"x"'
  const sql = `select ${name}.* from (select '${text}' as text) ${name}`
  expect(await mesh.sql(sql).collect()).toEqual([{ text }])
  expectNoUnexpectedFallbacks()
})
