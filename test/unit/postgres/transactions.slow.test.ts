import { beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { POSTGRES } from '../../../src/postgres/config.ts'
import { SessionState } from '../../../src/postgres/session/session-state.machine.ts'
import { SQL_API } from '../../../src/queries/config.ts'
import { ResultCache } from '../../../src/queries/result-cache.ts'
import { testsPostgres, usePostgres } from '../../support/postgres-server.ts'
import { connectTo, override, useListener } from '../../support/postgres/use-listener.ts'

const server = useListener({ cachesResults: true })
const execute = (sql: string) => server.peer.mesh.execute(sql)
const BEGIN = 'begin isolation level repeatable read'
const DATABASES = ['shoal', 'shoal_pg']

beforeAll(async () => {
  await execute('create table numbers as select range::int as n from range(250)')
  await server.addReader('finance', 'right', ['numbers'])
})

describe.for(DATABASES)('REPEATABLE READ in %s', database => {
  test('keeps the rows and columns of a table, and the definition of a view', async () => {
    await execute(`create or replace table stock as select 1 as n; create or replace view doubled as select 2 * n as n from stock;
      create or replace view by_path as from '/tables/stock/'`)
    const { values } = await connectTo(server.url(), database)
    const other = await connectTo(server.url(), database)
    const all = 'select * from stock, doubled, by_path'
    await values(BEGIN)
    await values('savepoint s')
    expect(await values('select * from doubled')).toEqual(['2'])
    await values('rollback to s')
    await execute(
      `create or replace table stock as select 5 as n, 'a' as added; create or replace view doubled as select 0 as n`,
    )
    expect(await other.values('select * from doubled')).toEqual(['0'])
    expect(await values('select * from doubled')).toEqual(['2'])
    expect(await values(all)).toEqual(['1', '2', '1'])
    await values('declare held cursor with hold for select * from stock')
    await values('commit and chain')
    expect(await values(all)).toEqual(['5', 'a', '0', '5', 'a'])
    expect(await values('fetch all held')).toEqual(['1'])
  })

  test('reads all tables as of its first query', async () => {
    await execute(`create or replace table heads as select 1 as id; create or replace table lines as select 1 as id;
      create or replace table '/lake/notes' as select 1 as id; create or replace view notes as from '/lake/notes';
      drop table if exists newer`)
    const { values, sqlstate } = await connectTo(server.url(), database)
    const counts = 'select (select count(*) from lines), (select count(*) from notes)'
    await values(BEGIN)
    await execute('insert into lines values (2)')
    expect(await values('select count(*) from heads')).toEqual(['1'])
    await execute(`insert into heads values (2); insert into lines values (3); delete from lines where id < 3;
      insert into '/lake/notes' values (2); create table newer as select 1 as id`)
    expect(await (await connectTo(server.url(), database)).values(counts)).toEqual(['1', '2'])
    expect(await values(counts)).toEqual(['2', '1'])
    expect(await sqlstate('select id from newer')).toBe('40001')
    await values('rollback and chain')
    expect(await values(counts)).toEqual(['1', '2'])
  })

  test('fixes the versions of a cached result, and caches by versions', async () => {
    await execute('create or replace table counted as select 1 as n')
    const first = await connectTo(server.url(), database)
    const second = await connectTo(server.url(), database)
    for (const { values } of [first, second]) await values(BEGIN)
    for (const _ of ['before a commit', 'after it']) {
      override(SQL_API, { runningMax: 4 })
      expect(await first.values('select n from counted')).toEqual(['1'])
      override(SQL_API, { runningMax: 0, waitingMax: 0 })
      expect(await second.values('select n from counted')).toEqual(['1'])
      await execute('insert into counted values (2)')
    }
  })

  test('fails for a table that is dropped or created again', async () => {
    await execute('create table brief as select 1 as n')
    const { values, sqlstate } = await connectTo(server.url(), database)
    for (const sql of [BEGIN, 'savepoint s', 'select n from brief', 'select n from brief']) await values(sql)
    for (const change of [
      'drop table brief',
      'create table brief as select 2 as n',
      'insert into brief values (3)',
      'drop table brief; create view brief as select 4 as n',
    ]) {
      await execute(change)
      expect(await sqlstate('select n from brief'), change).toBe('40001')
      await values('rollback to s')
    }
    await values('rollback and chain')
    expect(await values('select n from brief')).toEqual(['4'])
    await execute('drop view brief')
    expect(await sqlstate('select n from brief')).toBe('40001')
  })

  test('rewinds a cursor', async () => {
    const { values, result } = await connectTo(server.url(), database)
    const declare = 'declare c cursor for select n from numbers order by n'
    for (const sql of [BEGIN, declare, 'fetch 100 c']) await values(sql)
    expect((await result('move backward all in c')).rowCount).toBe(99)
    expect(await values('fetch all c')).toHaveLength(250)
    expect((await result('move backward all in c')).rowCount).toBe(250)
    for (const sql of ['commit', 'begin', declare, 'fetch 100 c', 'move backward all in c']) await values(sql)
    expect(await values('fetch c')).toEqual(['0'])
  })

  test('has a time limit only for a reader', async () => {
    override(POSTGRES, { readerTransactionMs: 0 })
    const reader = await connectTo(server.url('finance', 'right'), database)
    const token = await connectTo(server.url(), database)
    const count = 'select count(*) from numbers'
    expect(await token.sqlstate(`${BEGIN}; ${count}; ${count}`)).toBe('no error')
    expect(await reader.sqlstate(`begin; ${count}; ${count}; commit`)).toBe('no error')
    expect(await reader.sqlstate(`${BEGIN}; ${count}; ${count}`)).toBe('25P04')
    expect(await reader.sqlstate(`rollback; ${BEGIN}; ${count}`)).toBe('no error')
  })
})

describe.for(DATABASES)('READ COMMITTED in %s', database => {
  test('an error undoes the settings of its message, back to a COMMIT', async () => {
    const { client, values, sqlstate } = await connectTo(server.url(), database)
    const settings = `select current_setting('timezone'), current_setting('statement_timeout')`
    expect(await sqlstate(`set timezone = 'Asia/Tokyo'; set statement_timeout = '1h'; fetch no`)).toBe(
      '34000',
    )
    expect(await values(settings)).toEqual(['UTC', '0'])
    await sqlstate(`set timezone = 'Asia/Tokyo'; commit; set statement_timeout = '1h'; fetch no`)
    await client.query(`set timezone = 'Europe/Oslo'; begin; rollback`)
    expect(await values(settings)).toEqual(['Asia/Tokyo', '0'])
  })

  test('a rollback closes the cursors that it undoes', async () => {
    const { client, values, sqlstate } = await connectTo(server.url(), database)
    const declare = (name: string, hold = '') => `declare ${name} cursor ${hold} for select 7 as n`
    await client.query(`${declare('kept', 'with hold')}; commit; begin; ${declare('early')}; savepoint a`)
    await client.query(`savepoint b; ${declare('late')}; release b; rollback to a`)
    expect(await sqlstate('fetch late')).toBe('34000')
    await client.query(`rollback to a; ${declare('late', 'with hold')}`)
    expect(await values('fetch early')).toEqual(['7'])
    await client.query('rollback')
    expect(await sqlstate('fetch late')).toBe('34000')
    await sqlstate(`${declare('late', 'with hold')}; fetch no`)
    expect(await sqlstate('fetch late')).toBe('34000')
    expect(await values('fetch kept')).toEqual(['7'])
  })

  test('a cursor has the rows of its DECLARE, and a held one outlasts its table', async () => {
    await execute('create or replace table passing as select 1 as n')
    const { client, values } = await connectTo(server.url(), database)
    await client.query('begin; declare plain cursor for select n from passing')
    await client.query('declare held cursor with hold for select n from passing')
    await client.query('declare other binary cursor with hold for select n from passing')
    await execute('insert into passing values (2)')
    expect(await values('fetch all plain')).toEqual(['1'])
    await client.query('commit')
    // The Bind of a named statement asks for text.
    expect((await client.query({ name: 'text', text: 'fetch all other' })).rows).toEqual([{ n: '1' }])
    await execute('drop table passing')
    expect(await values('fetch all held')).toEqual(['1'])
  })

  test("errors have PostgreSQL's codes, and no advice that cannot be followed", async () => {
    await execute(`create table lost as select 1 as n; create or replace view orphan as from lost;
      create or replace view of_orphan as from orphan; drop table lost`)
    const { values } = await connectTo(server.url(), database)
    for (const [sql, code, message] of [
      ['select (select n from numbers)', '21000', /single row\.$/],
      ['select n from numbers limit -1', '2201W', /negative/],
      ['select n from numbers limit 1 - 2', '2201W', /negative/],
      [`select n::text like '#' escape '#' from numbers`, '22025', /must not end with escape/],
      ['select * from of_orphan', '42P01', /orphan: there is no table lost[^.]*$/],
      ['set role postgres', '0A000', /SET ROLE/],
      ['set session authorization postgres', '0A000', /SET SESSION AUTHORIZATION/],
      [`set timezone = '+05:30'`, '0A000', /whole hours.*Asia\/Kolkata/],
      ['set time zone 5.5', '0A000', /whole hours/],
      [`set time zone interval '+05:30' hour to minute`, '0A000', /whole hours/],
    ] as const)
      await expect(
        values(sql).catch(error => `${error.code} ${error.message}`),
        sql,
      ).resolves.toMatch(new RegExp(`^${code} .*${message.source}`))
  })
})

test('shoal_pg reads literals in the time zone of Parse, and values in that of Bind', async () => {
  const { client, values } = await connectTo(server.url(), 'shoal_pg')
  const text = `select timestamptz '2024-01-01 00:00' as literal, $1::timestamptz as value`
  const prepared = { name: 'zoned', text, values: ['2024-01-01 00:00'] }
  await client.query(prepared)
  await values('begin')
  await values(`declare c cursor for ${text}`, prepared.values)
  await values(`set timezone = 'Asia/Tokyo'`)
  expect(await values('fetch c')).toEqual(['2024-01-01 09:00:00+09', '2024-01-01 09:00:00+09'])
  expect((await client.query(prepared)).rows).toEqual([
    { literal: '2024-01-01 09:00:00+09', value: '2024-01-01 00:00:00+09' },
  ])
})

test('in shoal_pg, the clock stands still during a transaction, except for statement_timestamp()', async () => {
  const { values } = await connectTo(server.url(), 'shoal_pg')
  const clocks = `select now(), current_timestamp(2), transaction_timestamp(), localtimestamp, localtime, current_date, 'now()'
    from numbers where n = 0`
  await values('begin')
  const first = await values(clocks)
  expect(await values(clocks)).toEqual(first)
  expect(await values('select now(), statement_timestamp() > now()')).toEqual([first[0], 't'])
  expect(first.slice(-2)).toEqual([first[0]!.slice(0, 10), 'now()'])
  await values('commit and chain')
  expect(await values('select now() > $1::timestamptz', [first[0]])).toEqual(['t'])
  await values('commit')
  expect(await values(clocks)).not.toEqual(await values(clocks))
})

describe('in shoal_pg, a transaction that began on an earlier day', () => {
  const START = '2024-02-29 23:30:00.25+00'

  /** Setting the clock of this process back would also affect the peer. */
  async function begunEarlier() {
    const connection = await connectTo(server.url(), 'shoal_pg')
    const clock = vi.spyOn(SessionState.prototype, 'onStatement')
    clock.mockImplementationOnce(function (this: SessionState) {
      return this.onStatement(Date.parse(START))
    })
    await connection.values('begin')
    clock.mockRestore()
    return connection
  }

  test('has that time in stored views, in literals and in the catalog', async () => {
    await execute(`create view clocks as select now() as a, current_timestamp as b, transaction_timestamp() as c,
        current_date as d, today() as e, localtimestamp as f, current_localtimestamp() as g, localtime as h,
        current_localtime() as i, current_time::text as j, get_current_time()::text as k`)
    const { values } = await begunEarlier()
    await values(`set timezone = 'Asia/Tokyo'`)
    const [day, time] = ['2024-03-01', '08:30:00.25']
    const [local, instant] = [`${day} ${time}`, `${day} ${time}+09`]
    expect
      .soft(await values('select * from clocks'))
      .toEqual([instant, instant, instant, day, day, local, local, time, time, `${time}+09`, `${time}+09`])
    expect
      .soft(await values(`select 'now'::timestamptz, date 'today', $1::date`, ['yesterday']))
      .toEqual([instant, day, '2024-02-29'])
    expect
      .soft(await values(`select now(), statement_timestamp() > '2025-01-01' from pg_class limit 1`))
      .toEqual([instant, 't'])
  })

  test('shares cached results with later ones, unless they depend on the date', async () => {
    const [earlier, other] = [await begunEarlier(), await begunEarlier()]
    const later = await connectTo(server.url(), 'shoal_pg')
    await execute('create view dated as select current_date as day')
    const answer = vi.spyOn(ResultCache.prototype, 'answer')
    onTestFinished(() => answer.mockRestore())
    const ask = async ({ values }: typeof later, sql: string) => {
      const hits = (): number => answer.mock.contexts[0].counts.hit
      const before = hits()
      const [value] = await values(sql)
      return [value, hits() > before ? 'hit' : 'miss']
    }
    await later.values('select max(n) from numbers')
    expect(await ask(earlier, 'select max(n) from numbers')).toEqual(['249', 'hit'])
    for (const sql of ['select current_date', 'select day from dated']) {
      expect.soft(await ask(earlier, sql)).toEqual(['2024-02-29', 'miss'])
      expect.soft(await ask(other, sql)).toEqual(['2024-02-29', 'hit'])
      expect.soft(await ask(later, sql)).toEqual([expect.not.stringContaining('2024'), 'miss'])
      expect.soft(await ask(earlier, sql)).toEqual(['2024-02-29', 'miss'])
    }
  })
})

describe.runIf(testsPostgres)('postgres_fdw', () => {
  const postgres = usePostgres()

  test.for(DATABASES)('imports, analyzes and rescans the tables of %s', async database => {
    const { client, values } = await connectTo(postgres().url)
    await client.query(`begin; create extension postgres_fdw;
      create server mesh foreign data wrapper postgres_fdw options (host '127.0.0.1', port '${server.port}', dbname '${database}');
      create user mapping for current_user server mesh options (user 'finance', password 'right');
      import foreign schema public from server mesh into public;
      savepoint s; analyze numbers; set enable_material = off`)
    await execute('insert into numbers values (-1)')
    expect(await values('select count(*) from numbers')).toEqual(['250'])
    expect(
      await values('select (select max(n) from numbers where n < a) from (values (5), (9)) v(a)'),
    ).toEqual(['4', '8'])
    expect(
      await values('select count(*) from (values (1), (2)) v(a) left join numbers on n + random() > -a'),
    ).toEqual(['500'])
    await client.query('rollback')
    await execute('delete from numbers where n < 0')
  })
})
