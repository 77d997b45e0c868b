import { createHash } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { collectGarbage } from '../../../../src/base/process/garbage.ts'
import type { PostgresProgress, ShoalContext } from '../../../../src/index.ts'
import {
  failureOf,
  largeTable,
  localMesh,
  roleWith,
  session,
  untilConnections,
  valuesOf,
} from '../../../support/connectors/database.ts'
import { testsPostgres, usePostgres } from '../../../support/postgres-server.ts'
import { waitFor } from '../../../support/wait-for.ts'

/** A value in PostgreSQL's SQL, the type that it is read as, and the same value in DuckDB's. */
const VALUES: [postgres: string, type: string, duckdb: string][] = [
  ['true', 'BOOLEAN', 'true'],
  ['(-32768)::int2', 'SMALLINT', '-32768'],
  ['9223372036854775807', 'BIGINT', '9223372036854775807'],
  ['0.1::float4', 'FLOAT', '0.1::FLOAT'],
  ['0.1::float8 + 0.2', 'DOUBLE', '0.1::DOUBLE + 0.2'],
  [`'-Infinity'::float8`, 'DOUBLE', `'-inf'::DOUBLE`],
  [`'NaN'::float8`, 'DOUBLE', `'nan'::DOUBLE`],
  ['12.5::numeric(14,2)', 'DECIMAL(14,2)', '12.5'],
  ['12.5::money_amount', 'DECIMAL(9,3)', '12.5'],
  [`'${'9'.repeat(38)}'::numeric(38,0)`, 'DECIMAL(38,0)', '9'.repeat(38)],
  ['1200::numeric(2,-2)', 'DECIMAL(38,18)', '1200'],
  ['-0.123456789012345678', 'DECIMAL(38,18)', '-0.123456789012345678'],
  ['12345678901234567890.5000000000000000000000', 'DECIMAL(38,18)', '12345678901234567890.5'],
  [`date '2027-03-28'`, 'DATE', `DATE '2027-03-28'`],
  [`timestamp '2027-03-28 02:30:00.000001'`, 'TIMESTAMP', `TIMESTAMP '2027-03-28 02:30:00.000001'`],
  [
    `timestamptz '1880-01-01 00:00:00.123456+01'`,
    'TIMESTAMP WITH TIME ZONE',
    `'1879-12-31 23:00:00.123456Z'`,
  ],
  [String.raw`'\x00ff5c'::bytea`, 'BLOB', `unhex('00ff5c')`],
  [`''::bytea`, 'BLOB', `''::BLOB`],
  [`'{"n": 1500000000000000001}'::jsonb`, 'VARCHAR', `'{"n": 1500000000000000001}'`],
  [`interval '1 mon -2 days 3.000001 s'`, 'VARCHAR', `'P1M-2DT3.000001S'`],
  [`'a'::char(3)`, 'VARCHAR', `'a  '`],
  [`'paid'::status`, 'VARCHAR', `'paid'`],
  ['int4range(1, 5)', 'VARCHAR', `'[1,5)'`],
  [
    String.raw`array['a,b', null, 'NULL', '', '"\']`,
    'VARCHAR[]',
    String.raw`['a,b', null, 'NULL', '', '"\']`,
  ],
  [`'{}'::int[]`, 'INTEGER[]', '[]'],
  ['array[true, null]', 'BOOLEAN[]', '[true, null]'],
  ['array[1.5::money_amount]', 'DECIMAL(9,3)[]', '[1.5]'],
  [`array['a'::char(2)]`, 'VARCHAR[]', `['a ']`],
  [String.raw`array['\x01'::bytea]`, 'BLOB[]', `[unhex('01')]`],
  [
    `array[timestamptz '2027-01-01 00:00Z']`,
    'TIMESTAMP WITH TIME ZONE[]',
    `[TIMESTAMPTZ '2027-01-01 00:00:00Z']`,
  ],
]

async function sessionFiles(mesh: ShoalContext): Promise<number> {
  return (await mesh.fs.ls('/.sessions').catch(() => [])).length
}

