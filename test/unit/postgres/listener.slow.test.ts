import { once } from 'node:events'
import { connect } from 'node:net'
import { text as textOf } from 'node:stream/consumers'
import { beforeAll, describe, expect, test } from 'vitest'
import { POSTGRES } from '../../../src/postgres/config.ts'
import { accessToken } from '../../../src/web/access-token.ts'
import { SQL_API } from '../../../src/queries/config.ts'
import { connectTo, override, useListener } from '../../support/postgres/use-listener.ts'

const server = useListener({ cachesResults: true })
const DATABASES = ['shoal', 'shoal_pg']
const LARGE = `select i, repeat('x', 1000) from range(3000) t(i)`

beforeAll(async () => {
  await server.peer.mesh.execute(`
    create table secret_people as from (values (1, 'ann', 'secret-1'), (2, 'secret-name', 'secret-2')) v(id, name, secret_code);
    create table secret_gone (n int);
    create table revenue as select 5 as amount;
    create view report_ids as select id from secret_people;
    create view report_names as select id, name from secret_people where hash(id) = hash(1);
    create view report_failing as select secret_code::int as code from secret_people;
    create view report_broken as from secret_gone;
    copy (select 1 as n) to '/secret_files' (format parquet);
    create view report_lost as from '/secret_files';
    drop table secret_gone`)
  await server.peer.mesh.fs.rm('/secret_files', { recursive: true })
  await server.addReader('finance', 'right', ['revenue', 'report_*'])
})

describe('a connection', () => {
  test('answers pings and the resets of pools without a query process', async () => {
    override(SQL_API, { runningMax: 0, waitingMax: 0 })
    const { values, client, sqlstate } = await connectTo(`${server.url()}?options=-c%20TimeZone%3DAsia/Tokyo`)
    expect(await values(`select 1, set_config('timezone', $1, false)`, ['europe/oslo'])).toEqual([
      '1',
      'Europe/Oslo',
    ])
    await client.query('select pg_advisory_unlock_all(); close all; unlisten *; reset all; discard all')
    expect(await values('show time zone')).toEqual(['Asia/Tokyo'])
    expect(await sqlstate('from revenue')).toBe('53000')
  })

  test('sends other types as numeric, JSON and text, with all digits', async () => {
    const { values, sqlstate } = await connectTo(server.url())
    const query = `select (2::hugeint << 100), {d: 1234567890123456789.01, l: [[1], []]}, map {'a': 1}, '2026-01-01 00:00:00.000000001'::timestamp_ns`
    expect(await values(query)).toEqual([
      String(2n ** 101n),
      '{"d":1234567890123456789.01,"l":[[1],[]]}',
      '{"a":1}',
      '2026-01-01 00:00:00.000000001',
    ])
    expect(await sqlstate(`select 'a' || chr(0)`)).toBe('22021')
    expect(await values(`select replace('a' || chr(0), chr(0), ''), encode(chr(0))`)).toEqual(['a', '\\x00'])
  })

  test('runs a long text, and gives the position of an error in it', async () => {
    const { client } = await connectTo(server.url())
    const text = `select '${'😀'.repeat(9_000)}'; select amount from public.revenue where nothing`
    await expect(client.query(text)).rejects.toMatchObject({
      code: '42703',
      position: String(text.indexOf('nothing') - 9_000 + 1),
    })
  })

  test('reads only the mesh', async () => {
    const { sqlstate } = await connectTo(server.url())
    expect(await sqlstate(`from read_csv('file:${import.meta.filename}')`)).toBe('0A000')
  })

  test('refuses a prepared statement whose table has changed its columns', async () => {
    const { client } = await connectTo(server.url())
    const prepared = { name: 'all', text: 'select * from changing' }
    await server.peer.mesh.execute('create view changing as select 1 as n')
    await client.query(prepared)
    await server.peer.mesh.execute(`create or replace view changing as select 'a' as n`)
    await expect(client.query(prepared)).rejects.toMatchObject({ routine: 'RevalidateCachedQuery' })
  })

  test('holds no slot for an idle cursor', async () => {
    override(SQL_API, { runningMax: 1 })
    const { values } = await connectTo(server.url())
    await values('begin')
    for (const name of ['a', 'b']) {
      await values(`declare ${name} cursor for ${LARGE}`)
      expect(await values(`fetch ${name}`)).toHaveLength(2)
    }
    const ids = (await values('fetch all a')).filter((_, at) => at % 2 === 0)
    expect(ids).toEqual(Array.from({ length: 2_999 }, (_, at) => String(at + 1)))
  })

  test('fails a stalled cursor that exceeds its spool, instead of ending it early', async () => {
    override(SQL_API, { runningMax: 1 })
    override(POSTGRES, { cursorSpoolBytes: 1, stalledMs: 300 })
    const { values, sqlstate } = await connectTo(server.url())
    await values(`declare c cursor with hold for ${LARGE}`)
    await values('fetch c')
    expect(await values('from revenue as after_stall')).toEqual(['5'])
    expect([await sqlstate('fetch all c'), await sqlstate('fetch all c')]).toEqual(['57014', '34000'])
  })

  test('cancels its job at the statement_timeout', async () => {
    const { values, sqlstate } = await connectTo(server.url())
    await values(`set statement_timeout = '500ms'`)
    expect(await sqlstate('select sum(hash(range)) from range(1e12::bigint)')).toBe('57014')
    await values('reset statement_timeout')
    // The peer has one worker.
    expect(await values('from revenue as after_timeout')).toEqual(['5'])
  })
})

