import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { Duck } from '../../../support/sql/duckdb.ts'

test.each(['\uFEFF', '\uFEFFa', `\uFEFF${'long'.repeat(9)}`])(
  'the string %j keeps its leading byte-order mark',
  async text => {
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
    await mesh
      .sql('select $1 part, $1 "value"', { values: [text] })
      .saveAsTable('t', { partitionBy: ['part'] })
    expect(await mesh.sql('from t where part = $1 and "value" = $1', { values: [text] }).collect()).toEqual(
      rows,
    )
    expect(await mesh.parquet('/tables/t').collect()).toEqual(rows)
  },
)

/** Null in every `n`th row. */
const orNull = (n: number, value: string): string => `case when hash(i, ${n}) % ${n} > 0 then ${value} end`

test('strings, lists and structs match DuckDB, with nulls at every depth and after a filter or sort', async () => {
  const text = `repeat(['a', 'ü', '東', '🐟', chr(0)][1 + i % 5], i % 17)`
  const list = `list_transform(range(i % 4), lambda j: case when j != 1 then ${text} || j end)`
  const item = `{n: i::int, tags: ${orNull(5, list)}}`
  const query = `select i, ${text} a, ${orNull(2, text)} b, 'one constant for all rows' c, null::varchar d,
    ${orNull(3, list)} e, ${orNull(4, `{s: ${orNull(3, text)}, items: [${orNull(7, item)}, ${item}]}`)} f,
    [${orNull(3, list)}, []] g, md5(i::varchar)[2:20] h from range(5000) t(i)`
  await using mesh = createLocal()
  await using duck = await Duck.open()
  for (const sql of [`${query} order by i`, `from (${query}) where i % 3 = 1 order by h`])
    expect(JSON.stringify(await mesh.sql(sql, { integers: 'number' }).collect())).toBe(
      JSON.stringify(await duck.query(sql), (_, value: unknown) =>
        typeof value === 'bigint' ? Number(value) : value,
      ),
    )
})

test.each([{}, { integers: 'number', decimals: 'string' }] as const)(
  'a value is the same in a column, a list, a struct and a union, with %j',
  async options => {
    // The library reads the members of a union.
    const values = [
      ...['tinyint', 'smallint', 'int', 'bigint', 'hugeint', 'float', 'double', 'boolean'].map(
        type => `(i - 50)::${type}`,
      ),
      ...['utinyint', 'usmallint', 'uinteger', 'ubigint'].map(type => `(i + 150)::${type}`),
      ...[4, 9, 18, 38].map(width => `((i - 50) / 4)::decimal(${width}, 2)`),
      ...['date', 'timestamp', 'timestamptz', 'timestamp_ms', 'timestamp_ns'].map(
        type => `make_timestamp((i - 50) * 98765432101234)::${type}`,
      ),
      '4294967295::uinteger',
      '65535::usmallint',
      `'nan'::double`,
      '-0.0::double',
      'i::varchar::blob',
      'map {i: i}',
    ]
    await using mesh = createLocal()
    const fields = `{${values.map((value, index) => `c${index}: ${orNull(5, value)}`).join()}}`
    const query = `select union_value(s := s) expected, s, [s] list, s.* from (select ${fields} s from range(100) t(i))`
    const rows = await mesh.sql(query, { ...options, dates: 'date' }).collect()
    expect(rows).toHaveLength(100)
    for (const { expected, s, list, ...columns } of rows)
      expect([s, list, columns]).toEqual([expected, [expected], expected])
  },
)

test('column and field names are preserved and never evaluated as code', async () => {
  const names = ['__proto__', 'constructor', '"};throw 1//', '\\', '\n\u2028', '${0}`', '7']
  const items = names.map((name, index) => `${index} as "${name.replaceAll('"', '""')}"`)
  await using mesh = createLocal()
  const { s, ...row } = await mesh.sql(`select s, * from (select ${items.join()}) s`).first()
  const expected = Object.entries(Object.fromEntries(names.map((name, index) => [name, index])))
  expect(Object.entries(row)).toEqual(expected)
  expect(Object.entries(s ?? {})).toEqual(expected)
})
