import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { ciToolPath, requiresTools } from '../../support/ci-tools.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { testsPostgres, usePostgres } from '../../support/postgres-server.ts'
import { EDGE_QUERY, SALES } from '../../support/postgres/samples.ts'
import { connectTo } from '../../support/postgres/use-listener.ts'

/** Real clients must see the same in Shoal as in PostgreSQL. */

const run = promisify(execFile)
const PYTHON = process.env['PSYCOPG_PYTHON'] ?? ciToolPath('postgres-clients', 'python')

describe.runIf(testsPostgres)('three peers with --postgres', () => {
  const postgres = usePostgres()
  let mesh: CliMesh
  let url: string

  const urlOf = async (...args: string[]) => (await mesh.json<{ url: string }>(...args)).url
  const psql = async (at: string, ...commands: string[]) =>
    (await run('psql', ['-X', '-At', '-v', 'ON_ERROR_STOP=1', at, ...commands.flatMap(each => ['-c', each])]))
      .stdout

  async function expectSame(observe: (at: string) => Promise<unknown>) {
    const [ours, theirs] = await Promise.all([observe(url), observe(postgres().url)])
    expect(ours).toEqual(theirs)
  }

  beforeAll(async () => {
    mesh = new CliMesh('postgres')
    const certificate = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=127.0.0.1 -out cert.pem -keyout key.pem'
    await run('openssl', certificate.split(' '), { cwd: mesh.cwd })
    const tls = ['--postgres-cert', 'cert.pem', '--postgres-key', 'key.pem']
    await mesh.up('--peers', '3', '--workers', '1', '--no-http', '--postgres', ...tls)
    expect(await mesh.run('sql', SALES)).toMatchObject({ code: 0 })
    await postgres().client.query(`${SALES}; alter database postgres set timezone = 'UTC'`)
    url = await urlOf('postgres', 'url', '--peer', 'p1', '--dialect', 'shoal')
  })
  afterAll(() => mesh[Symbol.asyncDispose]())

  test.each([
    ['5 / 2', '5 // 2'],
    [`'bar' ~ 'a'`, `regexp_matches('bar', 'a')`],
    [String.raw`'a_b' like 'a\_b'`, String.raw`'a_b' like 'a\_b' escape '\'`],
    ['0.123456789012::float', '0.123456789012::float8'],
    ['n from generate_series(1, 3) n', 'n from generate_series(1, 3) t(n)'],
    [
      'percentile_cont(0.5) within group (order by x) from (values (0.1), (0.4)) t(x)',
      'percentile_cont(0.5) within group (order by x::float8) from (values (0.1), (0.4)) t(x)',
    ],
    [`format('%s!', 'x')`, `printf('%s!', 'x')`],
    [`extract(second from time '10:00:01.5')::float8`, `extract(microsecond from time '10:00:01.5') / 1e6`],
    [`date_trunc('month', date '2025-03-04')`, `date_trunc('month', date '2025-03-04'::timestamptz)`],
    [`to_char(date '2025-03-04', 'YYYY/MM')`, `strftime(date '2025-03-04', '%Y/%m')`],
  ])("the guide's replacement for %s gives PostgreSQL's value", async (theirs, ours) => {
    expect(await psql(url, `select ${ours}`)).toBe(await psql(postgres().url, `select ${theirs}`))
  })

  test.each(['UTC', 'Asia/Kolkata'])('edge values have the same types and text in %s', zone =>
    expectSame(async at => {
      const { result } = await connectTo(at)
      await result(`set time zone '${zone}'`)
      const { fields, rows } = await result(EDGE_QUERY)
      return fields.map(({ dataTypeID }, column) => `${dataTypeID} ${rows[0][column]}`)
    }),
  )

  test.for([
    [
      `select count(*), max(id)::text, 1 as a, 2 as a, 1 + 1, 'Big' as Big, 4 as "Quoted", 5::int, coalesce(1, 2), true from sales`,
    ],
    [
      `select id + 1, *, (select max(id) from sales), case when paid then 1 end, extract(day from day) from sales where id = 1`,
    ],
    [`select * from north a join north b on a.id = b.id order by 1`],
    [`select public.sales.id from "public"."sales", public.north where north.id = sales.id order by 1`],
    [`with sales as (select id from public.sales) select public.id from sales public order by 1`],
    [
      `select id, qty + $1 from sales where sold > $2 and shop like $3 order by id limit $4`,
      1,
      new Date(0),
      'n%',
      5,
    ],
    [
      `select id from sales where id = any($1) and shop <> all($2) and paid = $3`,
      [1, 2],
      ['a "b"', ''],
      true,
    ],
    [
      `select round(price, $1), $2, day + $3::int from sales where price between $4 and $5`,
      1,
      'x',
      2,
      '12.495',
      '12.5',
    ],
    [
      `select id from sales where day in ($1, $2) and sold::timestamp < $3`,
      '2026-03-01',
      null,
      '2026-03-01T11:00:00+09:00',
    ],
    [`select date_trunc($1, sold), count(*) from sales group by date_trunc($1, sold) order by 1`, 'month'],
    [
      `select id from public.sales where day >= TO_DATE('2026-03-01', 'YYYY-MM-DD') and sold < TO_TIMESTAMP('2026-03-01 10:00:00.123457', 'YYYY-MM-DD HH24:MI:SS.US')`,
    ],
    [String.raw`select'\x41ff42'::bytea as some_bytes, '\x'::bytea as no_bytes`],
    [`select null::text as nothing from sales`],
    [`select id from sales where false`],
    [
      `select column_name, data_type, is_nullable from information_schema.columns where table_name = $1 order by 1`,
      'sales',
    ],
  ])('node-postgres gets the same names and values: %s', ([text, ...values]) =>
    expectSame(async at => {
      const { fields, rows, rowCount } = await (await connectTo(at)).result(text, values)
      return { names: fields.map(({ name }) => name), rows, rowCount }
    }),
  )

  test('errors have the same SQLSTATE', () =>
    expectSame(async at => {
      const { sqlstate } = await connectTo(at)
      const codes = { fraction: await sqlstate('select id from sales where qty = $1', [3.4]) }
      for (const text of [
        'selec 1',
        'select * from nothing',
        'select nothing from sales',
        'select s.nothing from sales s',
        'select id from sales, north',
        'select nothing(1)',
        'select id, count(*) from sales',
        'select shop::int from sales',
        'select shop::date from sales',
        'select qty * 2147483647 from sales',
        'select (select id from sales)',
        'select $1',
        'fetch nothing',
        'savepoint a',
        'show nothing',
      ])
        codes[text] = await sqlstate(text)
      return codes
    }))

  test('psql describes a table, and copies in each format', () =>
    expectSame(at =>
      psql(
        at,
        '\\d sales',
        `copy (${EDGE_QUERY}) to stdout`,
        `copy (${EDGE_QUERY}) to stdout (format csv, delimiter ';', null 'NULL')`,
        '\\copy public.sales (id, tags) to stdout csv header force quote *',
        'begin; declare c cursor for select id from sales order by 1; move 1 c; fetch all from c; close c; commit',
      ),
    ))

  test.runIf(requiresTools || existsSync(PYTHON))('psycopg and SQLAlchemy see the same', () =>
    expectSame(async at => {
      const script = join(import.meta.dirname, '../../support/postgres/clients.py')
      return JSON.parse((await run(PYTHON, [script, at, EDGE_QUERY], { timeout: 200_000 })).stdout)
    }),
  )

  test('TLS has the given certificate, and is required beyond loopback', async () => {
    const verified = `${url}?sslmode=verify-full&sslrootcert=${join(mesh.cwd, 'cert.pem')}`
    expect(await psql(verified, '\\dt')).toContain('public|sales|table')
    const open = await mesh.runWithInput('', 'peer', '--name', 'open', '--postgres', '0.0.0.0')
    expect(open).toMatchObject({ code: 2, stderr: expect.stringContaining('--postgres-cert') })
  })

  test("a URL has PostgreSQL's dialect, unless --dialect chooses Shoal's", async () => {
    expect(await psql(await urlOf('postgres', 'url'), 'select 5 / 2')).toBe('2\n')
    expect(await psql(url, 'select 5 / 2')).toBe('2.5\n')
    expect(await urlOf('reader', 'add', 'orm', '--tables', 'north')).toMatch(/\/shoal_pg$/)
    await mesh.json('reader', 'remove', 'orm')
  })

  test('--timeout is stored with a reader', async () => {
    await mesh.json('reader', 'add', 'timed', '--tables', 'north', '--timeout', '2m')
    expect(await mesh.json('reader', 'list')).toContainEqual({
      name: 'timed',
      tables: ['north'],
      timeoutMs: 120_000,
    })
    await mesh.json('reader', 'remove', 'timed')
  })

  test('removing a reader ends its connections on all peers', async () => {
    const all = await urlOf('reader', 'add', 'finance', '--tables', 'north,report_*', '--all-peers')
    const [hosts] = /(?<=@)[^/]+/.exec(all)
    const connections = await Promise.all(hosts.split(',').map(host => connectTo(all.replace(hosts, host))))
    expect(await mesh.json('reader', 'list')).toEqual([{ name: 'finance', tables: ['north', 'report_*'] }])
    expect((await mesh.run('reader', 'add', 'finance', '--tables', '*')).stderr).toContain(
      'reader remove finance',
    )
    await mesh.json('reader', 'remove', 'finance')
    expect(await Promise.all(connections.map(({ ended }) => ended))).toMatchObject(
      Array.from({ length: 3 }, () => ({ code: '28000' })),
    )
    await expect(psql(all, 'select 1')).rejects.toThrow('password authentication failed')
  })

  test('a killed peer fails its result, and a URL with several hosts leads to another', async () => {
    const options = ['--all-peers', '--peer', 'p1', '--dialect', 'shoal']
    const all = await urlOf('reader', 'add', 'finance', '--tables', 'north', ...options)
    const copying = run('psql', ['-X', all, '-c', 'copy (from range(2000000)) to stdout'], {
      maxBuffer: 2 ** 26,
    })
    copying.child.stdout.once('data', () => mesh.kill('p1'))
    await expect(copying).rejects.toThrow('connection to server was lost')
    expect(await psql(all, 'select count(*) from north')).toBe('2\n')
  })
})
