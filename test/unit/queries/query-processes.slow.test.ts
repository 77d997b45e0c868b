import { existsSync, watch, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, test, vi } from 'vitest'
import { METERS } from '../../../src/node/index.ts'
import { SQL_API } from '../../../src/queries/config.ts'
import { filePrefixOf } from '../../../src/queries/messages.ts'
import { QueryProcess } from '../../../src/queries/query-process.ts'
import { ATTEMPT } from '../../../src/sql/serving.ts'
import { accessToken } from '../../../src/web/access-token.ts'
import { connectTo, override, useListener } from '../../support/postgres/use-listener.ts'
import { childrenOf } from '../../support/processes.ts'

const server = useListener()
let literal = 1_000

beforeAll(async () => {
  await server.peer.mesh.execute('create table numbers as select i::int as n from range(100) r(i)')
  await server.listener.warmUp()
}, 120_000)

function queryProcesses(): number[] {
  return childrenOf(process.pid, 'query-main')
}

/** A new text, whose answer is 100. */
function smallQuery(): string {
  return `select count(*) as total from numbers where n <> ${literal++}`
}

async function pathOf(sql: string): Promise<'job' | 'short'> {
  const listed = async () => (await server.peer.mesh.jobs()).filter(({ query }) => query?.text === sql)
  await expect.poll(listed, { timeout: 30_000 }).toHaveLength(1)
  return (await listed())[0]!.small === undefined ? 'job' : 'short'
}

function post(sql: string): Promise<Response> {
  const headers = { authorization: `Bearer ${accessToken(server.peer.meshKey())}`, accept: 'text/csv' }
  return fetch(`${server.httpUrl}api/v1/sql`, { method: 'POST', headers, body: JSON.stringify({ sql }) })
}

/** Kills the only query process once it has been given the request, and before it can answer. */
async function withDeath<T>(request: () => Promise<T>): Promise<T> {
  await expect.poll(queryProcesses).toHaveLength(1)
  expect((await post('select 1')).status).toBe(200)
  const [pid] = queryProcesses()
  process.kill(pid!, 'SIGSTOP')
  using run = vi.spyOn(QueryProcess.prototype, 'run')
  const answer = request()
  await expect.poll(() => run.mock.calls.length).toBe(1)
  process.kill(pid!, 'SIGKILL')
  return await answer
}

test('the first queries of a listener start no process, and the warm-up is not in the history', async () => {
  const [queries, analyzers] = [queryProcesses(), childrenOf(process.pid, 'analyzer-main')]
  expect([queries.length, analyzers.length]).toEqual([1, 1])
  for (const database of ['shoal', 'shoal_pg']) {
    const sql = smallQuery()
    expect(await (await connectTo(server.url(), database)).values(sql)).toEqual(['100'])
    expect(await pathOf(sql)).toBe('short')
  }
  expect([queryProcesses(), childrenOf(process.pid, 'analyzer-main')]).toEqual([queries, analyzers])
  const texts = (await server.peer.mesh.jobs()).flatMap(({ query }) => query?.text ?? [])
  expect(texts.filter(text => !/numbers|range/.test(text))).toEqual([])
  expect((await METERS.get(server.peer.mesh)!.read(AbortSignal.timeout(30_000))).smallQueries).toBe(2)
})

test('the last process outlasts its idle time, and is replaced once it has died', async () => {
  override(SQL_API, { idleMs: 1 })
  const { values } = await connectTo(server.url())
  await Promise.all([values(smallQuery()), post(smallQuery())])
  await expect.poll(queryProcesses).toHaveLength(1)
  const [pid] = queryProcesses()
  await values(smallQuery())
  expect(queryProcesses()).toEqual([pid])

  const left = join(server.peer.queryHost.disk.cacheDirectory, `${filePrefixOf(pid)}left`)
  writeFileSync(left, '')
  process.kill(pid!, 'SIGKILL')
  await expect.poll(() => queryProcesses().filter(each => each !== pid)).toHaveLength(1)
  await expect.poll(() => existsSync(left)).toBe(false)
  expect(await values(smallQuery())).toEqual(['100'])
  expect(queryProcesses()).toHaveLength(1)
})

test("a small query's files are in its peer's cache directory", async () => {
  const { cacheDirectory } = server.peer.queryHost.disk
  const prefix = filePrefixOf(queryProcesses()[0])
  const names = new Set<string>()
  const watcher = watch(cacheDirectory, (_, name) => names.add(name!))
  try {
    await (await connectTo(server.url())).values(smallQuery())
    await expect.poll(() => names.values().some(name => name.startsWith(prefix))).toBe(true)
  } finally {
    watcher.close()
  }
})

test.each(['shoal', 'shoal_pg'])('a query in %s whose process dies runs again as a job', async database => {
  const { values } = await connectTo(server.url(), database)
  const sql = smallQuery()
  expect(await withDeath(() => values(sql))).toEqual(['100'])
  expect(await pathOf(sql)).toBe('job')
})

test('a statement that may have written is not repeated', async () => {
  const response = await withDeath(() => post('insert into numbers values (100)'))
  expect(await response.text()).toContain('may or may not have taken effect')
  expect(await (await post(smallQuery())).text()).toBe('total\n100\n')
})

test("a small query is a job while the peer's memory has no room for it", async () => {
  const { values } = await connectTo(server.url())
  const paths = []
  for (const spareBytes of [ATTEMPT.memoryBytes - 1, ATTEMPT.memoryBytes]) {
    using _ = vi.spyOn(server.peer.queryHost, 'spareBytes').mockReturnValue(spareBytes)
    const sql = smallQuery()
    expect(await values(sql)).toEqual(['100'])
    paths.push(await pathOf(sql))
  }
  expect(paths).toEqual(['job', 'short'])
})
