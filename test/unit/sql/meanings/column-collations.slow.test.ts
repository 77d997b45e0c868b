import { beforeEach, expect, test } from 'vitest'
import { restrictToTables } from '../../../../src/sql/serving.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { useLocalTable } from '../../../support/sql/local-table.ts'

const { mesh, rows } = useLocalTable()
const NAMES = `select name collate nocase.noaccent as name, n from (values ('ADA', 1), ('ada', 2), ('Zoë', 3)) v(name, n)`

beforeEach(async () => {
  await mesh.execute(
    `create table t as select 'Ada' as name, 0 as n; create or replace view names as ${NAMES}`,
  )
})

test.for(['names', 'given', `(${NAMES})`])('a MERGE keeps the collation of its source %s', async source => {
  const merge = (rest: string) =>
    mesh.execute(`merge into t using ${source} s on t.name = s.name ${rest}`, {
      tables: { given: mesh.sql(NAMES) },
    })
  await merge('when not matched then insert *')
  expect(await rows('from t order by n')).toEqual([
    ['Ada', 0],
    ['Zoë', 3],
  ])
  // The condition tells apart two names that are equal in the collation.
  await merge(
    'and ascii(s.name) <> 65 when matched then update set n = s.n * 10 when not matched then insert *',
  )
  expect(await rows('from t order by n')).toEqual([
    ['ADA', 1],
    ['Ada', 20],
    ['Zoë', 30],
  ])
})

test('a registered query keeps it, also through another, when cached, and in a DataFrame', async () => {
  const given = mesh.sql<{ name: string }>(NAMES)
  const derived = mesh.sql(`select name || '' as name from given`, { tables: { given } })
  for (const table of [given, derived, mesh.sql(NAMES).cache()]) {
    const options = { tables: { given: table } }
    expect(await rows(`select count(*) from given where given.name = 'Ada'`, options)).toEqual([[2]])
    expect(await rows(`select count(distinct x) from given g(x)`, options)).toEqual([[2]])
  }
  expect(
    await given
      .toDF()
      .where(row => row.name.eq('zoe'))
      .count(),
  ).toBe(1)
})

test('a MERGE skips no file by the bytes of such a key', async () => {
  await mesh.execute(`create table parts (name text, n int) partitioned by (n);
    insert into parts select 'Ada', range from range(20)`)
  const merge = `merge into parts using (select 'ADA' collate nocase as name) s using (name) when matched then delete`
  expect((await mesh.execute(merge)).rowCount).toBe(20)
})

test('a query that does not use the column stays distributed', async () => {
  await mesh.execute(`insert into t values ('Bob', 1)`)
  const tables = { given: mesh.sql('select name collate nocase as name, n from t') }
  const singleTasks = async (sql: string) =>
    (await mesh.sql(sql, { tables, tuning: { parts: 2, wholeBytes: 0 } }).explain()).split('it has COLLATE')
      .length - 1
  expect(await singleTasks('select sum(n) from given')).toBe(0)
  expect(await singleTasks('select max(name) from given')).toBe(1)
})

test("a reader's view keeps it", async () => {
  await using reader = createLocal()
  await reader.execute(`create view names as ${NAMES}`)
  restrictToTables(reader, ['names'])
  expect(await reader.sql(`select n from names where name = 'zoe'`).collect()).toEqual([{ n: 3 }])
})

test('a PIVOT that runs as its text refuses to lose it', async () => {
  const tables = { given: mesh.sql(NAMES) }
  await expect(rows('pivot given on name collate nocase using max(n)', { tables })).rejects.toThrow(
    'would be lost',
  )
})
