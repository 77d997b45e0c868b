import { request } from 'node:http'
import { connect, type Socket } from 'node:net'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { SQL_API } from '../../../../src/queries/config.ts'
import { HTTP_SERVER } from '../../../../src/web/config.ts'
import { loginTicket, accessToken, type Grant } from '../../../../src/web/access-token.ts'
import {
  allRoutes,
  startHttpServer,
  type HttpServer,
  type HttpServerOptions,
} from '../../../../src/web/http-server.ts'
import { QueryPool } from '../../../../src/queries/query-pool.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { lower } from '../../../support/web/use-http-server.ts'
import { waitFor } from '../../../support/wait-for.ts'

const KEY = Buffer.alloc(32, 7)
const TOKEN = accessToken(KEY)
const BEARER = { authorization: `Bearer ${TOKEN}` }
const stop = new AbortController()
let mesh: InProcessMesh
let server: HttpServer

beforeAll(async () => {
  mesh = await InProcessMesh.start(1)
  server = await openAnother()
})

afterAll(async () => {
  stop.abort()
  await server[Symbol.asyncDispose]()
  await mesh[Symbol.asyncDispose]()
})

async function openAnother(options: Partial<HttpServerOptions> = {}): Promise<HttpServer> {
  const [peer] = mesh.peers
  return await startHttpServer({
    mesh: peer!.mesh,
    meshId: peer!.meshId,
    meshKey: () => KEY,
    addresses: () => [],
    log: silentLogger,
    signal: stop.signal,
    ...options,
  })
}

interface Said {
  status: number
  headers: Record<string, string | string[] | undefined>
  text: string
}

/** `fetch` sets Host, Origin and Connection by itself. */
async function ask(
  path: string,
  headers: Record<string, string> = {},
  method = 'GET',
  port = server.port,
): Promise<Said> {
  const { promise, resolve, reject } = Promise.withResolvers<Said>()
  request({ host: '127.0.0.1', port, path, method, headers, agent: false }, response => {
    const chunks: Buffer[] = []
    response.on('data', (chunk: Buffer) => chunks.push(chunk))
    response.on('end', () =>
      resolve({
        status: response.statusCode!,
        headers: response.headers,
        text: Buffer.concat(chunks).toString(),
      }),
    )
  })
    .on('error', reject)
    .end()
  return await promise
}

test('only the health checks need no token', async () => {
  expect(await ask('/healthz')).toMatchObject({ status: 200, text: 'ok\n' })
  expect(await ask('/readyz')).toMatchObject({ status: 200, text: 'ready\n' })
  expect((await ask('/anything')).status).toBe(401)
  expect((await ask('/healthz', {}, 'POST')).status).toBe(401)
})

test('the token is accepted as a bearer token, Basic password or query parameter; a wrong one is not', async () => {
  const basic = (password: string): string => `Basic ${Buffer.from(`me:${password}`).toString('base64')}`
  expect((await ask('/nowhere', BEARER)).status).toBe(404)
  expect((await ask('/nowhere', { authorization: basic(TOKEN) })).status).toBe(404)
  expect((await ask(`/nowhere?token=${TOKEN}`)).status).toBe(404)
  expect((await ask(`/nowhere?delegation=${TOKEN}`)).status).toBe(404)
  expect((await ask('/nowhere', { authorization: `Bearer ${TOKEN}0` })).status).toBe(401)
  expect((await ask('/nowhere', { authorization: basic('') })).status).toBe(401)
  expect((await ask('/nowhere?token=')).status).toBe(401)
})

