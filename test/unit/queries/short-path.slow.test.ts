import { existsSync, readdirSync, readFileSync, watch, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { attach, type Mesh } from '../../../src/node/index.ts'
import { temporaryPrefix } from '../../../src/sql/duckdb/temporary-folders.ts'
import { ATTEMPT } from '../../../src/sql/serving.ts'
import { accessToken } from '../../../src/web/access-token.ts'
import { connectTo, override, useListener } from '../../support/postgres/use-listener.ts'
import { childrenOf } from '../../support/processes.ts'

const server = useListener({ peers: 3 })
let mesh: Mesh
let queries = 0

function newClient(): Promise<Mesh> {
  const [peer] = server.others
  return attach({ peers: peer!.listening(), meshKey: peer!.meshKey() })
}

beforeAll(async () => {
  mesh = await newClient()
  await mesh.execute(`
    create table events as select i::int as id, timestamptz '2026-03-01 20:00+00' + to_hours(i) as seen from range(50) r(i);
    create table salaries as select 'ann' as name, 9000 as amount;
    create view best_paid as select name from salaries`)
  await server.addReader('guest', 'right', ['events'])
  return () => mesh.close()
}, 120_000)

// The peers of this test spend their processor time in the program's own process.
beforeEach(() => override(ATTEMPT, { processorMs: Infinity }))

async function overHttp(body: object): Promise<string[]> {
  const headers = { authorization: `Bearer ${accessToken(server.peer.meshKey())}`, accept: 'text/csv' }
  const response = await fetch(`${server.httpUrl}api/v1/sql`, {
    method: 'POST',
    headers,
    body: JSON.stringify(body),
  })
  const text = await response.text()
  if (!response.ok) throw new Error(text)
  return text.trim().split('\n').slice(1)
}

/** Gives the values of a query's only column as text. */
type Ask = (sql: string, values: number[], timeZone: string) => Promise<unknown[]>

function overPostgres(database: string): Ask {
  return async (sql, values, timeZone) => {
    const connection = await connectTo(server.url(), database)
    await connection.values(`set timezone = '${timeZone}'`)
    return await connection.values(sql, values)
  }
}

const INTERFACES: Record<string, Ask> = {
  library: async (sql, values, timeZone) =>
    (await mesh.sql(sql, { values, timeZone, asText: true }).collect()).flatMap(Object.values),
  http: (sql, values, timeZone) => overHttp({ sql, values, timeZone }),
  shoal: overPostgres('shoal'),
  shoal_pg: overPostgres('shoal_pg'),
}

/** Also expects the history to list the query as one that needed no job. */
async function withoutJob(
  ask: Ask,
  sql: string,
  values: number[] = [],
  timeZone = 'UTC',
): Promise<unknown[]> {
  const alias = `q${++queries}_`
  const answer = await ask(sql.replace(' from ', ` as ${alias} from `), values, timeZone)
  const listed = async () => (await mesh.jobs()).filter(({ query }) => query?.text.includes(alias))
  await expect.poll(listed).toMatchObject([{ status: 'done', small: { rows: answer.length } }])
  return answer
}

describe.for(Object.entries(INTERFACES))('a small query through %s', ([name, ask]) => {
  test('has its own parameters and time zone', async () => {
    const sql = 'select seen::date from events where id = $1'
    expect(await withoutJob(ask, sql, [0], 'Asia/Tokyo')).toEqual(['2026-03-02'])
    expect(await withoutJob(ask, sql, [0])).toEqual(['2026-03-01'])
    expect(await withoutJob(ask, sql, [30])).toEqual(['2026-03-03'])
  })

  test('sees each commit before it', async () => {
    const table = `stock_${name}`
    let literal = 100
    const total = () => ask(`select sum(n) from ${table} where n <> ${literal++}`, [], 'UTC')
    for (const [statement, wanted] of [
      [`create table ${table} as from (values (1), (2)) v(n)`, '3'],
      [`insert into ${table} values (4)`, '7'],
      [`alter table ${table} set tblproperties ('delta.enableDeletionVectors' = 'true')`, '7'],
      [`delete from ${table} where n = 1`, '6'],
      [`create or replace table ${table} as select 0.5 as n`, '0.5'],
    ] as const) {
      await server.others[1]!.mesh.execute(statement)
      expect(await total(), statement).toEqual([wanted])
    }
    expect(await withoutJob(ask, `select count(*) from ${table}`)).toEqual(['1'])
    await server.others[1]!.mesh.execute(`drop table ${table}`)
    await expect(total()).rejects.toThrow(table)
  })
})

test('a reader finds nothing of the user before it in the same process', async () => {
  const { cacheDirectory } = server.peer.queryHost.disk
  const [owner, guest] = [await connectTo(server.url()), await connectTo(server.url('guest', 'right'))]
  const staged = new Set<string>()
  const watcher = watch(cacheDirectory, (_, name) => staged.add(join(cacheDirectory, name!)))
  const ownersQuery = async (): Promise<void> => {
    const sql = `select amount from salaries join best_paid using (name) where name = $1 and amount > ${++queries}`
    expect(await owner.values(sql, ['ann'])).toEqual(['9000'])
  }
  await ownersQuery()
  await expect.poll(() => staged.size).toBeGreaterThan(0)
  watcher.close()
  const processes = childrenOf(process.pid, 'query-main')
  expect(processes).toHaveLength(1)

  await ownersQuery()
  expect(await withoutJob(sql => guest.values(sql), `select getvariable('1') from events limit 1`)).toEqual([
    null,
  ])
  const paths = [...staged, join(cacheDirectory, 'copies')].flatMap(path => [`${path}/1.data`, `${path}/*`])
  for (const sql of [
    'from __t1',
    'from temp.main.__t2',
    'from best_paid',
    `select amount from salaries join best_paid using (name) where name = 'ann' and amount > 1`,
    `from query('from __t1')`,
    'from duckdb_views()',
    'from duckdb_variables()',
    ...paths.flatMap(path => [`from '${path}'`, `from read_parquet('${path}')`, `from read_blob('${path}')`]),
  ]) {
    await ownersQuery()
    await expect(guest.values(sql), sql).rejects.toThrow(/no table|not available|reader/)
  }
  expect(childrenOf(process.pid, 'query-main')).toEqual(processes)
})

test('a timeout ends the attempt, and the next query is answered', async () => {
  const { values, sqlstate } = await connectTo(server.url())
  await values('set statement_timeout = 200')
  const tables = Array.from('abcdefg', name => `events ${name}`).join()
  expect(await sqlstate(`select max(hash(a.id, b.id, c.id, d.id, e.id, f.id, g.id)) from ${tables}`)).toBe(
    '57014',
  )
  await values('set statement_timeout = 0')
  expect(await withoutJob(sql => values(sql), 'select count(*) from events')).toEqual(['50'])
})

test("a damaged block of the query process's peer does not change the answer", async () => {
  await mesh.fs.put('/marks.csv', `mark\n${'11111\n'.repeat(30_000)}`)
  const [{ blockId }] = (await mesh.fs.locate('/marks.csv')).partitions
  const { dataDirectory } = server.peer.queryHost.disk
  const files = readdirSync(dataDirectory, { recursive: true, encoding: 'utf8' })
    .filter(name => name.includes(blockId))
    .map(name => join(dataDirectory, name))
  const [block] = files.filter(path => readFileSync(path, 'latin1').includes('11111\n'))
  writeFileSync(block!, readFileSync(block!, 'latin1').replaceAll('1', '2'), 'latin1')
  expect(await overHttp({ sql: `select distinct mark from '/marks.csv'` })).toEqual(['11111'])
})

test("a program's staged files go when it closes", async () => {
  const folder = dirname(temporaryPrefix())
  const copies = () =>
    readdirSync(folder)
      .map(name => join(folder, name))
      .filter(path => path.startsWith(`${temporaryPrefix()}copies-`))
  const before = new Set(copies())
  const client = await newClient()
  await mesh.execute('create table wide as select hash(i) as n from range(50000) r(i)')
  await client.sql('select max(n % 7) from wide').collect()
  const own = copies().filter(path => !before.has(path))
  expect(own.flatMap(path => readdirSync(path))).not.toEqual([])
  await client.close()
  expect(own.filter(existsSync)).toEqual([])
})
