import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

test.each(['\uFEFF', '\uFEFFa', `\uFEFF${'long'.repeat(9)}`])('%j keeps its first character', async text => {
  await using mesh = createLocal()
  const query = `select s, [s] list, [s]::varchar[1] fixed, {s: s} "struct", map {s: s} "map", s::variant "variant",
    union_value(s := s) choice from (select $1::varchar s)`
  expect(await mesh.sql(query, { values: [text] }).collect()).toEqual([
    {
      s: text,
      list: [text],
      fixed: [text],
      struct: { s: text },
      map: { [text]: text },
      variant: text,
      choice: text,
    },
  ])
  const rows = [{ part: text, value: text }]
  await mesh.sql('select $1 part, $1 "value"', { values: [text] }).saveAsTable('t', { partitionBy: ['part'] })
  expect(await mesh.sql('from t where part = $1 and "value" = $1', { values: [text] }).collect()).toEqual(
    rows,
  )
  expect(await mesh.parquet('/tables/t').collect()).toEqual(rows)
})