test('a token in the URL sets a cookie and redirects without it; a login ticket works only once', async () => {
  const html = { accept: 'text/html,*/*' }
  const came = await ask(`//jobs?t=1&token=${TOKEN}`, html)
  expect(came).toMatchObject({ status: 303, headers: { location: '/jobs?t=1' } })
  const cookie = came.headers['set-cookie']![0]!
  expect(cookie).toMatch(/; HttpOnly; SameSite=Lax$/)
  const own = { cookie: `other=1; ${cookie.split(';')[0]!}` }
  expect((await ask('/nowhere', own)).status).toBe(404)
  // Forms and images of other pages bring the cookie, but no header.
  expect((await ask('/nowhere', own, 'POST')).status).toBe(403)
  expect((await ask('/nowhere', { ...own, 'x-shoal': '1' }, 'POST')).status).toBe(404)

  const ticket = loginTicket(KEY, Date.now())
  expect((await ask(`/?token=${ticket}`, html)).headers['set-cookie']).toEqual([cookie])
  expect((await ask(`/?token=${ticket}`, html)).status).toBe(401)
  expect((await ask(`/?token=${loginTicket(KEY, Date.now() - HTTP_SERVER.ticketMs)}`, html)).status).toBe(401)
  expect((await ask(`/?token=${loginTicket(Buffer.alloc(32), Date.now())}`, html)).status).toBe(401)
})

test('a request with an unknown Host or a foreign Origin is rejected, even with the token', async () => {
  expect((await ask('/healthz', { host: 'elsewhere.example' })).status).toBe(403)
  expect((await ask('/nowhere', { ...BEARER, host: '10.1.2.3:4040' })).status).toBe(403)
  expect((await ask('/nowhere', { ...BEARER, host: 'LOCALHOST:1' })).status).toBe(404)
  expect((await ask('/nowhere', { ...BEARER, origin: 'http://elsewhere.example' }, 'PUT')).status).toBe(403)
})

test('an open server allows anonymous reads but not writes, and accepts a configured host name', async () => {
  await using open = await openAnother({ open: 'read', hosts: ['Shoal.example'] })
  expect((await ask('/nowhere', { host: 'shoal.example' }, 'GET', open.port)).status).toBe(404)
  expect((await ask('/nowhere', {}, 'PUT', open.port)).status).toBe(401)
})

test('every route that is not a read needs the token and passes the Origin check', async () => {
  await using queries = new QueryPool()
  await using open = await openAnother({ open: 'read' })
  const routes = allRoutes({
    mesh: mesh.peers[0]!.mesh,
    ticket: () => '',
    queries,
    addresses: () => [],
    meshKey: () => KEY,
    log: silentLogger,
  }).filter(({ method }) => method !== 'GET')
  expect(routes.map(({ path }) => path)).toContain('/api/v1/sql')
  const { headers } = await ask(`/?token=${TOKEN}`, { accept: 'text/html' }, 'GET', open.port)
  const cookie = headers['set-cookie']![0]!.split(';')[0]!
  const origin = 'http://elsewhere.example'
  for (const { method, path } of routes) {
    const statuses = []
    for (const sent of [{}, { cookie }, { cookie, 'x-shoal': '1', origin }, { ...BEARER, origin }])
      statuses.push((await ask(path.replaceAll(/\*|:\w+/g, 'x'), sent, method, open.port)).status)
    expect(statuses, `${method} ${path}`).toEqual([401, 403, 403, 403])
  }
})

/** The routes that do not need the full token. All others must reject a scoped token. */
const OPEN_ROUTES = ['GET /healthz', 'GET /readyz']
const METRICS_ROUTES = [...OPEN_ROUTES, 'GET /metrics']
const READ_ROUTES = [
  ...METRICS_ROUTES,
  ...['/', '/jobs', '/jobs/*', '/files', '/files/*', '/sql', '/how', '/how/*', '/page/*'].map(
    path => `GET ${path}`,
  ),
  ...['mesh', 'history', 'placement', 'jobs', 'jobs/*', 'cached', 'live'].map(path => `GET /api/v1/${path}`),
  ...['runs/*', 'schedules', 'streams', 'files', 'files/locate', 'files/head', 'files/target', 'trash'].map(
    path => `GET /api/v1/${path}`,
  ),
  ...['sql', 'tables', 'files/preview'].map(path => `POST /api/v1/${path}`),
  'GET /api/v1/step-profile',
  'GET /streams/*',
  'GET /webhdfs/v1',
  'GET /webhdfs/v1/*',
]

