import { beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { pick, seededRandom, shuffled } from '../../../src/base/index.ts'
import { SQL_API } from '../../../src/queries/config.ts'
import { QueryPool } from '../../../src/queries/query-pool.ts'
import { accessToken } from '../../../src/web/access-token.ts'
import { connectTo, useListener } from '../../support/postgres/use-listener.ts'
import { hasManySeeds, runs } from '../../support/seeds.ts'
import { lower } from '../../support/web/use-http-server.ts'

const server = useListener({ peers: 3, cachesResults: true })
const write = (sql: string) => server.others[0].mesh.execute(sql)
const bearer = (grant?) => `Bearer ${accessToken(server.peer.meshKey(), grant)}`
const basic = (name: string) => `Basic ${btoa(`${name}:password`)}`

async function post(sql: string, authorization = bearer(), url = server.httpUrl) {
  const body = JSON.stringify({ sql })
  const response = await fetch(`${url}api/v1/sql`, { method: 'POST', headers: { authorization }, body })
  return {
    status: response.status,
    header: response.headers.get('shoal-warnings'),
    ...(await response.json()),
  }
}

async function hits(): Promise<number> {
  const response = await fetch(`${server.httpUrl}metrics`, { headers: { authorization: bearer() } })
  return Number(/outcome="hit"} (\d+)/.exec(await response.text())![1])
}

beforeAll(async () => {
  await server.peer.mesh.fs.put('/plain.csv', 'n\n1\n')
  await write(`create table fixed as select 1 as n, 0.1::float as f;
    create view of_table as from fixed; create view of_file as from '/plain.csv';
    create view of_clock as select now() as t; create view nested as from of_clock`)
})

test('equal queries of many connections take one slot, and other parameters or settings run again', async () => {
  using slots = vi.spyOn(QueryPool.prototype, 'run')
  const viewers = await Promise.all([1, 2, 3].map(() => connectTo(server.url())))
  const sql = `select n + $1, hour('2026-01-01 00:00:00+00'::timestamptz) from of_table`
  for (const _ of ['together', 'later'])
    for (const row of await Promise.all(viewers.map(({ values }) => values(sql, [1]))))
      expect(row).toEqual(['2', '0'])
  expect([slots.mock.calls.length, await hits()]).toEqual([1, 5])
  const [{ values, sqlstate }] = viewers
  expect(await values(sql, [2])).toEqual(['3', '0'])
  await values(`set time zone 'Asia/Tokyo'`)
  expect(await values(sql, [2])).toEqual(['3', '9'])
  for (const _ of [1, 2]) expect(await sqlstate('select nothing from fixed')).toBe('42703')
  expect(await hits()).toBe(5)
})

test.for([
  [`select upper('now()') as random from of_table limit 1`, 1],
  ['select current_date, today()', 1],
  ['pivot fixed on n', 1],
  ['select current_timestamp', 0],
  [`select ago(interval 1 day)`, 0],
  ['from fixed where n > (select "RANDOM"())', 0],
  ['from fixed using sample 1', 0],
  ['from fixed tablesample 50%', 0],
  ['from fixed at (timestamp => now())', 0],
  ['from nested', 0],
  ['from of_file', 0],
  [`from read_csv('/plain.csv')`, 0],
  ['from (show tables)', 0],
  ['describe history fixed', 0],
  ['drop view if exists nothing; select 1', 0],
])('%s has %i hits when it is repeated', async ([sql, expected]) => {
  // A quarter hour must not end in between.
  if (sql.includes('today')) vi.setSystemTime(Date.now())
  onTestFinished(() => void vi.useRealTimers())
  const before = await hits()
  for (const _ of [1, 2]) expect(await post(sql)).toMatchObject({ status: 200 })
  expect((await hits()) - before).toBe(expected)
})

test('equal writes that arrive together all run', async () => {
  lower(SQL_API, { runningMax: 1 })
  await write('create table counted (n int)')
  await Promise.all([1, 2].map(() => post('insert into counted values (1)')))
  expect((await post('from counted')).rows).toHaveLength(2)
})

test("a hit repeats its warnings, a reader's only in the log, and no other scope gets it", async () => {
  await server.addReader('warned', 'password', ['fixed'])
  const sql = `select n from fixed where date '2024-01-01' + n < '2024-01-11 12:00:00'`
  const before = await hits()
  const first = await post(sql)
  expect(first.warnings).toHaveLength(1)
  expect(await post(sql)).toEqual(first)
  expect(await post(sql, bearer({ scope: 'read' }))).toEqual(first)
  for (const _ of [1, 2])
    expect(await post(sql, basic('warned'))).toEqual({ ...first, header: null, warnings: [] })
  expect((await hits()) - before).toBe(2)
  for (const text of [sql, ...first.warnings])
    expect(server.logged).toContain(JSON.stringify({ reader: 'warned', text, cached: true }))
})

const SEED = hasManySeeds ? Date.now() % 2 ** 31 : 1

test(`answers equal those without the cache while another peer makes changes (seed ${SEED})`, async () => {
  const random = seededRandom(SEED)
  await write('create table a as select -1 as n; create table b as select -2 as n; create view v as from a')
  await using admin = await server.admin()
  const logIn = async (tables: string[]) => {
    await admin.change({ type: 'remove-reader', name: 'viewer' })
    await server.addReader('viewer', 'password', tables)
    return await Promise.all(
      ['shoal', 'shoal_pg'].map(database => connectTo(server.url('viewer', 'password'), database)),
    )
  }
  let viewers = await logIn(['*'])
  const changes = [
    (table, n) => write(`insert into ${table} values (${n})`),
    (table, n) => write(`update ${table} set n = n + ${n}`),
    (table, n) => write(`drop table ${table}; create table ${table} as select ${n} as n`),
    table => write(`restore table ${table} to version as of 0`),
    (table, n) => write(`create or replace view v as select n + ${n} as n from ${table}`),
    () => write('alter table a rename to c; alter table b rename to a; alter table c rename to b'),
    async table => (viewers = await logIn([table, 'v'])),
  ]
  const before = await hits()
  const steps = Array.from({ length: runs(1, 10) }, () => shuffled(random, changes)).flat()
  for (const [step, change] of [() => {}, ...steps].entries()) {
    const overtaken = post('from v order by n', basic('viewer'))
    await change(pick(random, ['a', 'b']), step)
    await overtaken
    for (const name of shuffled(random, ['a', 'b', 'v'])) {
      const sql = `select * from ${name} order by n`
      const overHttp = await post(sql, basic('viewer'))
      const overPostgres = await Promise.all(viewers.map(({ values }) => values(sql).catch(() => undefined)))
      const expected = await post(sql, basic('viewer'), server.uncachedUrl)
      expect([overHttp, overPostgres], `step ${step}: ${sql}`).toEqual([
        expected,
        viewers.map(() => expected.rows?.map(({ n }) => String(n))),
      ])
    }
  }
  expect((await hits()) - before).toBeGreaterThan(steps.length)
}, 300_000)

test('a peer that is cut off serves nothing from its cache', async () => {
  await post('from fixed')
  const before = await hits()
  await server.peer.mesh.cutOff(
    server.others.map(({ id }) => id),
    60_000,
  )
  await write('drop table fixed')
  expect((await post('from fixed')).status).not.toBe(200)
  expect(await hits()).toBe(before)
})
