import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

test.each([
  ['MAP(VARCHAR, INTEGER)', `map(['tea', 'a=b, "c"'], [2, null])`],
  ['MAP(INTEGER, VARCHAR)', `map([1], ['a' || chr(10)])`],
  ['MAP(VARCHAR, DECIMAL(38,20))', `map(['"1'], [1.23456789012345678901])`],
  ['MAP(VARCHAR, BIGINT)', `map(['a'], [9007199254740993])`],
  ['MAP(VARCHAR, DOUBLE)', `map(['a', 'b'], ['nan', '-inf'])`],
  ['MAP(DATE, TIMESTAMP)', `map(['2026-01-31'], ['2026-01-31 10:00:00.123456'])`],
  ['STRUCT(m MAP(VARCHAR, DATE))[]', `[{m: map(['a'], ['2026-01-31'])}, {m: map()}]`],
])('a %s is read back from the CSV of a DataFrame and of a query', async (type, value) => {
  await using mesh = createLocal()
  const rows = mesh.sql(`select 1 as id, ${value}::${type} as v`)
  await rows.toDF().saveAsCsv('/frame')
  await rows.saveAsCsv('/query')
  const texts = t => mesh.sql('select v::text as v from t', { tables: { t } }).collect()
  const expected = await texts(rows)
  for (const path of ['/frame', '/query'])
    expect(await texts(mesh.read.csv(path, { schema: { v: type } }))).toEqual(expected)
  expect(await texts(mesh.sql(`from read_csv('/frame', columns = {id: 'INT', v: '${type}'})`))).toEqual(
    expected,
  )
})

test('the error for text that is no map names its column', async () => {
  await using mesh = createLocal({ files: { '/a.csv': 'id,v\n1,{tea}\n' } })
  const rows = mesh.read.csv('/a.csv', { schema: { v: 'MAP(VARCHAR, INTEGER)' } })
  await expect(rows.collect()).rejects.toThrow('"v"')
})