test('each scope grants access to exactly its routes, as a token and as a cookie', async () => {
  // Authorized queries get status 429, and start no process.
  lower(SQL_API, { runningMax: 0, waitingMax: 0 })
  await using queries = new QueryPool()
  // `fetch` refuses port 4045, which is among the default ones.
  await using closed = await openAnother({ at: { port: 0 } })
  await using open = await openAnother({ at: { port: 0 }, open: 'read' })
  const parts = { ticket: () => '', queries, addresses: () => [], meshKey: () => KEY, log: silentLogger }
  const routes = allRoutes({ mesh: mesh.peers[0]!.mesh, ...parts })
  const opened = async (headers: Record<string, string>, { url } = closed): Promise<string[]> => {
    const names = []
    for (const { method, path } of routes) {
      const { status, body } = await fetch(new URL(path.replaceAll(/\*|:\w+/g, 'x'), url), {
        method,
        headers,
      })
      await body?.cancel()
      if (status !== 401 && status !== 403) names.push(`${method} ${path}`)
    }
    return names.sort()
  }
  const expiresMs = Date.now() + 3_600_000
  const cases: [Grant, string[]][] = [
    [{ scope: 'full' }, routes.map(({ method, path }) => `${method} ${path}`)],
    [{ scope: 'read' }, READ_ROUTES],
    [{ scope: 'metrics', expiresMs }, METRICS_ROUTES],
    [{ scope: 'read', expiresMs: 1 }, OPEN_ROUTES],
  ]
  const [name] = (await logIn(TOKEN))!.split('=')
  for (const [grant, expected] of cases) {
    const token = accessToken(KEY, grant)
    expect(await opened({ authorization: `Bearer ${token}` }), token).toEqual(expected.toSorted())
    expect(await opened({ cookie: `${name}=${token}`, 'x-shoal': '1' }), token).toEqual(expected.toSorted())
  }
  expect(await opened({}, open)).toEqual(READ_ROUTES.filter(route => route.startsWith('GET')).sort())
})

/** @returns the cookie that a browser gets for a token or ticket */
async function logIn(token: string): Promise<string | undefined> {
  const { headers } = await ask(`/?token=${token}`, { accept: 'text/html' })
  return headers['set-cookie']?.[0]?.split(';')[0]
}

test('a token with an altered scope or expiry is rejected, and an expired one reports its expiry', async () => {
  const expired = accessToken(KEY, { scope: 'read', expiresMs: 1_000 })
  expect(await ask(`/metrics?token=${expired}`)).toMatchObject({
    status: 401,
    text: expect.stringContaining('expired at 1970-01-01T00:00:01.000Z'),
  })
  const metrics = accessToken(KEY, { scope: 'metrics' })
  const edited = [
    expired.replace('1000', 'never'),
    metrics.replace('metrics', 'read'),
    metrics.replace('metrics', 'full'),
    metrics.slice(-32),
    accessToken(Buffer.alloc(32), { scope: 'read' }),
  ]
  for (const token of edited) expect((await ask(`/metrics?token=${token}`)).status, token).toBe(401)
  expect(await logIn(metrics)).toBeUndefined()
  expect(await logIn(expired)).toBeUndefined()
})

test("a read token's cookie and ticket keep its scope and expiry, and key rotation ends its stream", async () => {
  let key = KEY
  await using other = await openAnother({ at: { port: 0 }, meshKey: () => key })
  const token = accessToken(KEY, { scope: 'read', expiresMs: Date.now() + 3_600_000 })
  const cookie = await logIn(token)
  expect(cookie?.split('=')[1]).toBe(token)
  const { body } = await fetch(`${other.url}api/v1/live?token=${token}`)
  let heard = ''
  for await (const text of body!.pipeThrough(new TextDecoderStream())) {
    heard += text
    if (heard.includes('"scope":"read"')) key = Buffer.alloc(32, 8)
  }
  const ticket = /"ticket":"(.*?)"/.exec(heard)![1]!
  expect(await logIn(ticket.replace(/^read\.\d+\./, ''))).toBeUndefined()
  expect(await logIn(ticket)).toBe(cookie)
  expect((await ask(`/?token=${token}`, {}, 'GET', other.port)).status).toBe(401)
})

