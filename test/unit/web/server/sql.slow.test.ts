import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { request, type IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pathToFileURL } from 'node:url'
import { parquetReadObjects } from 'hyparquet'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { JOB_CLIENT } from '../../../../src/node/config.ts'
import type { Peer } from '../../../../src/node/index.ts'
import { SQL_API } from '../../../../src/queries/config.ts'
import { accessToken } from '../../../../src/web/access-token.ts'
import { startHttpServer, type HttpServer } from '../../../../src/web/http-server.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { lower } from '../../../support/web/use-http-server.ts'
import { PROGRAM_KEYS, serve, setAwsVariables } from '../../../support/rdd/use-s3.ts'
import { waitFor } from '../../../support/wait-for.ts'
import { childrenOf } from '../../../support/processes.ts'

const PARQUET = 'application/vnd.apache.parquet'
const ENDLESS = 'select sum(hash(i)) from range(1000000000000) t(i)'
/** 60 MB as CSV: more than the buffers of a connection hold, and more than a client keeps in memory. */
const LARGE = "select i, repeat('x', 600) as pad from range(100000) t(i)"

let peers: InProcessMesh
let peer: Peer
let server: HttpServer

beforeAll(async () => {
  peers = await InProcessMesh.start(1)
  peer = peers.peers[0]!
  server = await newServer()
  await peer.mesh.fs.put('/sales.csv', 'shop,amount\nnorth,3\nsouth,4\nnorth,5\n')
})

afterAll(async () => {
  await server[Symbol.asyncDispose]()
  await peers[Symbol.asyncDispose]()
})

async function newServer(): Promise<HttpServer> {
  return await startHttpServer({
    mesh: peer.mesh,
    meshId: peer.meshId,
    meshKey: () => peer.meshKey(),
    addresses: () => peer.listening(),
    open: 'read',
    at: { port: 0 },
    log: silentLogger,
    signal: new AbortController().signal,
  })
}

const bearer = (): string => `Bearer ${accessToken(peer.meshKey())}`

async function post(
  body: string | object,
  { accept = '*/*', signal, at = server }: { accept?: string; signal?: AbortSignal; at?: HttpServer } = {},
): Promise<Response> {
  return await fetch(`${at.url}api/v1/sql`, {
    method: 'POST',
    headers: { authorization: bearer(), accept },
    body: JSON.stringify(typeof body === 'string' ? { sql: body } : body),
    signal: signal ?? null,
  })
}

const csv = async (body: string | object): Promise<string> =>
  await (await post(body, { accept: 'text/csv' })).text()

async function parquet(sql: string): Promise<unknown> {
  const response = await post(sql, { accept: PARQUET })
  expect(response.headers.get('content-type')).toBe(PARQUET)
  return await parquetReadObjects({ file: await response.arrayBuffer() })
}

/** Status, code and message, as one line. */
async function failure(asked: Promise<Response>): Promise<string> {
  const response = await asked
  const { error } = JSON.parse(await response.text())
  return `${response.status} ${error?.code}: ${error?.message}`
}

/** A response of which nothing is read yet. */
async function paused(sql: string, accept = 'text/csv'): Promise<IncomingMessage> {
  const headers = { authorization: bearer(), accept }
  const asking = request(`${server.url}api/v1/sql`, { method: 'POST', headers, agent: false })
  const [response] = await once(asking.end(JSON.stringify({ sql })), 'response')
  return response
}

/** The query processes that are children of this process. */
function queryProcesses(): number[] {
  return childrenOf(process.pid, 'query-main')
}

const runningJobs = async (): Promise<number> =>
  (await peer.mesh.jobs()).filter(({ status }) => status === 'running').length

/** Starts a query that never ends. @returns a function that disconnects its client */
async function endless(at = server): Promise<() => void> {
  const leaving = new AbortController()
  onTestFinished(() => leaving.abort())
  post(ENDLESS, { signal: leaving.signal, at }).catch(() => {})
  await waitFor('the job', async () => (await runningJobs()) > 0)
  return () => leaving.abort()
}

test('a result is returned in the format that the Accept header requests', async () => {
  const sql = "select shop, sum(amount)::int as total from '/sales.csv' group by all order by all"
  const rows = [
    { shop: 'north', total: 8 },
    { shop: 'south', total: 4 },
  ]
  expect(await (await post(sql)).json()).toEqual({
    command: 'SELECT',
    columns: [
      { name: 'shop', type: 'VARCHAR' },
      { name: 'total', type: 'INTEGER' },
    ],
    rows,
    warnings: [],
  })
  expect(await csv(sql)).toBe('shop,total\nnorth,8\nsouth,4\n')
  expect(await parquet(sql)).toEqual(rows)
  expect(await (await post(sql, { accept: 'application/x-ndjson' })).text()).toBe(
    rows.map(row => `${JSON.stringify(row)}\n`).join(''),
  )
})

