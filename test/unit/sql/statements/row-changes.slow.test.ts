import { afterEach, describe, expect, test, vi } from 'vitest'
import { Duck } from '../../../support/sql/duckdb.ts'
import { WAYS } from '../../../support/sql/ways.ts'
import { loadSnapshot } from '../../../../src/sql/delta/log/table-log.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { inRotation } from '../../../support/seeds.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
const { files } = mesh

afterEach(() => {
  vi.restoreAllMocks()
  files.clear()
  expect(warnings.splice(0)).toEqual([])
})

const tablesWith = (partitions: string): string => `
  create table t (id int not null, k int, price decimal(6, 2), day text) ${partitions};
  insert into t values (1, 1, 1.50, 'a'), (2, 1, null, 'a'), (3, null, 3, 'b'), (4, 4, 4, null), (5, 5, 5, 'b');
  create table s as from (values (10, 1, 7.0, 'x'), (11, null, 8.0, 'y'), (12, 4, null, 'z'), (13, 6, 9.0, 'z')) v(id, k, price, day)`

const STATEMENTS = [
  `merge into t using s on t.k = s.k when matched and s.price > 1 then delete
     when matched then update set price = case when s.price is null then 0 else 1 end
     when not matched then insert (id, day) values (s.id, s.day)`,
  `update t set price = round(price / 3, 2), K = id where k is distinct from 4 and price > 1`,
  `update t set (id, k) = (id + 1, id), day = default`,
  `update t as x set price = s.price from s where x.k = s.k`,
  `update t set k = (select max(id) from t) where id < (select max(k) from t)`,
  `with least as (select min(k) as m from s) delete from t where k <= (select m from least)`,
  `delete from t x using s where x.k = s.k or s.id > x.id + 10`,
  `delete from t where k not in (select k from s)`,
  `delete from t`,
  `truncate table t`,
  `merge into t using s using (k) when matched then update set * when not matched then insert *`,
  `merge into t a using (select k, id from s) b on a.k = b.k or b.id = 99 when matched and a.price > 2 then do nothing
     when matched then update by name when not matched by target and b.k > 0 then insert by name
     when not matched by source and a.k > 0 then update set day = 'old' when not matched by source then delete`,
  `with latest as (from s qualify row_number() over (partition by day order by id desc) = 1)
   merge into t using latest on t.k = latest.k when matched and t.day is distinct from latest.day then update set day = latest.day
     when not matched and latest.k is null then insert values (latest.id, 0, 0, null) when not matched then insert *`,
]

test.each(STATEMENTS)('the table and row count match DuckDB after: %s', async statement => {
  await using duck = await Duck.open()
  const [{ Count: count } = {}] = await duck.query(`${tablesWith('')}; ${statement}`)
  const all = 'select id, k, price::text as price, day from t order by all'
  for (const tuning of inRotation([{}, ...Object.values(WAYS)], STATEMENTS.indexOf(statement))) {
    files.clear()
    await mesh.execute(tablesWith('partitioned by (day)'))
    const { rowCount } = await mesh.execute(statement, { tuning })
    expect(await mesh.sql(all).collect()).toEqual(await duck.query(all))
    expect(rowCount).toBe(Number(count))
    // Some statements cannot run in parallel, and say so.
    warnings.length = 0
  }
})

describe('an alias that is also a column', () => {
  const create = (value: string): Promise<unknown> =>
    mesh.execute(`create table t as select 1 id, ${value} c; create table s as from t`)
  const upsert = 'when matched then update set * when not matched then insert *'
  const statements = (alias: string): string[] => [
    `merge into t using s ${alias} using (id) ${upsert}`,
    `merge into t using s ${alias} on t.id = ${alias}.id ${upsert}`,
    `merge into t ${alias} using s using (id) ${upsert}`,
    `update t ${alias} set id = 1 from s, (select 1 id) again where ${alias}.id = s.id`,
    `delete from t ${alias} using s where ${alias}.id = s.id`,
  ]

  test.each(['{id: 7}', `map {'id': 7}`])('is refused for %s, and another works', async value => {
    await create(value)
    for (const sql of statements('c')) await expect(mesh.execute(sql)).rejects.toThrow('another alias')
    for (const sql of statements('x')) expect((await mesh.execute(sql)).rowCount).toBe(1)
    expect(await mesh.sql('from t').collect()).toEqual([])
  })

  test('means the table if the column has no fields', async () => {
    await create(`'text'`)
    await mesh.execute('update t c set id = n from (select c.id as n)')
    for (const sql of statements('c')) expect((await mesh.execute(sql)).rowCount).toBe(1)
    expect(await mesh.sql('from t').collect()).toEqual([])
  })
})

/** A table whose rows with the ids 1 and 2 share a file, as do 3 and 4. */
async function createTable(): Promise<void> {
  await mesh.execute(
    `create table t as from (values (1, 10), (2, 20)) v(id, n); insert into t values (3, 30), (4, 40)`,
  )
}