test('after the mesh key is rotated, only the new token is accepted', async () => {
  let key = KEY
  await using other = await openAnother({ meshKey: () => key })
  expect((await ask('/nowhere', BEARER, 'GET', other.port)).status).toBe(404)
  key = Buffer.alloc(32, 8)
  expect((await ask('/nowhere', BEARER, 'GET', other.port)).status).toBe(401)
  expect((await ask(`/nowhere?token=${accessToken(key)}`, {}, 'GET', other.port)).status).toBe(404)
})

test('a port in use is skipped, and the previously used port is tried first', async () => {
  const second = await openAnother({ preferredPort: server.port })
  expect(second.port).not.toBe(server.port)
  await second[Symbol.asyncDispose]()
  await using again = await openAnother({ preferredPort: second.port })
  expect(again.port).toBe(second.port)
})

test('an oversized header, a non-HTTP request and an absolute request URL are rejected', async () => {
  expect((await ask('/healthz', { filler: 'x'.repeat(HTTP_SERVER.headerBytes) })).status).toBe(431)
  expect(await raw('hello\r\n\r\n')).toMatch(/^HTTP\/1.1 400 /)
  expect(await raw('GET http://elsewhere.example/ HTTP/1.1\r\nHost: localhost\r\n\r\n')).toMatch(
    /^HTTP\/1.1 400 /,
  )
})

test('a badly encoded path gets 400, a GET with a body 413, and too many pipelined requests 429', async () => {
  expect(await ask('/100%', BEARER)).toMatchObject({ status: 400 })
  expect(await ask('/healthz', { 'content-length': '1000000000' })).toMatchObject({ status: 413 })
  const answers = await raw(
    'GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(HTTP_SERVER.requestsMax + 5),
  )
  expect(answers.match(/(?<=HTTP\/1.1 )\d+/g)!.join(' ')).toBe(`${'200 '.repeat(HTTP_SERVER.requestsMax)}429`)
})

test('a request whose headers time out gets 408', async () => {
  lower(HTTP_SERVER, { headerMs: 100 })
  await using hasty = await openAnother()
  expect(await raw('GET /healthz HTTP/1.1\r\n', hasty.port)).toMatch(/^HTTP\/1.1 408 /)
})

test('at the connection limit, requests get 503 but health checks succeed', async () => {
  lower(HTTP_SERVER, { admittedConnectionsMax: 0 })
  await using full = await openAnother()
  expect((await ask('/nowhere', BEARER, 'GET', full.port)).status).toBe(503)
  expect((await ask('/healthz', {}, 'GET', full.port)).status).toBe(200)
})

async function raw(text: string, port = server.port): Promise<string> {
  const socket = connect(port, '127.0.0.1')
  socket.write(text)
  const chunks: Buffer[] = []
  for await (const chunk of socket) chunks.push(chunk as Buffer)
  return Buffer.concat(chunks).toString()
}

test('stalled connections neither block new clients nor evict authenticated connections', async () => {
  const guest = connect(server.port, '127.0.0.1')
  let heard = ''
  guest.on('data', (chunk: Buffer) => (heard += chunk.toString()))
  const knock = `GET /nowhere HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${TOKEN}\r\n\r\n`
  guest.write(knock)
  await waitFor('an answer', () => heard.includes(' 404 '))

  const hanging: Socket[] = []
  let closed = 0
  for (let i = 0; i < HTTP_SERVER.pendingConnectionsMax + 20; i++) {
    const socket = connect(server.port, '127.0.0.1').on('error', () => {})
    socket.on('close', () => closed++)
    socket.write('GET / HTTP/1.1\r\n')
    hanging.push(socket)
  }
  await waitFor('the oldest to be closed', () => closed >= 20)
  expect(await ask('/healthz')).toMatchObject({ status: 200 })
  heard = ''
  guest.write(knock)
  await waitFor('another answer', () => heard.includes(' 404 '))
  expect(closed).toBeLessThan(HTTP_SERVER.pendingConnectionsMax)
  for (const socket of [guest, ...hanging]) socket.destroy()
})