test('a query needs the token, even on a server that allows anonymous reads', async () => {
  expect((await fetch(`${server.url}api/v1/jobs`)).status).toBe(200)
  const body = '{"sql": "select 1"}'
  expect((await fetch(`${server.url}api/v1/sql`, { method: 'POST', body })).status).toBe(401)
  const headers = { authorization: bearer(), origin: 'http://elsewhere.invalid' }
  expect((await fetch(`${server.url}api/v1/sql`, { method: 'POST', body, headers })).status).toBe(403)
})

test("the peer's local files and remote URLs are rejected", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-http-sql-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'private.csv')
  writeFileSync(path, 'word\nclassified\n')
  const seen: unknown[] = []
  await using server = await serve((asked, response) => response.end(String(seen.push(asked.url))))
  for (const address of [pathToFileURL(path).href, `${server.url}/rows.csv`]) {
    for (const body of [
      { sql: `from '${address}'` },
      { sql: `from read_csv(['/sales.csv', '${address}'])` },
      { sql: 'from read_csv($1)', values: [address] },
      { sql: `create view outside as from '${address}'` },
      { sql: `copy (select 1) to '${address}.out'` },
    ])
      expect(await failure(post(body))).toMatch(
        /^400 SQL_REFUSED: (only files|COPY writes a directory) of the mesh/,
      )
  }
  expect([seen, readdirSync(folder)]).toEqual([[], ['private.csv']])
  // Whether the peer's machine has a file is not revealed either.
  const here = await failure(post(`from '${path}'`))
  expect(here).toMatch(/^404 NOT_FOUND/)
  expect(await failure(post(`from '${join(folder, 'missing.csv')}'`))).toBe(
    here.replaceAll('private', 'missing'),
  )
  expect(await failure(post(`from read_text('${path}')`))).toMatch(/^4\d\d (?!.*classified)/s)
})

describe('results', () => {
  test('values are bound, by position or by name', async () => {
    const word = 'it\'s "; drop table x; --'
    expect(
      await (await post({ sql: 'select $1 as a, $2 as b', values: [word, [1, null]] })).json(),
    ).toMatchObject({
      rows: [{ a: word, b: [1, null] }],
    })
    expect(
      await csv({ sql: "select amount from '/sales.csv' where shop = $shop", values: { shop: 'south' } }),
    ).toBe('amount\n4\n')
    const headers = { authorization: bearer() }
    const body = '{"sql": "select ? - 1 as n", "values": [9223372036854775807]}'
    const response = await fetch(`${server.url}api/v1/sql`, { method: 'POST', headers, body })
    expect(await response.text()).toContain('{"n":9223372036854775806}')
  })

  test('JSON output has NaN and Infinity as strings, and row keys that match the column names', async () => {
    expect(
      await (await post("select 'nan'::double as k, '-inf'::double as k, e'a\\nb' as t")).json(),
    ).toMatchObject({
      columns: [{ name: 'k' }, { name: 'k_1' }, { name: 't' }],
      rows: [{ k: 'NaN', k_1: '-Infinity', t: 'a\nb' }],
    })
  })

  test('an empty result has its columns', async () => {
    const sql = "from '/sales.csv' where amount < 0"
    expect(await csv(sql)).toBe('shop,amount\n')
    expect(await parquet(sql)).toEqual([])
    expect(await (await post(sql)).json()).toMatchObject({ columns: [{ name: 'shop' }, {}], rows: [] })
  })

  test('timeZone and escapeFormulas apply', async () => {
    const sql = "select '2026-01-01 00:00:00+00'::timestamptz::varchar as t, '=1+1' as f"
    expect(await csv({ sql, timeZone: 'Asia/Tokyo', escapeFormulas: true })).toMatch(
      /^t,f\n2026-01-01 09:00:00\+09,"?'=1\+1"?\n$/,
    )
  })

  test('warnings are sent in a header and in the JSON body', async () => {
    await peer.mesh.fs.put('/größen.jsonl', '{"x": 0.12345678901234567890123}\n')
    const response = await post("from '/größen.jsonl'")
    const { warnings } = JSON.parse(await response.text())
    expect(warnings).toEqual([expect.stringContaining('digits')])
    expect(JSON.parse(response.headers.get('shoal-warnings')!)).toEqual(warnings)
  })

  test('a large result is complete and in order', async () => {
    const expected = Array.from({ length: 100_000 }, (_, i) => i)
    const lines = (await csv(`${LARGE} order by i`)).trimEnd().split('\n').slice(1)
    expect(lines.map(line => Number.parseInt(line))).toEqual(expected)
    const { rows } = JSON.parse(await (await post('from range(100000) t(i) order by i')).text())
    expect(rows).toEqual(expected.map(i => ({ i })))
  })

  test('toLocalIterator repeats no row of spooled partitions when a later one fails', async () => {
    lower(JOB_CLIENT, { spoolBytes: 1_000 })
    const rows = peer.mesh.parallelize([0, 1, 2, 3], 4).flatMap(part => {
      if (part === 2) throw new Error('the third partition')
      return Array.from({ length: 30_000 }, (_, i) => `${part * 30_000 + i}`.padEnd(100))
    })
    const got: number[] = []
    await expect(async () => {
      for await (const row of rows.toLocalIterator()) got.push(Number(row))
    }).rejects.toThrow('the third partition')
    expect(got).toEqual(Array.from({ length: 60_000 }, (_, i) => i))
  })
})

