import { describe, expect, test } from 'vitest'
import type { PostgresProgress, PostgresSaveOptions, ShoalContext } from '../../../../src/index.ts'
import { cuttingProxy, type Cut } from '../../../support/connectors/cutting-proxy.ts'
import {
  failureOf,
  localMesh,
  roleWith,
  session,
  untilConnections,
  valuesOf,
} from '../../../support/connectors/database.ts'
import { testsPostgres, usePostgres } from '../../../support/postgres-server.ts'

/** A value in DuckDB's SQL, the type of its column in PostgreSQL, and its text there. */
const VALUES: [duckdb: string, type: string, text: string][] = [
  ['true', 'boolean', 't'],
  ['9223372036854775807', 'bigint', '9223372036854775807'],
  ['7::DOUBLE', 'integer', '7'],
  ['7::DOUBLE', 'text', '7'],
  ['0.1::DOUBLE + 0.2', 'float8', '0.30000000000000004'],
  ['0.1::DOUBLE + 0.2', 'numeric', '0.30000000000000004'],
  [`'-inf'::DOUBLE`, 'float8', '-Infinity'],
  ['0.1::FLOAT', 'real', '0.1'],
  ['123456792::FLOAT', 'integer', '123456792'],
  ['1073741824::FLOAT', 'float8', '1073741824'],
  ['pow(2, 60)', 'bigint', '1152921504606846976'],
  ['-pow(2, 100)', 'numeric', '-1267650600228229401496703205376'],
  [`'-0'::DOUBLE`, 'float8', '-0'],
  [`'nan'::DOUBLE`, 'real', 'NaN'],
  [`'2027-01-01T12:00:00.000001000+02:00'`, 'timestamptz', '2027-01-01 10:00:00.000001+00'],
  [`'2027-01-01 12:00:00 UTC'`, 'timestamp', '2027-01-01 12:00:00'],
  [`'0044-03-15 BC'`, 'date', '0044-03-15 BC'],
  [`'9:30'`, 'time', '09:30:00'],
  [
    `{t: TIMESTAMP '2027-07-01 12:00:00', d: DATE '2027-07-01'}`,
    'jsonb',
    '{"d": "2027-07-01", "t": "2027-07-01T12:00:00"}',
  ],
  ['1.500', 'numeric(5,2)', '1.50'],
  [`DATE '0044-03-15 (BC)'`, 'date', '0044-03-15 BC'],
  [`TIMESTAMP '2027-03-28 02:30:00.000001'`, 'timestamp', '2027-03-28 02:30:00.000001'],
  [`TIMESTAMP '2027-01-01 12:00:00'`, 'timestamptz', '2027-01-01 11:00:00+00'],
  [`TIMESTAMPTZ '1880-01-01 00:00:00.000001Z'`, 'timestamptz', '1880-01-01 00:00:00.000001+00'],
  [`TIMESTAMPTZ '2027-01-01 00:00:00Z'`, 'date', '2027-01-01'],
  [`TIMESTAMPTZ '2027-01-01 12:00:00.5Z'`, 'timestamp(3)', '2027-01-01 12:00:00.5'],
  [`TIMESTAMPTZ 'infinity'`, 'timestamptz', 'infinity'],
  [`INTERVAL '1 month' - INTERVAL '2 days' + INTERVAL '3 seconds'`, 'interval', '1 mon -2 days +00:00:03'],
  [`unhex('00ff5c')`, 'bytea', String.raw`\x00ff5c`],
  [`'{"n": 1500000000000000001}'`, 'jsonb', '{"n": 1500000000000000001}'],
  [`{a: [1, null], b: 'x"'}`, 'jsonb', String.raw`{"a": [1, null], "b": "x\""}`],
  [String.raw`['a,b', null, 'NULL', '', '"\']`, 'text[]', String.raw`{"a,b",NULL,"NULL","","\"\\"}`],
  ['[]::INTEGER[]', 'integer[]', '{}'],
  ['[[1, 2], [3, 4]]', 'integer[]', '{{1,2},{3,4}}'],
  [`[unhex('01')]`, 'bytea[]', String.raw`{"\\x01"}`],
  ['[{a: 1}]', 'jsonb[]', String.raw`{"{\"a\": 1}"}`],
  [`'{{1}}'`, 'integer[]', '{{1}}'],
]