async function contents(): Promise<string> {
  const rows = await mesh.sql<{ id: number; n: number }>('from t order by all').collect()
  return rows.map(({ id, n }) => `${id}:${n}`).join(' ')
}

async function livePaths(): Promise<Set<string>> {
  return new Set((await loadSnapshot(files, '/tables/t'))!.files.keys())
}

test('only the files with changed rows are rewritten', async () => {
  await createTable()
  const [, untouched] = await livePaths()
  expect(await mesh.execute('update t set n = ? where id = ?', { values: [11, 1] })).toMatchObject({
    command: 'UPDATE',
    message: 'updated 1 row in t (version 2)',
    rowCounts: { updated: 1, deleted: 0, inserted: 0 },
  })
  expect([...(await livePaths())]).toEqual([untouched, expect.any(String)])
  expect(await mesh.execute('delete from t where n = 15')).toMatchObject({ version: 2, rowCount: 0 })
  await mesh.execute('delete from t where id < 3')
  expect([...(await livePaths())]).toEqual([untouched])
  expect(files.list('/.sessions')).toEqual([])
})

test('ambiguous or missing column references are rejected', async () => {
  await mesh.execute('create table t (id int, a int, b int)')
  const inserting = (source: string): string => `merge into t using ${source} when not matched then insert *`
  for (const [statement, message] of [
    [inserting('t s on id = s.id'), /Ambiguous reference to column/],
    [inserting(`'/tables/t' using (id)`), /Ambiguous reference to table/],
    ['merge into t using t s on t.id = id when not matched by source then delete', /Ambiguous/],
    [inserting('(select 1 id, 2 b, 3 typo) s using (id)'), 'the source lacks "a"'],
    [inserting('(select 1 id) s using (id)'), 'the source lacks "a", "b"'],
    ['update t set a = hash(t) % 10', 'cannot be used as one value'],
    ['delete from t x where x::text = 1', 'cannot be used as one value'],
  ] as const)
    await expect(mesh.execute(statement), statement).rejects.toThrow(message)
})