describe('statements', () => {
  test('a statement that is not a query returns one status row, in each format', async () => {
    expect(await (await post('create table notes (n int)')).json()).toMatchObject({
      command: 'CREATE TABLE',
      columns: [{ name: 'message' }, { name: 'rows' }, { name: 'version' }],
      rows: [{ version: 0 }],
    })
    const insert = 'insert into notes values (1), (2)'
    const message = expect.stringContaining('2 rows')
    expect(await csv(insert)).toMatch(/^message,rows,version\n".*2 rows.*",2,1\n$/)
    expect(await parquet(insert)).toEqual([{ message, rows: 2n, version: 2n }])
    expect(await (await post(insert, { accept: 'application/x-ndjson' })).json()).toEqual({
      message,
      rows: 2,
      version: 3,
    })
    expect(await csv(`${insert}; select count(*) as n from notes`)).toBe('n\n8\n')
    expect(await failure(post('create table notes (n int)'))).toMatch(/^409 ALREADY_EXISTS/)
    expect(await parquet('drop table notes')).toMatchObject([{ rows: null, version: null }])
  })

  test('the stored tables are listed with their columns', async () => {
    await peer.mesh.fs.put('/gone.csv', 'a\n1\n')
    await peer.mesh
      .execute(`create table listed (n int); create view listed_view as select n + 1 as m from listed;
      create view listed_broken as from '/gone.csv'; create view listed_dropped as select 1; drop view listed_dropped`)
    await peer.mesh.fs.rm('/gone.csv')
    const url = `${server.url}api/v1/tables`
    const response = await fetch(url, { method: 'POST', headers: { authorization: bearer() } })
    const tables: { name: string }[] = JSON.parse(await response.text())
    expect(tables.filter(({ name }) => name.startsWith('listed'))).toEqual([
      { name: 'listed', type: 'table', columns: [{ name: 'n', type: 'INTEGER' }] },
      { name: 'listed_broken', type: 'view', columns: [], error: expect.stringContaining('/gone.csv') },
      { name: 'listed_view', type: 'view', columns: [{ name: 'm', type: 'INTEGER' }] },
    ])
    expect((await fetch(url, { method: 'POST' })).status).toBe(401)
    await peer.mesh.execute('drop view listed_broken; drop view listed_view; drop table listed')
  })

  test('SHOW TABLES, DESCRIBE and EXPLAIN return rows like any query', async () => {
    await post("create view northern as from '/sales.csv' where shop = 'north'")
    expect(await csv('show tables')).toContain('northern,view')
    expect(await csv('describe northern')).toContain('amount,BIGINT')
    expect(await csv('explain from northern')).toMatch(/^plan\n.*1 task/s)
  })

  test("S3 is refused, although the peer's environment has credentials", async () => {
    let requests = 0
    await using server = await serve((_, response) => response.writeHead(404).end(String(requests++)))
    const before = setAwsVariables({
      ...PROGRAM_KEYS,
      AWS_ENDPOINT_URL: server.url,
      AWS_REGION: 'us-east-1',
      AWS_EC2_METADATA_DISABLED: 'true',
    })
    onTestFinished(() => void setAwsVariables(before))
    await using own = await newServer()
    for (const body of [
      { sql: "from 's3://bucket/rows.csv'" },
      { sql: "from delta_scan('s3://bucket/table')" },
      { sql: "copy (select 1) to 's3://bucket/out'" },
      { sql: 'copy (select 1) to $1', values: ['s3://bucket/out'] },
      { sql: "insert into 's3://bucket/table' values (1)" },
      { sql: "create table 's3://bucket/table' (n int)" },
      { sql: "vacuum 's3://bucket/table'" },
    ])
      expect(await failure(post(body, { at: own }))).toMatch(/^400 /)
    expect(requests).toBe(0)
  })

  test('a remote address is refused in a view that a program has stored', async () => {
    let requests = 0
    await using server = await serve((_, response) => {
      requests++
      response.setHeader('content-length', 4).end('n\n1\n')
    })
    await peer.mesh.execute(
      `create view remote as from '${server.url}/rows.csv'; create view outer_view as from remote`,
    )
    expect(requests).toBeGreaterThan(0)
    requests = 0
    for (const sql of ['from remote', 'describe outer_view', 'create table copied as from outer_view'])
      expect(await failure(post(sql))).toMatch(/^400 SQL_REFUSED: in the view .*only files of the mesh/)
    expect((await post('show all tables')).status).toBe(200)
    expect(requests).toBe(0)
  })
})

