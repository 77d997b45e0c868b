import { expect, test, vi } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { Binder } from '../../../../src/sql/parser/binding/binder.ts'
import { printing } from '../../../../src/sql/parser/printing.ts'
import { withReusedCtesMaterialized } from '../../../../src/sql/parser/reused-ctes.ts'
import { runs } from '../../../support/seeds.ts'
import { withOtherValues } from '../../../support/sql/other-values.ts'
import { randomSelect } from '../../../support/sql/random-select.ts'
import { SHORT_PATH } from '../../../support/sql/ways.ts'

let comments = 0

/** A new comment gives the text a shape that is not kept, and moves no node. */
async function expectAsDuckDb(binder: Binder, sql: string): Promise<void> {
  const unknown = `${sql} /*${comments++}*/`
  const tree = (await binder.parse(sql))!
  const written = await binder.parseAsWritten(sql)
  expect(tree, sql).toEqual(await binder.parse(unknown))
  expect(written, sql).toEqual(await binder.parseAsWritten(unknown))
  const { expression, text } = printing(withReusedCtesMaterialized(tree))
  const printed = await binder.database.rowsFor(`SELECT ${expression}`, text)
  expect([[await binder.print(tree)]]).toEqual(printed)
}

test('a kept shape parses and prints random queries as DuckDB does', async () => {
  await using database = await Database.open({})
  for (let seed = 0; seed < runs(8, 300); seed++)
    for (const sql of withOtherValues(randomSelect(seed).sql, seed))
      await expectAsDuckDb(new Binder(database), sql)
})

test.for([
  `select é, # as n, a + # from t where é = # and b in (#, §) and c between # and #::bigint limit # offset #`,
  `select 'ü', a from t join u on t.a = # where not (b = § or exists (from v where c > #)) order by 1, 2`,
  `with w as (from t where a = #) from w union all select # as a from (from t where d > date §)`,
  `from t where a = -# and b = #.5 and c::decimal(9, 2) = # and d > interval (#) day and e = e§`,
  `select count(*) filter (a > #) from t where case a when # then true end group by a > #, a > # having a = #`,
])('the constants of %s may change', async template => {
  await using database = await Database.open({})
  const integers = [() => '5', (at: number) => String(at), (at: number) => String(999_999_990 + (at % 10))]
  for (const [run, text] of [`'a'`, `''`, `'it''s'`, `'ä'`, `'a b'`].entries()) {
    const sql = template.replaceAll('#', (_, at) => integers[run % 3]!(at)).replaceAll('§', text)
    await expectAsDuckDb(new Binder(database), sql)
  }
})

async function tables() {
  const local = createLocal()
  await local.execute(`create table t as select i::int as id, i::tinyint as tiny, 'n' || i as name,
    1.2345::decimal(9, 4) as price, date '2026-01-01' + i::int as day from range(100) r(i)`)
  return local
}

test('DuckDB only runs a query of a kept shape, and does not bind it again', async () => {
  await using local = await tables()
  const query = (id: number, name: string, least: number) =>
    local
      .sql(
        `select id, ${id} as run from t where id <> ${id} and name = '${name}' and tiny >= $1 limit ${id}`,
        {
          values: [least],
          tuning: SHORT_PATH,
        },
      )
      .collect()
  await query(1, 'n2', 0)
  using rows = vi.spyOn(Database.prototype, 'rows')
  using run = vi.spyOn(Database.prototype, 'run')
  using prepared = vi.spyOn(Database.prototype, 'rowsFor')
  await local.execute('insert into t (id, tiny, name) values (300, 5, 1)')
  rows.mockClear()
  run.mockClear()
  prepared.mockClear()
  expect([await query(20, 'n7', 7), await query(300, 'n7', 8)]).toEqual([[{ id: 7, run: 20 }], []])
  const statements = [...rows.mock.calls, ...run.mock.calls, ...prepared.mock.calls].map(([sql]) => sql)
  expect(statements.filter(sql => /json_serialize_sql|DESCRIBE|TEMP TABLE/.test(sql))).toEqual([])
})

test.for([
  'select round(price, #) as x from t',
  'select # as digits, round(price, digits) as x from t',
  'select round(price, $1) as x from t where id > $1',
  'select # as x union all select tiny from t',
  'select (price, name, id, day)[#] as x from t where id = #',
  'select x from (select # as x from t), (select 1)',
])('the types of %s are those of its own values', async template => {
  await using local = await tables()
  await using database = await Database.open({})
  await database.run('create temp table t (id int, tiny tinyint, name text, price decimal(9, 4), day date)')
  for (const value of template.includes('[') ? [1, 3] : [1, 3, 300]) {
    const sql = template.replaceAll('#', String(value))
    const columns = await local.sql(sql, { values: sql.includes('$') ? [value] : [] }).columns()
    const wanted = await database.rows(`describe ${sql.replaceAll('$1', String(value))}`)
    expect(columns.map(({ type }) => type)).toEqual(wanted.map(([, type]) => type))
  }
})

test('a shape follows the columns of its table', async () => {
  await using local = await tables()
  const types = async (value: number | string | null) =>
    (
      await local
        .sql('select * exclude (tiny, price, day) from t where name = $1', { values: [value] })
        .columns()
    ).map(({ type }) => type)
  expect([await types('n1'), await types(null)]).toEqual([
    ['INTEGER', 'VARCHAR'],
    ['INTEGER', 'VARCHAR'],
  ])
  await local.execute('alter table t add column more double')
  expect(await types('n2')).toEqual(['INTEGER', 'VARCHAR', 'DOUBLE'])
  await local.execute('create or replace table t as select 1 as id, 1 as tiny, 1 as price, 1 as day')
  await expect(types('n3')).rejects.toThrow('"name"')
})

test('the constants by which files are skipped are evaluated for each time zone and parameter', async () => {
  await using local = createLocal()
  await local.execute(`create table s as select timestamptz '2026-01-01 12:00+00' as sold`)
  await local.execute(`insert into s values ('2026-01-01 20:00+00')`)
  const count = (timeZone: string, hours: number) =>
    local
      .sql(`from s where sold > timestamptz '2026-01-01 16:00' + to_hours($1)`, { timeZone, values: [hours] })
      .count()
  expect([await count('UTC', 9), await count('UTC', 0), await count('Asia/Tokyo', 0)]).toEqual([0, 1, 2])
})