describe.runIf(testsPostgres)('read.postgres', () => {
  const postgres = usePostgres()
  const run = (sql: string) => postgres().client.query(sql)

  test('values and NULLs arrive exactly, also in a table, whatever the settings of the role', async () => {
    const mesh = localMesh()
    await run(`
      create type status as enum ('new', 'paid');
      create domain money_amount as numeric(9,3);
      create table kinds as select ${VALUES.map(([value], at) => `${value} as c${at}`).join()};
      insert into kinds default values`)
    const url = await roleWith(postgres(), 'berliner', 'select on kinds')
    const settings = {
      timezone: 'Europe/Berlin',
      datestyle: 'German',
      extra_float_digits: -5,
      bytea_output: 'escape',
    }
    for (const [name, value] of Object.entries(settings))
      await run(`alter role berliner set ${name} = '${value}'`)

    const kinds = mesh.read.postgres(url, 'kinds')
    expect((await kinds.columns()).map(({ type }) => type)).toEqual(VALUES.map(([, type]) => type))
    await kinds.saveAsTable('kinds')
    const counts = VALUES.map(
      ([, , value], at) => `[count_if(c${at} = ${value}), count(*) - count(c${at})] as c${at}`,
    )
    expect(await mesh.sql(`select ${counts.join()} from kinds`, { integers: 'number' }).first()).toEqual(
      Object.fromEntries(VALUES.map((_, at) => [`c${at}`, [1, 1]])),
    )
  })

  test('texts that mean something in CSV stay as they are, in a single column', async () => {
    const texts = ['\uFEFFfirst', '', null, '\\.', '\\N', '"', 'a\r', '\r\n', 'a\n"b",', ' ', '#', '🐟']
    // The delimiter and the quote of the read's own COPY.
    texts.push('\x1f', '\x1e', '\x1e\x1e\n\x1f')
    await run('create table texts (text text)')
    await postgres().client.query('insert into texts select unnest($1::text[])', [texts])
    expect(await localMesh().read.postgres(postgres().url, 'texts').collect()).toEqual(
      texts.map(text => ({ text })),
    )
  })

  test.each([
    ['0.1234567890123456789', '0.1234567890123456789'],
    ['1e20', '100000000000000000000'],
    [`'NaN'::numeric(5,2)`, 'NaN'],
    [`date '0044-03-15 BC'`, '0044-03-15 BC'],
    [`timestamptz '0044-03-15 00:00Z BC'`, '0044-03-15 00:00:00+00 BC'],
    [`timestamp '-infinity'`, '-infinity'],
    ['array[[1, 2]]', '{{1,2}}'],
    [`'[0:0]={1}'::int[]`, '[0:0]={1}'],
    [`array['NaN'::numeric]`, '{NaN}'],
  ])('%s fails with its column, and the remedy gives its text', async (value, text) => {
    const mesh = localMesh()
    const source = { query: `select ${value} as "it's"` }
    const error = await failureOf(mesh.read.postgres(postgres().url, source).collect())
    expect(error.code).toBe('POSTGRES_FAILED')
    expect(error.message).toMatch(/column "it's" has .* pass types: \{ "it's": 'VARCHAR' \}/)
    const asText = mesh.read.postgres(postgres().url, source, { types: { "it's": 'VARCHAR' } })
    expect(await asText.collect()).toEqual([{ "it's": text }])
    expect(await sessionFiles(mesh)).toBe(1)
  })

  test('types, schema and timeZone convert values, but never round them', async () => {
    const mesh = localMesh()
    const query = `select 7.0 as n, 1.5 as half, timestamptz '2027-01-01 23:30Z' as at, 'NaN'::numeric as odd; `
    const read = (options: object) => mesh.read.postgres(postgres().url, { query }, options)
    const types = { n: 'BIGINT', half: 'DOUBLE', odd: 'DOUBLE' }
    const at = new Date('2027-01-01T23:30Z')
    expect(await read({ types }).collect()).toEqual([{ n: 7n, half: 1.5, at, odd: NaN }])
    expect(await read({ schema: { N: 'INTEGER', at: 'TIMESTAMP' } }).collect()).toEqual([{ N: 7, at }])
    const tables = {
      zoned: read({ columns: ['at'], timeZone: 'Europe/Berlin' }).select(e => ({
        day: e['at']!.cast('DATE'),
      })),
    }
    expect(await mesh.sql('select day::text as day from zoned', { tables }).first()).toEqual({
      day: '2027-01-02',
    })
    await expect(read({ schema: { half: 'INTEGER' } }).collect()).rejects.toThrow(
      /'half' has 1.5, which does not fit INTEGER/,
    )
    const huge = mesh.read.postgres(
      postgres().url,
      { query: 'select 1e400 as n' },
      { types: { n: 'DOUBLE' } },
    )
    await expect(huge.collect()).rejects.toThrow(/does not fit DOUBLE/)
    await expect(read({ types: { at: 'DATE' } }).collect()).rejects.toThrow(
      /'at' is timestamp with time zone, which cannot/,
    )
    await expect(read({ types: { typo: 'DATE' } }).collect()).rejects.toThrow(/no column 'typo'/)
  })

  test('names are quoted, and columns and where reduce the copy', async () => {
    const mesh = localMesh()
    await run(`
      create schema "Sales"; create table "Sales"."a.b""; --" ("order" int, "x"" y" text, c0 int);
      insert into "Sales"."a.b""; --" values (1, 'a', 3), (2, 'B', 4);
      create table "Order" (id int)`)
    const options = { columns: ['c0', 'x" y'], where: '"order" > 1 or false -- the second' }
    const rows = mesh.read.postgres(postgres().url, 'Sales."a.b""; --"', options)
    expect(await rows.collect()).toEqual([{ c0: 4, 'x" y': 'B' }])
    expect(await mesh.read.postgres(postgres().url, 'Order').collect()).toEqual([])
    const missing = await failureOf(mesh.read.postgres(postgres().url, 'order; select 1').count())
    expect(missing.details).toMatchObject({
      sqlState: '42P01',
      reason: 'relation "order; select 1" does not exist',
    })
  })

  test.each([
    [{ query: 'select 1 as a, 2 as "A"' }, {}, /two columns are named 'A'/],
    [{ query: 'select' }, {}, /no column to read/],
    ['pg_am', { where: 'true); commit; select (1' }, /multiple commands/],
    ['pg_am', { columns: [] }, /columns is a list of names/],
    ['pg_am', { connections: 0 }, /connections is a whole number/],
    ['a.b.c', {}, /takes the name of a table/],
  ])('%j with %j is refused', async (source, options, message) => {
    await expect(localMesh().read.postgres(postgres().url, source, options).count()).rejects.toThrow(message)
  })

  test('only the first action that needs rows copies them, and they are released with the DataFrame', async () => {
    const mesh = localMesh()
    await run('create table once as select 1 as n')
    const reports: PostgresProgress[] = []
    const use = async (): Promise<void> => {
      const once = mesh.read.postgres(postgres().url, 'once', {
        onProgress: progress => reports.push(progress),
      })
      expect(await once.explain()).toContain('[scan]')
      expect(reports).toEqual([])
      await run('insert into once values (2)')
      expect(await once.count()).toBe(2)
      await untilConnections(postgres().client, 0)
      await run('drop table once')
      collectGarbage('all')
      expect(await once.orderBy('n').collect()).toEqual([{ n: 1 }, { n: 2 }])
      expect(await sessionFiles(mesh)).toBeGreaterThan(0)
    }
    await use()
    expect(reports.at(-1)).toEqual({ rows: 2, bytes: 8 })
    await waitFor('the copy to be removed', async () => {
      collectGarbage('all')
      return (await sessionFiles(mesh)) === 0
    })
  })

  test('a column that changes after it was looked up is refused', async () => {
    await run('create table altered as select 1 as n')
    const altered = localMesh().read.postgres(postgres().url, 'altered')
    await altered.columns()
    await run('alter table altered alter n type text')
    await expect(altered.count()).rejects.toThrow(/column "n" has changed/)
  })

  /** Row security calls a function that waits for the test's lock, so each connection stops at its first row. */
  async function gated(name: string): Promise<{ url: string; open: () => Promise<unknown> }> {
    await run(`${largeTable(name)};
      create function ${name}_gate() returns boolean language sql as 'select pg_advisory_xact_lock_shared(1) is not null';
      alter table ${name} enable row level security;
      create policy gate on ${name} using (id > 10 and (select ${name}_gate()))`)
    const gate = await session(postgres().url)
    await gate.query('select pg_advisory_lock(1)')
    const url = await roleWith(postgres(), `${name}_reader`, `select on ${name}`)
    return { url, open: () => gate.query('select pg_advisory_unlock(1)') }
  }

  test('several connections read one snapshot, under row security', async () => {
    const mesh = localMesh(4)
    const { url, open } = await gated('accounts')
    const accounts = mesh.read.postgres(url, 'accounts', { connections: 2 })
    const totals = mesh.sql(
      'select count(distinct id)::int as ids, sum(balance)::int as total from accounts',
      { tables: { accounts } },
    )
    const reading = totals.first()
    await untilConnections(postgres().client, 2, `wait_event = 'advisory'`)
    const holders = `select distinct backend_xmin::text from pg_stat_activity where application_name = 'shoal'`
    expect(await valuesOf(postgres().client, holders)).toHaveLength(1)
    await run('update accounts set balance = 0 where id % 100 = 0; delete from accounts where id % 100 = 1')
    await open()
    expect(await reading).toEqual({ ids: 11_990, total: 1_199_000 })
  })

  test('one connection reads all ranges if no other may connect', async () => {
    await run(largeTable('limited'))
    const url = await roleWith(postgres(), 'limited_reader', 'select on limited')
    const limited = localMesh().read.postgres(url, 'limited', { columns: ['id'] })
    await limited.columns()
    await untilConnections(postgres().client, 0)
    await run('alter role limited_reader connection limit 1')
    expect(await limited.distinct().count()).toBe(12_000)
  })

  test.each(['signal', 'cancelAllJobs'])(
    '%s ends all statements and transactions, and leaves no file',
    async how => {
      const mesh = localMesh()
      const { url } = await gated(`stopped_${how.toLowerCase()}`)
      const stop = new AbortController()
      const reading = mesh.read.postgres(url, `stopped_${how.toLowerCase()}`).count({ signal: stop.signal })
      const failed = expect(reading).rejects.toThrow(/cancelled/)
      await untilConnections(postgres().client, 3, `wait_event = 'advisory'`)
      if (how === 'signal') stop.abort(new Error('cancelled'))
      else mesh.cancelAllJobs()
      await failed
      await untilConnections(postgres().client, 0)
      expect(await sessionFiles(mesh)).toBe(0)
    },
  )

  test.each(['rewritten', 'rewritten_view', { query: 'select * from rewritten' }])(
    '%j has all rows after waiting for a rewrite of its table',
    async source => {
      await run(`drop table if exists rewritten cascade; create table rewritten as select 1 as n;
        create view rewritten_view as select * from rewritten`)
      const rows = localMesh().read.postgres(postgres().url, source)
      await rows.columns()
      const other = await session(postgres().url)
      await other.query('begin; truncate rewritten; insert into rewritten values (2)')
      const reading = rows.collect()
      await untilConnections(postgres().client, 1, `wait_event = 'relation'`)
      await other.query('commit')
      expect(await reading).toEqual([{ n: 2 }])
    },
  )

  test('partitions need only a grant on their parent, and some columns only a grant on these', async () => {
    const mesh = localMesh()
    await run(`${largeTable('part_large')};
      create table parted (like part_large) partition by range (id);
      alter table parted attach partition part_large for values from (1) to (20000);
      create table part_small partition of parted default;
      insert into parted values (20000, 1, '')`)
    for (const [role, grant] of Object.entries({ of_parent: 'select', of_column: 'select (id)' })) {
      const url = await roleWith(postgres(), role, `${grant} on parted`)
      const ids = mesh.read.postgres(url, 'parted', { columns: ['id'] })
      expect([await ids.count(), await ids.distinct().count()]).toEqual([12_001, 12_001])
    }
  })

  test('rows of 10 MB are cut into pieces between rows', async () => {
    const mesh = localMesh()
    const query = `select i, repeat(i || E'"\\n' || repeat('x', 97), 100000) as text from generate_series(1, 5) i`
    const tables = { long: mesh.read.postgres(postgres().url, { query }) }
    const digests = [1, 2, 3, 4, 5].map(i => ({
      digest: createHash('md5')
        .update(`${i}"\n${'x'.repeat(97)}`.repeat(100_000))
        .digest('hex'),
    }))
    expect(await mesh.sql('select md5(text) as digest from long order by i', { tables }).collect()).toEqual(
      digests,
    )
    expect(await sessionFiles(mesh)).toBe(2)
  })
})