describe('errors', () => {
  test('a script that is cancelled by its id lists its writes, and frees the id', async () => {
    const ask = (path: string, sql?: string): Promise<Response> =>
      fetch(`${server.url}api/v1/${path}?id=mine`, {
        method: 'POST',
        headers: { authorization: bearer() },
        body: JSON.stringify({ sql }),
      })
    const script = failure(ask('sql', `create view halted as select 1; ${ENDLESS}`))
    await waitFor('the job', async () => (await runningJobs()) > 0)
    expect(await failure(ask('sql', 'select 1'))).toMatch(/^400 .*running already/)
    expect(await (await ask('sql/cancel')).json()).toEqual({ id: 'mine', cancelled: true })
    expect(await script).toMatch(/^503 CANCELLED.*took effect.*statement 1: created the view halted/s)
    expect(await failure(ask('sql/cancel'))).toMatch(/^404/)
    await waitFor('the end of the job', async () => (await runningJobs()) === 0)
  })

  test('have a status, a code and a position', async () => {
    const sql = "select 'é', nope from '/sales.csv'"
    const response = await post(sql, { accept: 'text/csv' })
    expect(response.status).toBe(400)
    expect(await response.json()).toMatchObject({
      error: { code: 'SQL_INVALID', details: { position: sql.indexOf('nope') } },
    })
    expect(await failure(post("select shop::int from '/sales.csv'"))).toMatch(/^422 SQL_FAILED.*north/s)
    expect(await failure(post({ query: 'select 1' }))).toMatch(/^400 BAD_MESSAGE/)
    expect(await failure(post('select 1', { accept: 'text/html' }))).toMatch(/^406 .*text\/csv/)
  })

  test('are shortened, however large a value they quote', async () => {
    const response = await post("from read_csv(error(repeat('x', 1000000)))")
    const body = await response.text()
    expect(body.length).toBeLessThan(20_000)
    expect(JSON.parse(body).error.message).toMatch(/^x+… \(\d+ more characters\)$/)
  })

  test('an oversized body gets 413, with or without Content-Length, and a stalled one gets 408', async () => {
    lower(SQL_API, { bodyBytes: 100, uploadMs: 200 })
    expect(await failure(post(`select '${'x'.repeat(100)}'`))).toMatch(/^413 TOO_LARGE.* 100 bytes/)
    for (const [bytes, status] of [
      [101, 413],
      [10, 408],
    ] as const) {
      const asking = request(`${server.url}api/v1/sql`, {
        method: 'POST',
        headers: { authorization: bearer() },
      })
      asking.on('error', () => {}).write(' '.repeat(bytes))
      expect((await once(asking, 'response'))[0].statusCode).toBe(status)
      asking.destroy()
    }
  })

  test('a query that fails after its response has begun breaks the connection', async () => {
    lower(SQL_API, { heldBytes: 0 })
    const response = await paused("select shop::int from '/sales.csv'", 'application/json')
    expect(response.statusCode).toBe(200)
    let received = ''
    response.on('data', (chunk: Buffer) => (received += chunk.toString()))
    await expect(once(response, 'end')).rejects.toThrow('aborted')
    expect(() => JSON.parse(received)).toThrow(SyntaxError)
    expect(JSON.parse(`${received}}`)).toMatchObject({ error: { code: 'SQL_FAILED' } })
  })

  test('HTTP/1.0 gets only results whose length is known', async () => {
    const statusOf = async (sql: string): Promise<string> => {
      const body = JSON.stringify({ sql })
      const head = `Host: localhost\r\nAuthorization: ${bearer()}\r\nContent-Length: ${body.length}`
      const socket = connect(server.port, '127.0.0.1')
      socket.write(`POST /api/v1/sql HTTP/1.0\r\n${head}\r\n\r\n${body}`)
      return (await text(socket)).split(' ')[1]!
    }
    expect([await statusOf('select 1'), await statusOf('from range(100000)')]).toEqual(['200', '505'])
  })
})

