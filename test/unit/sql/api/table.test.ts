import { writeFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { Duck } from '../../../support/sql/duckdb.ts'
import { createLocal } from '../../../../src/sql/index.ts'

const files = { '/pets/a.csv': 'name,age\nRex,3\nTom,5\n', '/pets/b.csv': 'name,age\nKit,1\n' }
const mesh = createLocal({ files, onWarning() {} })
const tuning = { wholeBytes: 0, parts: 2 }
const failure = (code, text) => ({ code, message: expect.stringMatching(text) })

test('columns() and explain() run no tasks', async () => {
  const local = createLocal({ files })
  const table = local.sql(`select name, sum(age) as name from '/pets' group by 1; -- twice`, { tuning })
  expect(await table.columns()).toEqual([
    { name: 'name', type: 'VARCHAR' },
    { name: 'name_1', type: 'HUGEINT' },
  ])
  expect(await table.explain()).toBe(
    '1. [scan, aggregate] in place (2 tasks): partial groups of pets\n2. [aggregate] merge (1 task): groups',
  )
  expect(local.runner.tasksRun.size).toBe(0)
  expect(await table.explain({ analyze: true })).toMatch(/→ 3 rows/)
})

test('SQL values are converted to JavaScript values by column type', async () => {
  const sql = `select 1 as a, 9007199254740993 as b, 1.25 as c, date '1969-07-20' as d, 'x'::blob as e, [{n: 1::bigint}, null] as f,
    map {1: true} as g, interval 2 days as h, (1, 2) as i, timestamp '1969-12-31 23:59:59.9995' as j, 0.1::decimal(38, 18) as k, 5 as __proto__`
  expect(Object.entries(await mesh.sql(sql).first())).toEqual([
    ...Object.entries({
      a: 1,
      b: 9007199254740993n,
      c: 1.25,
      d: new Date('1969-07-20'),
      e: Uint8Array.of(120),
      f: [{ n: 1n }, null],
      g: { 1: true },
      h: '2 days',
      i: '(1, 2)',
      j: new Date(-1),
      k: 0.1,
    }),
    ['__proto__', 5],
  ])
  const options = { integers: 'number', decimals: 'string', dates: 'string', timeZone: 'Asia/Tokyo' }
  expect(await mesh.sql(`select [2::bigint] as a, 1.50 as b, to_timestamp(0) as c`, options).first()).toEqual(
    { a: [2], b: '1.50', c: '1970-01-01 09:00:00+09' },
  )
})

test('parameters are bound as values, even if they look like SQL', async () => {
  const text = `'); select $2 --\0`
  expect(
    await mesh
      .sql(`select ? as a, '?' as b, /* $9 /* ? */ */ ?, $$?$$ as c`, { values: [text, 2n ** 70n] })
      .collect(),
  ).toEqual([{ a: text, b: '?', $2: 2n ** 70n, c: '?' }])
  const values = {
    path: '/pets',
    Names: ['Rex', 'Kit'],
    least: '1',
    day: new Date(5),
    rows: 1,
    none: null,
    empty: [],
  }
  const sql = `select name, $day as day, $none as none from read_csv($path) where name in $names and name not in $empty and age >= $least order by age limit $rows`
  expect(await mesh.sql(sql, { values, tuning }).collect()).toEqual([
    { name: 'Kit', day: new Date(5), none: null },
  ])
})

test.each([
  ['select 1\nfrom from', {}, 'SQL_INVALID', /line 2: from from\n {13}\^/],
  [`select 1,\n nme from '/pets'`, {}, 'SQL_INVALID', /"nme" not found[^]*line 2: {2}nme.*\n {9}\^/],
  [' ; ', {}, 'SQL_INVALID', /empty/],
  ['from dogs', { tables: { cats: '/pets' } }, 'SQL_INVALID', /no table dogs; there are cats/],
  ['from pg_settings', {}, 'SQL_INVALID', /no table/],
  ['select $1', {}, 'SQL_INVALID', /\$1 has no value/],
  ['select $1', { values: [undefined] }, 'SQL_INVALID', /value of \$1/],
  ['select 1', { values: [1] }, 'SQL_INVALID', /no such parameter/],
  ['select 1', { timeZone: 'Moon' }, 'SQL_INVALID', /Moon/],
  ['select st_point(1, 2)', {}, 'SQL_INVALID', /loads no extensions/],
  [
    `from '/pets'`,
    { columns: { nam: 'string', age: 'number' } },
    'SQL_INVALID',
    /"name" is not declared; "age" .* BIGINT .*; "nam" is not in/,
  ],
  ['select 1; select 2', {}, 'SQL_REFUSED', /one query/],
  [`copy (select 1) to 'out.csv'`, {}, 'SQL_REFUSED', /not COPY.*saveAsParquet/],
  [`from 'gs://bucket.invalid/a.csv'`, {}, 'SQL_REFUSED', /\| shoal fs put -/],
  [`from read_text('/pets/a.csv')`, {}, 'SQL_REFUSED', /read_text/],
  [`pivot duckdb_settings() on name`, {}, 'SQL_REFUSED', /duckdb_settings/],
  [`from '/dogs/*.csv'`, {}, 'NOT_FOUND', /dogs/],
  [`select name::integer from '/pets'`, {}, 'SQL_FAILED', /'Rex' to INT32/],
  ['select 9007199254740993 as id', { integers: 'number' }, 'SQL_FAILED', /column "id"/],
  ['select 1234567890123456789.12 as sum', {}, 'SQL_FAILED', /column "sum".*decimals/],
  [`select date 'infinity' as day`, {}, 'SQL_FAILED', /column "day"/],
  [`select if(range < 200000, range, error('late')) from range(200001)`, {}, 'SQL_FAILED', /late/],
])('the query %j with options %j fails with %s', async (sql, options, code, text) => {
  await expect(mesh.sql(sql, options).collect()).rejects.toMatchObject(failure(code, text))
})

test('DuckDB cannot read files outside its own directory', async () => {
  await using duck = await Duck.open()
  const path = duck.newPath('.csv')
  await writeFile(path, 'a\n1\n')
  await using database = await Database.open({})
  await expect(database.run(`from read_csv('${path}')`)).rejects.toThrow(/Permission/)
  await expect(database.run('set autoload_known_extensions = true')).rejects.toThrow(/locked/)
  await expect(mesh.sql(`from '${path}'`).collect()).rejects.toMatchObject({ code: 'NOT_FOUND' })
})

test('paths, datasets and queries can be used as tables, and a query result as a dataset', async () => {
  const local = createLocal({ files })
  local.registerTable('Pets', '/pets')
  local.registerTable('pets', local.sql('from pets where age > $1', { values: [1] }))
  const visits = local.parallelize(
    [
      { name: 'Rex', at: new Date(7) },
      { name: 'Kit', at: null },
    ],
    3,
  )
  const none = { rows: local.emptyRDD(), columns: { name: 'STRING' } }
  const table = local.sql('from pets join visits using (name) anti join none using (name)', {
    tables: { visits, none },
    tuning,
  })
  expect(local.tables()).toEqual([{ name: 'pets', source: 'a query' }])
  expect(local.unregisterTable('PETS')).toBe(true)
  expect(await table.map(({ age, at }) => [age, at]).collect()).toEqual([[3n, new Date(7)]])
  expect(await table.count()).toBe(1)
  expect(() => local.registerTable('t', [{ a: 1 }])).toThrow(/parallelize/)
  await expect(local.sql('from t', { tables: { t: local.range(3) } }).collect()).rejects.toThrow(
    /must be objects/,
  )
})

test('DESCRIBE shows the types of a view or named query that cannot be shuffled', async () => {
  const local = createLocal()
  const sql = `select [1, 2]::int[2] as fixed, (1, 'x') as unnamed, union_value(k := 1) as choice,
    {"it's": [(1, 2)], m: map {'k': array_value((1, [2]), (3, [4]))}} as nested`
  const types = (await local.sql(sql).columns()).map(({ type }) => type)
  await local.execute(`create view v as ${sql}`)
  local.registerTable('r', local.sql(sql))
  for (const described of ['v', 'r', 'select * from v']) {
    const rows = await local.sql(`describe ${described}`).collect()
    expect(rows.map(row => row['column_type'])).toEqual(types)
  }
})

test('DESCRIBE and SUMMARIZE return rows like any query', async () => {
  expect(await mesh.sql(`describe '/pets'`).collect()).toMatchObject([
    { column_name: 'name' },
    { column_type: 'BIGINT' },
  ])
  expect(await mesh.sql(`summarize '/pets'`, { tuning }).take(5)).toMatchObject([
    { min: 'Kit' },
    { max: '5', count: 3n },
  ])
})

test('large integers are saved to Parquet, CSV and JSON Lines without losing digits', async () => {
  const local = createLocal({ files })
  const table = local.sql(`select name, age::hugeint + 9007199254740992 as n from '/pets'`, {
    tuning,
    asText: true,
  })
  await table.saveAsParquet('/p')
  await table.saveAsCsv('/c', { delimiter: ';', codec: 'gzip' })
  await table.saveAsJsonLines('/j')
  expect(local.files.list('/c')).toEqual(['/c/_SUCCESS', '/c/part-00000.csv.gz', '/c/part-00001.csv.gz'])
  const rows = await table.collect()
  for (const path of ['/p', '/c', '/j'])
    expect(await local.sql(`from '${path}'`, { asText: true }).collect()).toEqual(rows)
  expect(String(await buffer(table.bytes('csv')))).toBe(
    'name,n\nRex,9007199254740995\nTom,9007199254740997\nKit,9007199254740993\n',
  )
})

test('an abort signal cancels a long-running query', async () => {
  const endless = mesh.sql('select sum(hash(range)) from range(10000000000000)')
  await endless.steps({ analyze: true })
  await expect(endless.collect({ signal: AbortSignal.timeout(200) })).rejects.toMatchObject({
    name: 'TimeoutError',
  })
  expect(await mesh.sql('select 1 as a').collect()).toEqual([{ a: 1 }])
})
