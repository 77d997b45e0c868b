import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { beforeAll, describe, expect, test, vi } from 'vitest'
import { AnalyzerQueue } from '../../../src/postgres/analyzer/analyzer-queue.ts'
import { POSTGRES } from '../../../src/postgres/config.ts'
import { PgliteProcess } from '../../../src/postgres/pglite/pglite-process.ts'
import { testsPostgres } from '../../support/postgres-server.ts'
import { connectTo, override, useListener } from '../../support/postgres/use-listener.ts'

const server = useListener({ cachesResults: true })
const execute = (sql: string) => server.peer.mesh.execute(sql)
const connect = () => connectTo(server.url(), 'shoal_pg')
/** PostgreSQL analyzes the operand of each BETWEEN SYMMETRIC four times. */
const STALLING = `select ${'('.repeat(30)}true${' between symmetric false and true)'.repeat(30)}`

beforeAll(async () => {
  await execute(`create table orders as select 5 as qty; create view halves as select qty / 2 as half from orders;
    create table gone (n int); create view broken as from gone; drop table gone`)
})

test('the database chooses the dialect, and the catalog agrees with it', async () => {
  for (const [given, name, half] of [
    ['shoal_pg', 'shoal_pg', '2'],
    ['other', 'shoal_pg', '2'],
    ['shoal', 'shoal', '2.5'],
  ]) {
    const { values } = await connectTo(server.url(), given)
    expect(await values(`select qty / 2, half from ${name}.public.orders, halves`)).toEqual([half, '2.5'])
    expect(await values('select current_database()')).toEqual([name])
    expect(
      await values('select distinct table_catalog, current_database() from information_schema.tables'),
    ).toEqual([name, name])
    expect(await values('select datname from pg_database where not datistemplate order by 1')).toEqual([
      'shoal',
      'shoal_pg',
    ])
  }
})

test('a view keeps the meaning with which it was stored, in both dialects and within a transaction', async () => {
  const { fs } = server.peer.mesh
  const sql = `select hour(seen at time zone 'UTC') as h from '/seen.jsonl'`
  await fs.put('/seen.jsonl', '{"seen":"2026-06-01T23:30:00Z"}\n')
  for (const database of ['shoal', 'shoal_pg']) {
    const view = `hours_${database}`
    await fs.put(`/tables/${view}/_view.json`, JSON.stringify({ version: 1, type: 'view', sql }), {
      parents: true,
    })
    const { values } = await connectTo(server.url(), database)
    await values(`set time zone 'Europe/Berlin'`)
    await values('begin isolation level repeatable read')
    expect(await values(`select h from ${view}`)).toEqual(['1'])
    await execute(`create or replace view ${view} as ${sql}`)
    expect(await values(`select h + 0 from ${view}`)).toEqual(['1'])
    await values('commit')
    expect(await values(`select h from ${view}`)).toEqual(['23'])
  }
})

test.each(['shoal', 'shoal_pg'])('%s refuses a short year in a literal or parameter', async database => {
  const { values } = await connectTo(server.url(), database)
  const counted = (condition: string, value?: unknown) =>
    values(
      `select count(*) from (select date '2026-02-01' as d from orders) t where ${condition}`,
      value && [value],
    )
  const refusal = /22\/01\/26/
  await expect(counted(`d > '22/01/26'`)).rejects.toThrow(refusal)
  await expect(counted('d > $1', '22/01/26')).rejects.toThrow(refusal)
  await expect(counted('d > $1::timestamptz', '22/01/26')).rejects.toThrow(refusal)
  await expect(counted('d <> all($1::date[])', ['22/01/26'])).rejects.toThrow(refusal)
  expect(await counted('d > $1', '0022-01-26')).toEqual(['1'])
})