describe.runIf(testsPostgres)('saveToPostgres', () => {
  const postgres = usePostgres()
  const run = (sql: string) => postgres().client.query(sql)
  const rowsOf = (table: string) => valuesOf(postgres().client, `select t::text from ${table} t order by 1`)
  const save = (mesh: ShoalContext, sql: string, table: string, options?: PostgresSaveOptions) =>
    mesh.sql(sql).saveToPostgres(postgres().url, table, options)

  test('values and NULLs arrive exactly', async () => {
    await run(
      `set timezone = 'UTC'; create table kinds (n int, ${VALUES.map(([, type], at) => `c${at} ${type}`).join()})`,
    )
    const sql = `select n, ${VALUES.map(([value], at) => `if(n = 0, ${value}, null) as c${at}`).join()} from range(2) t(n)`
    await localMesh().sql(sql, { timeZone: 'Europe/Berlin' }).saveToPostgres(postgres().url, 'kinds')
    for (const [at, [value, , text]] of VALUES.entries())
      expect(await valuesOf(postgres().client, `select c${at} from kinds order by n`), value).toEqual([
        text,
        null,
      ])
  })

  test('a folder column that the table lacks is left out', async () => {
    await run('create table visits (id int, day text)')
    const mesh = localMesh()
    await mesh
      .parallelize([{ id: 1, city: 'Oslo', day: 'mon' }])
      .saveAsParquet('/in', { partitionBy: ['city', 'day'] })
    const saveWith = (options: object) =>
      mesh.parquet<object>('/in', options).toDF().saveToPostgres(postgres().url, 'visits')
    await expect(saveWith({ folderColumns: true })).rejects.toThrow(`no column 'city'`)
    await saveWith({})
    expect(await rowsOf('visits')).toEqual(['(1,mon)'])
  })

  test('Temporal values go into dates and timestamps, and keep their text in text columns', async () => {
    await run(
      `set timezone = 'UTC'; create table temporal (day date, wall timestamp, at timestamptz, label text)`,
    )
    const at = Temporal.ZonedDateTime.from('2027-01-02T10:00:00.000001[Europe/Berlin]')
    const row = { day: at.toPlainDate(), wall: at.toPlainDateTime(), at, label: at }
    await localMesh().parallelize([row]).toDF().saveToPostgres(postgres().url, 'temporal')
    expect(await rowsOf('temporal')).toEqual([
      `(2027-01-02,"2027-01-02 10:00:00.000001","2027-01-02 09:00:00.000001+00",${at.toJSON()})`,
    ])
  })

  test('a DataFrame that was read from a table writes the same rows', async () => {
    await run(String.raw`create table original as select '\x00ff'::bytea as bytes, now() as at, localtimestamp as local, 1.25 as n,
        interval '1 year -1 s' as span, '{"a": null}'::jsonb as meta, array['x y', null] as tags, gen_random_uuid() as id;
      create table returned (like original)`)
    await localMesh().read.postgres(postgres().url, 'original').saveToPostgres(postgres().url, 'returned')
    expect(
      await valuesOf(postgres().client, 'select count(*) from (table original intersect table returned) t'),
    ).toEqual(['1'])
  })

  test('texts that mean something to COPY stay as they are, in a single column with an odd name', async () => {
    const texts = [
      '\uFEFFfirst',
      '',
      null,
      '\\.',
      'a\n\\.\nb',
      '\\N',
      '"',
      'a\r',
      ',',
      'x'.repeat(10_000_000),
      '🐟',
    ]
    await run('create table "Odd; name" ("x"" y" text, id serial)')
    const rows = localMesh()
      .parallelize(
        texts.map(text => ({ 'x" y': text })),
        1,
      )
      .toDF()
    const reports: PostgresProgress[] = []
    await rows.saveToPostgres(postgres().url, 'Odd; name', { onProgress: progress => reports.push(progress) })
    expect(await valuesOf(postgres().client, 'select "x"" y" from "Odd; name" order by id')).toEqual(texts)
    expect(reports.at(-1)?.rows).toBe(texts.length)
  })

  test.each([
    ['1.005', 'numeric(5,2)'],
    [`'1.005'`, 'cents'],
    ['[1.005]', 'numeric(5,2)[]'],
    ['1.5::DOUBLE', 'integer'],
    ['1.005', 'money'],
    ['9007199254740993', 'float8'],
    [`TIMESTAMP '2027-01-01 00:00:00.0001'`, 'timestamp(3)'],
    [`TIMESTAMP '2027-01-01 12:00:00'`, 'date'],
    [`TIMESTAMP_NS '2027-01-01 00:00:00.000000001'`, 'timestamp'],
    [`'abcd'`, 'varchar(3)'],
    [`'abc'`, '"char"'],
    [`repeat('x', 70)`, 'name'],
    [`'1.005'`, 'money'],
    [`'2027-01-01T00:00:00.9999999Z'`, 'timestamptz'],
    [`'2027-07-01T12:00:00+02:00'`, 'timestamp'],
    [`['22/01/26']`, 'date[]'],
    [`TIMESTAMP '2027-01-01 12:00:00'`, 'time'],
    [`TIMETZ '12:00:00+02'`, 'time'],
    [`'a' || chr(0)`, 'text'],
  ])('%s does not fit %s, and the error names the column', async (value, type) => {
    await run(`drop table if exists narrow; drop domain if exists cents; create domain cents as numeric(5,2);
      create table narrow (price ${type})`)
    const saving = save(localMesh(), `select ${value} as price`, 'narrow')
    await expect(saving).rejects.toThrow(/column 'price' .*(?:would round|NUL)|too long[^]*column price/)
    expect(await rowsOf('narrow')).toEqual([])
  })

  test.each([1, 4])(
    'a missing table prints a CREATE TABLE that takes the rows, with %i workers',
    async workers => {
      const mesh = localMesh(workers)
      const sql = `select i as id, 1.5 as "Rate", 2::DOUBLE as x, [now()] as times, {a: 1} as meta, sum(i) as total
      from range(1000) t(i) group by i`
      const options = { mode: 'upsert', keys: 'id' } as const
      const { message } = await failureOf(save(mesh, sql, `New${workers}`, options))
      await run(message.split('\n')[1]!)
      expect(await save(mesh, sql, `New${workers}`, options)).toEqual({ rowCount: 1_000, skipped: false })
      expect(await valuesOf(postgres().client, `select sum(total) from "New${workers}"`)).toEqual(['499500'])
    },
  )

  test("other columns keep their stored values, or get their defaults in the role's time zone", async () => {
    const mesh = localMesh()
    await run(`create table totals (id int generated always as identity primary key, code text unique, n int,
        zone text default current_setting('timezone'));
      insert into totals (code, n, zone) values ('a', 1, 'kept')`)
    const url = await roleWith(postgres(), 'berliner', 'select, insert, update on totals')
    await run(`alter role berliner set timezone = 'Europe/Berlin'`)
    await mesh
      .sql('from (values (10, 1), (20, 5)) t(N, ID)')
      .saveToPostgres(url, 'totals', { mode: 'upsert' })
    expect(await rowsOf('totals')).toEqual(['(1,a,10,kept)', '(5,,20,Europe/Berlin)'])
    await save(mesh, `select 'a' as code, 11 as n`, 'totals', { mode: 'upsert', keys: ['code'] })
    expect((await rowsOf('totals'))[0]).toBe('(1,a,11,kept)')

    await expect(save(mesh, 'select 1 as n', 'totals', { mode: 'upsert' })).rejects.toThrow(
      /lack the key column 'id'/,
    )
    await expect(save(mesh, 'select 1 as typo', 'totals')).rejects.toThrow(/no column 'typo'/)
    await expect(save(mesh, 'select 1 as id', 'totals', { keys: 'id' })).rejects.toThrow(/mode: 'upsert'/)
    await expect(save(mesh, 'from (values (7), (1)) t(id)', 'totals')).rejects.toThrow(
      /Key \(id\)=\(1\) already exists/,
    )
    expect(await rowsOf('totals')).toHaveLength(2)
  })

  test('an upsert refuses a repeated key, and a NULL that its index does not match', async () => {
    await run(
      'create table loose (k int unique, v int); create table tight (k int unique nulls not distinct, v int)',
    )
    const upsert = (rows: string, table: string) =>
      save(localMesh(), `from (values ${rows}) t(k, v)`, table, { mode: 'upsert', keys: 'k' })
    await expect(upsert('(1, 1), (1, 2)', 'loose')).rejects.toThrow(/same values in \[ 'k' \]/)
    await expect(upsert('(1, 1), (null, 2)', 'loose')).rejects.toThrow(/NULL in \[ 'k' \]/)
    await upsert('(null::int, 1)', 'tight')
    await upsert('(null::int, 2)', 'tight')
    expect([await rowsOf('loose'), await rowsOf('tight')]).toEqual([[], ['(,2)']])
  })

  test.each<[indexes: string, matchesNull: boolean]>([
    ['(a, b); (id) nulls not distinct', false],
    ['(a, b); (a, b, id) nulls not distinct', false],
    ['(a, b); (a) include (b) nulls not distinct', false],
    ['(a, b); (a, b) nulls not distinct where v > 5', false],
    ['(a, b); (a, b, abs(id)) nulls not distinct', false],
    ['(a, b); (a, abs(b)) nulls not distinct', false],
    ['(a, b); (b, a) nulls not distinct', true],
    ['(a, b) include (v) nulls not distinct; (id, a)', true],
  ])(
    'with the unique indexes %s, whether an upsert matches a NULL key is %s',
    async (indexes, matchesNull) => {
      const created = indexes.split(';').map(index => `create unique index on keyed ${index}`)
      await run(`drop table if exists keyed; create table keyed (gone int, id serial, a int, b int, v int);
      alter table keyed drop gone; ${created.join(';')}`)
      const upsert = (v: number) =>
        save(localMesh(), `select 1 as a, null::int as b, ${v} as v`, 'keyed', {
          mode: 'upsert',
          keys: ['a', 'b'],
        })
      if (matchesNull) for (const v of [1, 2]) await upsert(v)
      else await expect(upsert(1)).rejects.toThrow(/NULL in \[ 'a', 'b' \]/)
      expect(await rowsOf('keyed')).toEqual(matchesNull ? ['(1,1,,2)'] : [])
    },
  )

  test('only a valid index of a partitioned table itself matches a NULL key', async () => {
    await run(`create table parted (k int unique, v int) partition by list (k);
      create table parted_rest partition of parted default;
      create unique index of_part on parted_rest (k) nulls not distinct;
      create unique index of_all on only parted (k) nulls not distinct`)
    const upsert = (v: number) =>
      save(localMesh(), `select null::int as k, ${v} as v`, 'parted', { mode: 'upsert', keys: 'k' })
    await expect(upsert(1)).rejects.toThrow(/NULL in \[ 'k' \]/)
    await run('alter index of_all attach partition of_part')
    for (const v of [1, 2]) await upsert(v)
    expect(await rowsOf('parted')).toEqual(['(,2)'])
  })

  test('an overwrite waits for other writers, shows the old rows until it commits, and can read its own table', async () => {
    const mesh = localMesh()
    await run('create table report as select 1 as n; create view report_view as table report')
    const other = await session(postgres().url)
    await other.query('begin; insert into report values (2)')
    const raised = mesh.read.postgres(postgres().url, 'report').select(e => ({ n: e['n']!.add(10) }))
    const saving = raised.saveToPostgres(postgres().url, 'report', { mode: 'overwrite' })
    await untilConnections(postgres().client, 1, `wait_event = 'relation'`)
    expect(await rowsOf('report_view')).toEqual(['(1)'])
    await other.query('commit')
    await saving
    expect(await rowsOf('report_view')).toEqual(['(11)'])
    await save(mesh, 'select 1 as n where false', 'report', { mode: 'overwrite' })
    expect(await rowsOf('report')).toEqual([])
  })

  test('an overwrite empties partitions, but is refused if another table inherits from its own', async () => {
    const mesh = localMesh()
    await run(`create table cities (id int primary key); create table capitals (state text) inherits (cities);
      insert into capitals values (1, 'Ohio');
      create table divided (id int) partition by range (id); create table rest partition of divided default;
      insert into divided values (1)`)
    await expect(save(mesh, 'select 2 as id', 'cities', { mode: 'overwrite' })).rejects.toThrow(
      /also empty capitals.*use mode: 'upsert'/,
    )
    await save(mesh, 'select 2 as id', 'cities', { mode: 'upsert' })
    await save(mesh, 'select 2 as id', 'divided', { mode: 'overwrite' })
    expect([await rowsOf('capitals'), await rowsOf('divided')]).toEqual([['(1,Ohio)'], ['(2)']])
  })

  test("a role's transaction_timeout does not end a save, unless the URL sets it", async ({ skip }) => {
    const [version] = await valuesOf(postgres().client, 'show server_version_num')
    skip(Number(version) < 170_000, 'transaction_timeout needs PostgreSQL 17')
    await run(`create table slow (id int, waited text default pg_sleep(2.5)::text)`)
    const url = await roleWith(postgres(), 'hurried', 'all on slow')
    await run(`alter role hurried set transaction_timeout = '2s'`)
    const rows = localMesh().sql('select 1 as id')
    expect(await rows.saveToPostgres(url, 'slow')).toMatchObject({ rowCount: 1 })
    await expect(rows.saveToPostgres(`${url}?options=-c%20transaction_timeout=2s`, 'slow')).rejects.toThrow(
      /transaction timeout/,
    )
  })

  test('an overwrite that would cascade or leave protected rows is refused, and an upsert obeys row security', async () => {
    const mesh = localMesh()
    await run(`create table parents (id int primary key); create table children (id int references parents on delete cascade);
      create table guarded (id int primary key); alter table guarded enable row level security;
      create policy small on guarded using (id < 10)`)
    await expect(save(mesh, 'select 1 as id', 'parents', { mode: 'overwrite' })).rejects.toThrow(
      /also change children/,
    )
    await run(`create view parent_view as table parents; create table kept as select 1 as id;
      create rule soft as on delete to kept do instead nothing`)
    await expect(save(mesh, 'select 1 as id', 'parent_view', { mode: 'overwrite' })).rejects.toThrow(
      /of a view/,
    )
    await expect(save(mesh, 'select 2 as id', 'kept', { mode: 'overwrite' })).rejects.toThrow(
      /trigger or rule/,
    )
    const url = await roleWith(postgres(), 'tenant', 'all on guarded')
    const write = (id: number, mode: 'overwrite' | 'upsert') =>
      mesh.sql(`select ${id} as id`).saveToPostgres(url, 'guarded', { mode })
    await expect(write(1, 'overwrite')).rejects.toThrow(/row security/)
    await expect(write(10, 'upsert')).rejects.toThrow(/violates row-level security/)
    await write(1, 'upsert')
    expect(await rowsOf('guarded')).toEqual(['(1)'])
  })

  test('a failed job, a refused row and a cancellation write nothing, and leave no transaction', async () => {
    const mesh = localMesh()
    await run('create table untouched as select 1 as n')
    const overwrite = (sql: string, signal?: AbortSignal) =>
      save(mesh, sql, 'untouched', { mode: 'overwrite', signal })
    await expect(overwrite(`select if(n < 5, n, error('broken')) as n from range(9) t(n)`)).rejects.toThrow(
      'broken',
    )
    await expect(overwrite(`select if(n = 5, 'five', n::text) as n from range(300000) t(n)`)).rejects.toThrow(
      '"five"',
    )
    await untilConnections(postgres().client, 0)

    await (await session(postgres().url)).query('begin; lock table untouched in share mode')
    const stop = new AbortController()
    const failed = expect(overwrite('select 2 as n', stop.signal)).rejects.toThrow('enough')
    await untilConnections(postgres().client, 1, `wait_event = 'relation'`)
    stop.abort(new Error('enough'))
    await failed
    await untilConnections(postgres().client, 0)
    expect(await rowsOf('untouched')).toEqual(['(1)'])
  })

  test.each<[string, Cut, outcome: string, rows: number]>([
    ['among the rows', { from: 'client', text: 'marker' }, 'POSTGRES_FAILED', 0],
    ['before COMMIT arrives', { from: 'client', text: 'COMMIT\0' }, 'POSTGRES_FAILED', 0],
    ['after COMMIT has arrived', { from: 'server', text: 'COMMIT\0' }, 'saved', 1],
    ['for good after COMMIT', { from: 'server', text: 'COMMIT\0', isFinal: true }, 'UNKNOWN_OUTCOME', 1],
  ])(
    'a connection that is cut %s gives the true outcome, and a repetition writes once',
    async (name, cut, outcome, count) => {
      await run('drop table if exists cut; create table cut (text text)')
      const rows = localMesh().sql(`select 'marker' as text`)
      const txn = { txnAppId: name, txnVersion: 0 }
      const saving = rows.saveToPostgres(await cuttingProxy(postgres().url, cut), 'cut', txn)
      expect(
        await saving.then(
          () => 'saved',
          (error: { code: string }) => error.code,
        ),
      ).toBe(outcome)
      expect(await rowsOf('cut')).toHaveLength(count)
      await rows.saveToPostgres(postgres().url, 'cut', txn)
      expect(await rowsOf('cut')).toEqual(['(marker)'])
    },
  )

  test('concurrent saves of one txnVersion write once, and a role that may not create shoal_txn gets the remedy', async () => {
    const mesh = localMesh()
    await run('create schema a; create schema b; create table a.t (n int); create table b.t (n int)')
    const txn = { txnAppId: 'app', txnVersion: 3 }
    const results = await Promise.all([1, 2, 3].map(() => save(mesh, 'select 1 as n', 'a.t', txn)))
    expect(results.filter(({ skipped }) => !skipped)).toHaveLength(1)
    await save(mesh, 'select 2 as n', 'a.t', { ...txn, txnVersion: 2 })
    expect(mesh.warnings.splice(0)).toEqual([expect.stringContaining('has txnVersion 3')])
    expect(await rowsOf('a.t')).toEqual(['(1)'])

    const url = await roleWith(postgres(), 'inserter', 'usage on schema b', 'insert on b.t')
    const write = () => mesh.sql('select 1 as n').saveToPostgres(url, 'b.t', txn)
    await run(
      `${(await failureOf(write())).message.split('\n')[1]}; grant select, insert, update on b.shoal_txn to inserter`,
    )
    expect(await write()).toEqual({ rowCount: 1, skipped: false })
  })

  describe('in a stream', () => {
    type Body = (write: (table: string) => Promise<unknown>) => Promise<unknown>

    async function loop(mesh: ShoalContext, body: Body, url = postgres().url): Promise<void> {
      for await (const { paths, txn } of mesh.newFiles('/*.csv', { checkpoint: 'load' }))
        await body(table => mesh.read.csv(paths).saveToPostgres(url, table, txn))
    }
    const crash: Body = write => write('events').then(() => Promise.reject(new Error('crash')))

    async function prepared(): Promise<ReturnType<typeof localMesh>> {
      const mesh = localMesh()
      await run('drop table if exists events; create table events (n int)')
      await mesh.fs.put('/1.csv', 'n\n1\n')
      return mesh
    }

    test('a replayed batch arrives once', async () => {
      const mesh = await prepared()
      await expect(loop(mesh, crash)).rejects.toThrow('crash')
      await mesh.fs.put('/2.csv', 'n\n2\n')
      await loop(mesh, write => write('events'))
      expect(await rowsOf('events')).toEqual(['(1)', '(2)'])
    })

    test('a renamed table keeps its batch, and a table that was created again takes it', async () => {
      const mesh = await prepared()
      await expect(loop(mesh, crash)).rejects.toThrow('crash')
      await run('alter table events rename to old_events; create table events (n int)')
      await loop(mesh, write => write('old_events').then(() => write('events')))
      expect([await rowsOf('old_events'), await rowsOf('events')]).toEqual([['(1)'], ['(1)']])
    })

    test('a file that changes after its batch has arrived stops the loop', async () => {
      const mesh = await prepared()
      await expect(loop(mesh, crash)).rejects.toThrow('crash')
      await mesh.fs.put('/1.csv', 'n\n5\n6\n', { overwrite: true })
      expect((await failureOf(loop(mesh, write => write('events')))).code).toBe('SOURCE_CHANGED')
    })

    test('a second write fails, and so does the replay until the first is undone', async () => {
      const mesh = await prepared()
      await expect(loop(mesh, write => write('events').then(() => write('public.events')))).rejects.toThrow(
        /twice/,
      )
      const { code, message } = await failureOf(loop(mesh, write => write('events')))
      expect(code).toBe('CHECKPOINT_INVALID')
      await run(`delete from events; ${message.split('\n')[1]}`)
      await loop(mesh, write => write('events'))
      expect(await rowsOf('events')).toEqual(['(1)'])
    })

    test('a following loop repeats a write whose connection was cut, and warns of one without a txn', async () => {
      const mesh = await prepared()
      const url = await cuttingProxy(postgres().url, { from: 'client', text: 'FROM STDIN' })
      for await (const { paths, txn } of mesh.newFiles('/*.csv', { checkpoint: 'load', follow: true })) {
        await mesh.read.csv(paths).saveToPostgres(url, 'events', txn)
        await save(mesh, 'select 2 as n', 'events')
        break
      }
      expect(await rowsOf('events')).toEqual(['(1)', '(2)'])
      expect(mesh.warnings.splice(0)).toEqual([
        expect.stringContaining('retries for up to a day'),
        expect.stringContaining('/events was written without a txn'),
      ])
    })
  })
})