describe('row changes', () => {
  const UPSERT =
    'merge into t using s using (id) when matched then update set * when not matched then insert *'

  test('an RDD can be the source of a MERGE, and is computed once', async () => {
    await createTable()
    const calls = mesh.accumulator(0)
    const s = mesh.parallelize([2, 5, 6], 2).map(id => (calls.add(1), { id, n: -id }))
    const { message } = await mesh.execute(UPSERT, { tables: { s } })
    expect(message).toBe('updated 1 row, deleted 0 rows and inserted 2 rows in t (version 2)')
    expect(await contents()).toBe('1:10 2:-2 3:30 4:40 5:-5 6:-6')
    expect(calls.value).toBe(3)
  })

  test('SET * matches columns by position, and a column may be named like its table or __file', async () => {
    await mesh.execute(`create table t as select 1 id, 2 t, 3 __file;
      merge into t using (select 1 id, 5, 6) s using (id) when matched then update set *;
      update t set id = abs(t)`)
    expect(await mesh.table('t').collect()).toEqual([{ id: 5, t: 5, __file: 6 }])
  })

  test('a volatile source is computed once', async () => {
    await mesh.execute('create table t as select i::int id, 0 n from range(200) r(i)')
    const source = '(select i::int id, 1 n from range(400) r(i) where random() < 0.5) s'
    const { rowCounts } = await mesh.execute(UPSERT.replace('using s', `using ${source}`))
    const counts =
      'select count_if(id < 200)::int updated, 0 deleted, count_if(id >= 200)::int inserted from t where n = 1'
    expect(await mesh.sql(counts).first()).toEqual(rowCounts)
  })

  test('all queries of a statement see the same time', async () => {
    await createTable()
    const { rowCount } = await mesh.execute('update t set n = 0 where hash(now(), id) % 2 = 0 or id = 1')
    expect(await mesh.sql('from t where n = 0').count()).toBe(rowCount)
  })

  test('MERGE preserves large integers, and reads timestamps in the time zone of the query', async () => {
    await mesh
      .parallelize(
        [
          { id: 2n ** 60n + 1n, at: new Date(0) },
          { id: 1n, at: new Date(0) },
        ],
        1,
      )
      .saveAsTable('t')
    await mesh.execute(
      `merge into t using (select 1 id) s using (id) when matched then update set id = 2e0, "at" = '2020-01-01 02:00'`,
      { timeZone: 'Europe/Berlin' },
    )
    expect(await mesh.sql('from t order by id').collect()).toEqual([
      { id: 2n, at: new Date('2020-01-01T01:00Z') },
      { id: 2n ** 60n + 1n, at: new Date(0) },
    ])
  })

  test.each([
    [
      'update t set n = 1.5 where id = 1',
      'SQL_FAILED',
      'column "n" is INTEGER, and the value 1.5 does not fit it',
    ],
    ['update t set m = 1 where false', 'SQL_INVALID', 't has no column "m"'],
    ['update t set n = m where false', 'SQL_INVALID', '"m" not found'],
    ['update t set n = 1, N = 2', 'SQL_INVALID', 'named twice'],
    ['update t set n = row_number() over ()', 'SQL_INVALID', /window/i],
    ['update t set n.x = 1', 'SQL_INVALID', 'a whole column'],
    ['update t n', 'SQL_INVALID', 'expected SET'],
    ['truncate t where id = 1', 'SQL_INVALID', 'expected the end'],
    ['delete from t where', 'SQL_INVALID', 'expected an expression'],
    ['delete from t; delete from t where id = = 1', 'SQL_INVALID', 'syntax error'],
    ['delete from t where columns(*) > 1', 'SQL_REFUSED', 'COLUMNS()'],
    ['delete from t using t u where id = 1', 'SQL_INVALID', /ambiguous/i],
    ['delete from u', 'SQL_INVALID', 'there is no table u'],
    ['update t set n = u.n from t u where u.id > t.id', 'SQL_INVALID', /matches [23] rows of the source/],
    ['merge into t using t u using (id) when not matched then delete', 'SQL_INVALID', 'expected INSERT'],
  ])('%s fails, and changes nothing', async (statement, code, message) => {
    await createTable()
    const failure = mesh.execute(statement)
    await expect(failure).rejects.toThrow(message)
    await expect(failure).rejects.toMatchObject({ code })
    expect((await loadSnapshot(files, '/tables/t'))!.version).toBe(1)
  })

  /** Runs another statement just before the first commit. @returns how often the first one has tried to commit */
  async function attemptsOf(statement: string, other: string): Promise<number> {
    const put = files.store.put.bind(files.store)
    const spy = vi.spyOn(files.store, 'put').mockImplementationOnce(async (...given) => {
      await mesh.execute(other)
      await put(...given)
    })
    await mesh.execute(statement)
    return spy.mock.calls.length - 1
  }

  const ADD = 'update t set n = n + 1 where id = 1'
  const merge = (source: string): string => UPSERT.replace('using s', `using (${source}) s`)

  test.each([
    [ADD, 'insert into t values (5, 50)', 1, '1:11 2:20 3:30 4:40 5:50'],
    [ADD, 'delete from t where id = 3', 1, '1:11 2:20 4:40'],
    [ADD, 'delete from t where id = 2', 2, '1:11 3:30 4:40'],
    [ADD, 'insert into t values (1, 50)', 2, '1:11 1:51 2:20 3:30 4:40'],
    [merge('select 5 id, 0 n'), 'insert into t values (6, 60)', 1, '1:10 2:20 3:30 4:40 5:0 6:60'],
    [merge('select 5 id, 0 n'), 'insert into t values (5, 50)', 2, '1:10 2:20 3:30 4:40 5:0'],
    [merge('select 1 id, max(n) n from t'), 'insert into t values (5, 50)', 2, '1:50 2:20 3:30 4:40 5:50'],
    [
      'delete from t where id = (select max(id) from t)',
      'insert into t values (5, 50)',
      2,
      '1:10 2:20 3:30 4:40',
    ],
    ['truncate t', 'insert into t values (5, 50)', 2, ''],
    ...['where id in (from range(2, 7, 4))', 'using range(2, 7, 4) r(i) where id = i'].flatMap(rows => [
      [`delete from t ${rows}`, 'insert into t values (5, 50)', 1, '1:10 3:30 4:40 5:50'],
      [`delete from t ${rows}`, 'insert into t values (6, 60)', 2, '1:10 3:30 4:40'],
    ]),
    // No file of the table has a row for the first subquery, and the log alone could answer the second.
    ...['not exists (from t where id = 5)', '(select count(*) from t) = 4'].map(isAlone => [
      `delete from t where id = 1 and ${isAlone}`,
      'insert into t values (5, 50)',
      1,
      '1:10 2:20 3:30 4:40 5:50',
    ]),
    [
      'update t set n = (select max(n) from t) where id = 1',
      'insert into t values (5, 50)',
      2,
      '1:50 2:20 3:30 4:40 5:50',
    ],
    [
      'update t set n = u.n from t u where t.id = 1 and u.id in (4, 5) and u.n = 10 * u.id',
      'update t set id = 5, n = 50 where id = 4',
      2,
      '1:50 2:20 3:30 5:50',
    ],
  ])('"%s" is serializable with a concurrent "%s"', async (statement, other, attempts, expected) => {
    await createTable()
    expect(await attemptsOf(statement, other)).toBe(attempts)
    expect(await contents()).toBe(expected)
  })

  test('a MERGE whose source read an older version of the target fails with a conflict', async () => {
    await createTable()
    const s = mesh.sql('select id, n + 1 n from t')
    await s.columns()
    await mesh.execute(ADD)
    await expect(mesh.execute(UPSERT, { tables: { s } })).rejects.toMatchObject({ code: 'WRITE_CONFLICT' })
  }, 60_000)
})