test.each([
  ['shoal', 'strptime'],
  ['shoal_pg', 'use to_date'],
])('%s refuses the cast of a computed text with a short year, and advises %s', async (database, advice) => {
  const { values } = await connectTo(server.url(), database)
  const cast = (year: string) =>
    values(`select ('${year}/01/' || (count(*) * 0 + 26)::text)::date::text from orders`)
  await expect(cast('22')).rejects.toThrow(advice)
  expect(await cast('2022')).toEqual(['2022-01-26'])
})

describe('in shoal_pg', () => {
  test("a query runs on the mesh, and is listed with the client's text", async () => {
    const { result } = await connect()
    const sql = 'select pg_catalog.sum(qty::pg_catalog.int4) / $1 as part from only orders'
    expect(await result(sql, [2])).toMatchObject({
      rows: [['2']],
      fields: [{ name: 'part', dataTypeID: 20 }],
    })
    // A query process reports its small queries in batches.
    await expect.poll(async () => JSON.stringify(await server.peer.mesh.jobs())).toContain(sql)
  })

  test("errors are PostgreSQL's", async () => {
    const { values, sqlstate } = await connect()
    await expect(values(`select '😀'; explain select qt from orders`)).rejects.toMatchObject({
      code: '42703',
      position: '28',
      hint: expect.stringContaining('"orders.qty"'),
    })
    await expect(values('select 1 / (qty - 5) from orders')).rejects.toMatchObject({
      code: '22012',
      message: 'division by zero',
    })
    expect(await sqlstate(`select pg_catalog.to_tsvector('a')`)).toBe('0A000')
    expect(await sqlstate('select * from shoal.public.orders')).toBe('0A000')
    expect(await sqlstate('select $1::int', [1, 2])).toBe('08P01')
    expect(await sqlstate('from orders')).toBe('42601')
  })

  test('a damaged view fails only the queries that read it', async () => {
    const { values } = await connect()
    expect(await values('with broken as (select 1) select * from broken')).toEqual(['1'])
    await expect(values('select * from broken')).rejects.toThrow('in the view broken')
  })

  test('values and results can be binary', async () => {
    const { client } = await connect()
    const query = { text: 'select qty / $1 as n from orders', values: [Buffer.of(0, 0, 0, 2)], binary: true }
    expect((await client.query(query)).rows).toEqual([{ n: '\0\0\0\u0002' }])
  })

  test.runIf(testsPostgres)('COPY writes a table or a query', async () => {
    const sql = 'copy public.orders to stdout; copy (select qty / 2 as n from orders) to stdout csv header'
    const { stdout } = await promisify(execFile)('psql', ['-X', `${server.url()}_pg`, '-c', sql])
    expect(stdout).toBe('5\nn\n2\n')
  })

  test("EXPLAIN shows Shoal's plan", async () => {
    const { values } = await connect()
    for (const explain of ['explain', 'explain analyze'])
      expect(String(await values(`${explain} select qty from orders where qty > $1`, [1]))).toContain(
        '[scan, filter]',
      )
    await expect(values('explain (format json) select 1')).rejects.toThrow('options of EXPLAIN')
  })

  test('a repeated query needs no analysis, unless it has a relative time', async () => {
    using ask = vi.spyOn(AnalyzerQueue.prototype, 'ask')
    const { values } = await connect()
    for (const [sql, given, analyses] of [
      ['with w as (select * from halves) select * from w', [], 1],
      ['select 10 / qty from orders', [], 1],
      [`select 'now'::timestamptz is null`, [], 2],
      ['select $1::date is null', ['Today'], 2],
      ['select random() < 2', [], 1],
    ]) {
      ask.mockClear()
      await values(sql, given)
      await values(sql, given)
      expect(ask.mock.calls.length, sql).toBe(analyses)
    }
  })

  test('a translation outlasts a commit, but no change of columns, and serves no other user', async () => {
    await execute('create table growing as select 7 as n')
    await server.addReader('other', 'right', ['growing'])
    const [own, other] = [await connect(), await connectTo(server.url('other', 'right'), 'shoal_pg')]
    using ask = vi.spyOn(AnalyzerQueue.prototype, 'ask')
    const answer = async ({ values } = own) => [
      ...(await values('select max(n) / 2 from growing')),
      ask.mock.calls.length,
    ]
    expect(await answer()).toEqual(['3', 1])
    await execute('insert into growing values (9)')
    expect(await answer()).toEqual(['4', 1])
    expect(await answer(other)).toEqual(['4', 2])
    await execute('create or replace table growing as select 9::double as n')
    expect(await answer()).toEqual(['4.5', 3])
    expect(await own.values('select random()')).not.toEqual(await own.values('select random()'))
  })

  test('a query reads the versions whose columns were analyzed', async () => {
    await execute('create table moving as select 7 as n; create view moved as from moving')
    const { values } = await connect()
    using ask = vi.spyOn(AnalyzerQueue.prototype, 'ask')
    ask.mockImplementationOnce(async function (...args) {
      await execute(
        'create or replace table moving as select 9::double as n; create or replace view moved as select 1::double as n',
      )
      return await this.ask(...args)
    })
    const sql = 'select a.n / 2, b.n / 2 from moving a, moved b'
    expect(await values(sql)).toEqual(['3', '3'])
    expect(await values(sql)).toEqual(['4.5', '0.5'])
  })

  test('a parameter cannot have the row type of a table, or a NUL character', async () => {
    const { client, values, sqlstate } = await connect()
    await values('select qty + 3 from orders')
    // The objects of users have OIDs from 16384 on.
    for (let oid = 16_384; oid < 16_400; oid++) {
      const types = Object.assign([oid], { getTypeParser: () => String })
      await expect(client.query({ text: 'select $1 + 1', values: [null], types })).rejects.toThrow(
        `type with OID ${oid} is not`,
      )
    }
    expect(await sqlstate('select $1', ['a\0'])).toBe('22021')
  })

  test('a query that stalls the analyzer fails alone', async () => {
    const [first, second] = [await connect(), await connect()]
    const { analysisMs } = POSTGRES
    using ask = vi.spyOn(PgliteProcess.prototype, 'ask')
    override(POSTGRES, { analysisMs: 1_000 })
    const stalled = first.sqlstate(STALLING)
    await expect.poll(() => ask.mock.calls.length).toBe(1)
    override(POSTGRES, { analysisMs })
    expect(await second.values('select qty + 1 from orders')).toEqual(['6'])
    expect(await stalled).toBe('54001')
  })

  test('a query that overflows its stack fails alone', async () => {
    const { values, sqlstate } = await connect()
    expect(await sqlstate(`select qty${' + 1'.repeat(50_000)} from orders`)).toMatch(/^5[48]/)
    expect(await values('select qty + 2 from orders')).toEqual(['7'])
  })

  test('an analyzer that has grown ends after its answer', async () => {
    using ask = vi.spyOn(PgliteProcess.prototype, 'ask')
    override(POSTGRES, { pgliteIdleBytesMax: 0 })
    const { values } = await connect()
    expect(await values('select qty + 4 from orders')).toEqual(['9'])
    expect(ask.mock.contexts.map(({ isAlive }) => isAlive)).toEqual([false])
  })
})

test('users of the analyzer take turns, and a withdrawn question is skipped', async () => {
  using _started = vi.spyOn(PgliteProcess.prototype, 'started').mockResolvedValue()
  using ask = vi.spyOn(PgliteProcess.prototype, 'ask').mockImplementation(async question => question)
  const queue = new AnalyzerQueue()
  const asked = ['a1', 'a2', 'a3', 'b1', 'b2'].map(name => ({ name, stop: new AbortController() }))
  const answers = asked.map(({ name, stop }) => queue.ask(name[0], Buffer.from(name), stop.signal))
  asked[1].stop.abort()
  await Promise.all(answers)
  queue.close()
  expect(ask.mock.calls.map(([question]) => String(question))).toEqual(['a1', 'b1', 'a3', 'b2'])
})
