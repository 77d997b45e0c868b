import { gzipSync } from 'node:zlib'
import { readFile } from 'node:fs/promises'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { collect } from '../../../../../src/base/index.ts'
import { FileClient } from '../../../../../src/dht/index.ts'
import { serveFindFiles } from '../../../../../src/node/client/files/file-search.ts'
import { MeshFiles } from '../../../../../src/node/client/files/mesh-files.ts'
import { Database } from '../../../../../src/sql/duckdb/database.ts'
import { filesSource } from '../../../../../src/sql/sources/files-source.ts'
import { DhtMesh } from '../../../../support/dht/dht-mesh.ts'
import { newConnection } from '../../../../support/sql/new-connection.ts'

const LONG = Buffer.from(Array.from({ length: 60_000 }, (_, line) => `${line}\n`).join(''))
const connection = newConnection()
let mesh, database, barriers

beforeAll(async () => {
  mesh = await DhtMesh.start(['ada'])
  database = await Database.open({})
  const { transport, ports } = mesh.peers.get('ada')
  barriers = vi.spyOn(ports, 'readBarrier')
  serveFindFiles(transport, ports.readBarrier)
  const client = mesh.client('ada')
  const parquet = database.newPath()
  await database.run(`COPY (SELECT hash(range) AS h FROM range(20000)) TO '${parquet}' (format parquet)`)
  for (const name of ['a.parquet', 'b', '_hidden'])
    await client.put(`/parts/${name}`, await readFile(parquet), { parents: true, format: 'binary' })
  await client.put('/tiny.csv', 'a,b\n1,2\n3,4\n')
  await client.put('/text/long', LONG, { parents: true, partitionBytes: 100_000 })
  await client.put('/text/packed', gzipSync('some text\n'), { format: 'binary' })
  await client.put('/text/void', '')
})

afterAll(async () => {
  await database[Symbol.asyncDispose]()
  await mesh[Symbol.asyncDispose]()
})

function connect() {
  const requests = []
  const port = mesh.port('ada')
  const call = async (type, head, options) => {
    requests.push(type.name)
    return await port.call(type, head, options)
  }
  return {
    requests,
    resolver: new MeshFiles(new FileClient({ call }), { callAttached: call }, 'session', {}),
  }
}

test('a query finds and samples a small file with one request and one read barrier', async () => {
  const { resolver, requests } = connect()
  barriers.mockClear()
  const source = await filesSource(
    { paths: ['/tiny.csv'] },
    { resolver, connection, database, warn: vi.fn() },
  )
  const columns = await source.columns({ runsJobs: false, options: {} })
  expect(columns.map(({ name }) => name)).toEqual(['a', 'b'])
  expect(requests).toEqual(['node.files.find'])
  expect(barriers).toHaveBeenCalledOnce()
})

test('resolving a Parquet folder needs no request after the lookup', async () => {
  const { resolver, requests } = connect()
  const source = await filesSource({ paths: ['/parts'] }, { resolver, connection, database, warn: vi.fn() })
  const { relation } = await source.relation({ runsJobs: false, options: {} })
  expect(relation).toMatchObject({ scan: { files: [{ path: '/parts/a.parquet' }, { path: '/parts/b' }] } })
  expect(requests.slice(requests.indexOf('node.files.find'))).toEqual(['node.files.find'])
})

test('reads return the right bytes inside, across and beyond the sampled range', async () => {
  const { resolver } = connect()
  const [file] = await resolver.resolveFiles(['/text/long'], { isSampled: true })
  for (const [start, end] of [
    [0, 9],
    [100_000, 200_000],
    [200_000, LONG.length],
  ]) {
    const read = await collect(resolver.readStored(file, start, end), Infinity)
    expect(LONG.subarray(start, end).equals(read)).toBe(true)
  }
})

test('files that have not changed are not read again, and a replaced one is', async () => {
  const { resolver } = connect()
  const first = await resolver.resolveFiles(['/text'])
  expect(first.map(({ packed }) => packed)).toEqual([false, true, false])
  using reads = vi.spyOn(mesh.peers.get('ada').store, 'read')
  expect(await resolver.resolveFiles(['/text'])).toEqual(first)
  expect(reads).not.toHaveBeenCalled()
  await mesh.client('ada').put('/text/packed', 'plain\n', { overwrite: true })
  expect((await resolver.resolveFiles(['/text'])).map(({ packed }) => packed)).toEqual([false, false, false])
})

test('a missing path is reported, with a hint if it exists on this machine', async () => {
  const { resolver } = connect()
  await expect(resolver.resolveFiles(['/gone/*'])).rejects.toThrow('nothing matches /gone/*')
  await expect(resolver.resolveFiles([import.meta.filename])).rejects.toThrow('there is one on this machine')
})

test.each(['/parts', '/parts/*', '/parts/**'])('each search of %s reports hidden data', async pattern => {
  const { resolver } = connect()
  const onSkipped = vi.fn()
  await resolver.resolveFiles([pattern], { onSkipped })
  await resolver.resolveText([pattern], 1, { onSkipped })
  await (await resolver.versionsOf(pattern)).list(pattern, { onSkipped })
  expect(onSkipped.mock.calls.flat()).toEqual(Array(3).fill('/parts/_hidden'))
})

test('a restricted reader is not told of hidden files in internal directories', async () => {
  await mesh.client('ada').put('/.sessions/other/_private', 'x', { parents: true })
  const { resolver } = connect()
  const onSkipped = vi.fn()
  resolver.restrict()
  expect(await resolver.resolveFiles(['/.sessions/other'], { onSkipped })).toEqual([])
  expect(onSkipped).not.toHaveBeenCalled()
})