describe('a reader', () => {
  const overHttp = async (sql: string, path = 'api/v1/sql', password = 'right') => {
    const headers = { authorization: `Basic ${btoa(`finance:${password}`)}` }
    const response = await fetch(server.httpUrl + path, {
      headers,
      ...(sql && { method: 'POST', body: JSON.stringify({ sql }) }),
    })
    return `${response.status} ${await response.text()}`
  }

  const outcomeOf = async (sql: string, database = 'shoal_pg') => {
    const { client } = await connectTo(server.url('finance', 'right'), database)
    return await client.query(sql).catch(error => ({ ...error, message: error.message }))
  }

  test.for(DATABASES)('queries its tables and views, under its name: %s', async database => {
    const { values } = await connectTo(server.url('finance', 'right'), database)
    expect(await values('select * from REVENUE, report_names natural join report_ids')).toEqual([
      '5',
      '1',
      'ann',
    ])
    expect(await overHttp('from report_names')).toMatch(/^200 .*"ann"/s)
    expect(JSON.stringify(await server.peer.mesh.jobs())).toContain('reader finance')
    expect(server.logged).toContain('{"reader":"finance","text":"from report_names"}')
  })

  test.for([
    ['from secret_people', '42P01'],
    ['from nothing', '42P01'],
    ['describe secret_people', '42P01'],
    ['select (from secret_people select 1) from revenue', '42P01'],
    ['pivot secret_people on name', '42501'],
    [`pivot secret_people on name in ('ann')`, '42P01'],
    ['from duckdb_tables', '42P01'],
    [`from '/tables/secret_people'`, '42501'],
    [`from '/tables/*/*.parquet'`, '42501'],
    [`from read_parquet('/tables/revenue/*')`, '42501'],
    [`from table_changes('revenue', 0)`, '42501'],
    ['from revenue at (version => 0)', '42501'],
    ['select current_query() from report_ids', '42501'],
    [`select ('from __t1').json_serialize_plan() from report_ids`, '42501'],
    ['from report_ids, duckdb_columns()', '0A000'],
    [`from query_table('secret_people')`, '0A000'],
    [`from "read_parquet"('/tables/*/*')`, '0A000'],
    ['explain from report_ids', '42501'],
    ['show all tables', '0A000'],
    ['describe history revenue', '42601'],
    ['show tblproperties secret_people', '42601'],
    ['select code from report_ids', '42703'],
    ['from report_failing', '22000'],
    ['from report_broken', '22000'],
    ['from report_lost', '58P01'],
    ['drop table revenue', '25006'],
    [`from report_names where if(id = 2, name::int, 0) = 0`, undefined],
    ['show tables', undefined],
  ])('learns nothing hidden from: %s', async ([sql, code]) => {
    const outcome = await outcomeOf(sql, 'shoal')
    const response = await overHttp(sql)
    expect(outcome.code, outcome.message).toBe(code)
    expect(response.startsWith('200')).toBe(code === undefined)
    const translated = await outcomeOf(sql.replace(/^from/, 'select * from'))
    if (code !== undefined) expect(translated.code).toMatch(/^(?:0A|2|42|58P)/)
    const shown = JSON.stringify([outcome, translated]) + response
    expect(sql.includes('secret_people') ? shown.replaceAll('secret_people', '') : shown).not.toContain(
      'secret',
    )
  })

  test.for([
    'select * from NAME',
    'select * from public.NAME',
    'select secret_cod from revenue, NAME',
    'select NAME.id from revenue',
    'select (null::NAME).id',
    'select null::public._NAME',
    `select 'NAME'::"regclass"`,
    `select nextval('NAME')`,
    'select * from U&"NAME"',
  ])('cannot tell a table that the analyzer has seen from a missing one: %s', async sql => {
    const { values } = await connectTo(server.url(), 'shoal_pg')
    await values('select $1 from revenue, secret_people', [sql])
    const hidden = JSON.stringify(await outcomeOf(sql.replace('NAME', 'secret_people')))
    const missing = await outcomeOf(sql.replace('NAME', 'absent_people'))
    expect(missing.code).toMatch(/^42/)
    expect(JSON.parse(hidden.replaceAll('secret_people', 'absent_people'))).toEqual(missing)
  })

  test("cannot make a translated condition fail on a view's hidden row", async () => {
    const sql = 'select name from report_names where case when id = 2 then name::int else 0 end = 0'
    expect(await outcomeOf(sql)).toMatchObject({ rows: [{ name: 'ann' }] })
    expect(server.logged).toContain(JSON.stringify({ reader: 'finance', text: sql }))
  })

  test.for(DATABASES)(
    'sees only its own names in the catalog, which neither reads nor escalates: %s',
    async database => {
      const { values, sqlstate } = await connectTo(server.url('finance', 'right'), database)
      const names = await values(
        `select relname from pg_class where relnamespace = 'public'::regnamespace order by 1`,
      )
      expect(names).toEqual([
        'report_broken',
        'report_failing',
        'report_ids',
        'report_lost',
        'report_names',
        'revenue',
      ])
      expect(String(await values(`select pg_get_viewdef('report_ids')`))).not.toContain('secret')
      expect(await sqlstate('select * from pg_class, revenue')).toBe('0A000')
      expect(await sqlstate(`select pg_catalog.table_to_xml('revenue', true, true, '')`)).toBe('0A000')
      expect(await sqlstate(`select set_config('role', 'postgres', true) from pg_class`)).toBe('42501')
      expect(await sqlstate(`select pg_ls_dir('.')`)).toBe('42501')
      expect(server.logged.join()).toContain('there is no table secret_gone')
    },
  )

  test.for(DATABASES)(
    'sees each change of its tables in the catalog at once, and gains no rights by it: %s',
    async database => {
      override(POSTGRES, { tableListMs: 0 })
      const { values, sqlstate } = await connectTo(server.url('finance', 'right'), database)
      const columns = `select relname || '.' || attname from pg_class join pg_attribute on attrelid = oid
      where relname like '%_added' and attnum > 0 order by 1`
      const oid = await values(`select 'revenue'::regclass::oid`)
      for (const [change, expected] of [
        ['create table report_added (a int); create table secret_added (a int)', ['report_added.a']],
        ['alter table report_added add column b int', ['report_added.a', 'report_added.b']],
        ['drop table report_added; create view report_added as select 1 as c', ['report_added.c']],
        ['drop view report_added; drop table secret_added', []],
      ]) {
        await server.peer.mesh.execute(change)
        expect(await values(columns), change).toEqual(expected)
        expect(await values('select session_user, current_user')).toEqual(['finance', 'finance'])
        // The next change then follows a failed transaction.
        expect(await sqlstate(`select set_config('role', 'postgres', true) from pg_class`)).toBe('42501')
        expect(await sqlstate('select * from pg_authid')).toBe('42501')
      }
      expect(await values(`select 'revenue'::regclass::oid`)).toEqual(oid)
    },
  )

  test('can use no other route of HTTP', async () => {
    for (const path of ['webhdfs/v1/tables?op=LISTSTATUS', 'api/v1/jobs', 'metrics'])
      expect(await overHttp('', path)).toMatch(/^403/)
    expect(await overHttp('from revenue', 'api/v1/sql', 'wrong')).toMatch(/^401.*name or password is wrong/s)
  })

  test('loses its running query when it is removed', async () => {
    const running = overHttp('select sum(hash(range)) as endless from range(1e12::bigint)')
    await expect.poll(() => server.logged.join()).toContain('endless')
    await using admin = await server.admin()
    await admin.change({ type: 'remove-reader', name: 'finance' })
    expect(await running).toMatch(/^403.*has been removed/s)
    expect(await overHttp('from revenue')).toMatch(/^401.*name or password is wrong/s)
  })
})

describe('the listener', () => {
  test('refuses an expired token', async () => {
    const token = accessToken(server.peer.meshKey(), { scope: 'read', expiresMs: 5 })
    await expect(connectTo(server.url('read.5', token))).rejects.toThrow('expired')
    await expect(connectTo(server.url('read.never', token))).rejects.toMatchObject({ code: '28P01' })
  })

  test('bounds connections and messages', async () => {
    const { sqlstate } = await connectTo(server.url())
    override(POSTGRES, { connectionsMax: 1, pendingConnectionsMax: 1 })
    const silent = connect(server.port, '127.0.0.1')
    await once(silent, 'connect')
    await expect(connectTo(server.url())).rejects.toMatchObject({ code: '53300' })
    expect(await textOf(silent)).toContain('too many connections are logging in')
    expect(await sqlstate(`select '${'x'.repeat(POSTGRES.messageBytes)}'`)).toBe('54000')
  })

  test('stops checking passwords after too many failures', async () => {
    for (let tries = 0; tries < POSTGRES.failedLoginsMax; tries++)
      await expect(connectTo(server.url('nobody', 'wrong'))).rejects.toThrow('failed')
    await expect(connectTo(server.url())).rejects.toThrow('too many failed logins')
  })
})