describe('query processes', () => {
  // A query of an earlier test may still hold a slot, or have a job, while it is cancelled.
  beforeEach(async () => {
    await server[Symbol.asyncDispose]()
    server = await newServer()
    await waitFor('the end of earlier jobs', async () => (await runningJobs()) === 0)
  })

  test('a client that disconnects cancels its job, and the next query gets its slot', async () => {
    lower(SQL_API, { runningMax: 1, waitingMax: 1 })
    const leave = await endless()
    const asked = [post('select 1 as n'), post('select 1 as n')]
    const refused = await Promise.race(asked)
    expect([refused.status, refused.headers.get('retry-after')]).toEqual([429, '5'])
    leave()
    expect((await Promise.all(asked)).map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([
      200, 429,
    ])
    await waitFor('the end of the job', async () => (await runningJobs()) === 0)
  })

  test('a paused reader applies backpressure to its query, and later receives the full result', async () => {
    lower(SQL_API, { runningMax: 1, waitMs: 2_000 })
    const response = await paused(LARGE)
    expect(await failure(post('select 1'))).toMatch(/^429 BUSY.*none of them ended/)
    expect((await text(response)).split('\n')).toHaveLength(100_002)
    expect(await csv('select 1 as n')).toBe('n\n1\n')
  })

  test('when a query process dies, its response is aborted and the next query works', async () => {
    const response = await paused(LARGE)
    for (const pid of queryProcesses()) process.kill(pid, 'SIGKILL')
    await expect(text(response)).rejects.toThrow('aborted')
    expect(await csv('select 1 as n')).toBe('n\n1\n')
  })

  test('a query process that ignores a cancellation is killed', async () => {
    lower(SQL_API, { runningMax: 1, cancelMs: 100 })
    const before = queryProcesses()
    await using own = await newServer()
    expect((await post('select 1', { at: own })).status).toBe(200)
    const stopped = queryProcesses().find(pid => !before.includes(pid))!
    process.kill(stopped, 'SIGSTOP')
    await expect(post('select 1', { at: own, signal: AbortSignal.timeout(2_000) })).rejects.toThrow('timeout')
    expect((await post('select 1', { at: own })).status).toBe(200)
    expect(queryProcesses()).not.toContain(stopped)
  })

  test('a query process that exceeds its memory limit is killed, and the error names the limit', async () => {
    lower(SQL_API, { memoryBytes: 400 * 2 ** 20 })
    await using own = await newServer()
    const sql = "from read_csv('/' || md5(repeat('x', 600000000)) || '.csv')"
    expect(await failure(post(sql, { at: own }))).toMatch(/^422 TASK_MEMORY.*400 MiB/)
    expect((await post('select 1', { at: own })).status).toBe(200)
  })

  test('a query process that cannot start fails its query with the cause', async () => {
    lower(SQL_API, { runningMax: 1 })
    await using own = await newServer()
    const { execPath } = process
    process.execPath = `${execPath}-removed`
    const failed = await failure(post('select 1', { at: own })).finally(() => (process.execPath = execPath))
    expect(failed).toMatch(/^500 INTERNAL: .*could not start.*ENOENT/)
    expect((await post('select 1', { at: own })).status).toBe(200)
  })

  test('a query process is reused, exits when idle, and does not outlive the server', async () => {
    const before = queryProcesses()
    const started = (): number[] => queryProcesses().filter(pid => !before.includes(pid))
    {
      await using own = await newServer()
      for (const _ of [1, 2]) await post('select 1', { at: own })
      expect(started()).toHaveLength(1)
      lower(SQL_API, { idleMs: 1 })
      await post('select 1', { at: own })
      await waitFor('the end of the idle process', () => started().length === 0)
      await endless(own)
    }
    expect(started()).toEqual([])
    await waitFor('the end of the job', async () => (await runningJobs()) === 0)
  })
})
