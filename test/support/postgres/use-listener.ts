import { Client } from 'pg'
import { afterAll, beforeAll, onTestFinished } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import type { Peer, PeerOptions } from '../../../src/node/index.ts'
import { connectReaderAdmin } from '../../../src/node/readers.ts'
import { PostgresListener } from '../../../src/postgres/listener.ts'
import { verifierOf } from '../../../src/postgres/scram.ts'
import { accessToken } from '../../../src/web/access-token.ts'
import { startHttpServer } from '../../../src/web/http-server.ts'
import { QueryPool } from '../../../src/queries/query-pool.ts'
import { ResultCache } from '../../../src/queries/result-cache.ts'
import { InProcessMesh } from '../cluster/in-process-mesh.ts'

type Setup = Pick<PeerOptions, 'memoryBytes'> & { peers?: number; cachesResults?: boolean }

/** A peer in this process with both of its servers, for all tests of a file. */
export function useListener({ peers = 1, cachesResults = false, ...options }: Setup = {}) {
  const stack = new AsyncDisposableStack()
  let peer: Peer
  let listener: PostgresListener
  let keyFile: string
  const server = {
    port: 0,
    httpUrl: '',
    /** That of a second HTTP server, which has no result cache. */
    uncachedUrl: '',
    others: [] as Peer[],
    /** The lines of the log, as JSON. */
    logged: [] as string[],
    get peer() {
      return peer
    },
    get listener() {
      return listener
    },
    url: (user = 'read.never', password = accessToken(peer.meshKey(), { scope: 'read' })) =>
      `postgresql://${user}:${password}@127.0.0.1:${server.port}/shoal`,
    async addReader(name: string, password: string, tables: string[]) {
      await using admin = await server.admin()
      await admin.change({
        type: 'add-reader',
        reader: { name, tables, verifier: await verifierOf(password) },
      })
    },
    admin: () => connectReaderAdmin({ peer: peer.addresses()[0]!, keyFile }),
  }
  beforeAll(async () => {
    const mesh = stack.use(await InProcessMesh.start(peers, { ...options, allowChaos: true }))
    peer = mesh.peers.at(-1)!
    server.others = mesh.peers.slice(0, -1)
    const directory = mesh.dataDirectory(peer)
    keyFile = `${directory}/mesh.key`
    const parts = {
      queries: stack.use(new QueryPool(peer.queryHost)),
      results: cachesResults ? new ResultCache(peer.revisions) : undefined,
      readers: peer.readers,
      meshKey: () => peer.meshKey(),
      addresses: () => peer.listening(),
      log: { ...silentLogger, info: (fields: object) => void server.logged.push(JSON.stringify(fields)) },
    }
    const at = { host: '127.0.0.1', port: 0 }
    const { signal } = new AbortController()
    const http = { ...parts, mesh: peer.mesh, meshId: peer.meshId, at, signal }
    server.uncachedUrl = stack.use(await startHttpServer({ ...http, results: undefined })).url
    server.httpUrl = stack.use(await startHttpServer(http)).url
    listener = stack.use(new PostgresListener({ ...parts, directory, revisions: peer.revisions }))
    server.port = await listener.listen(at)
  })
  afterAll(() => stack.disposeAsync())
  return server
}

/** Changes some limits for one test. */
export function override(limits: object, values: object): void {
  const before = { ...limits }
  Object.assign(limits, values)
  onTestFinished(() => void Object.assign(limits, before))
}

/** A connection of node-postgres for one test. Its values are the server's text. */
export async function connectTo(url: string, database?: string) {
  const connectionString = database === undefined ? url : new URL(database, url).href
  const client = new Client({ connectionString, types: { getTypeParser: () => String } })
  const ended = new Promise<Error>(resolve => client.on('error', resolve))
  await client.connect()
  onTestFinished(() => client.end())
  const result = (text: string, values: unknown[] = []) => client.query({ text, values, rowMode: 'array' })
  return {
    client,
    ended,
    result,
    /** The values of all rows, in one list. */
    values: async (text: string, values?: unknown[]) => (await result(text, values)).rows.flat(),
    sqlstate: (text: string, values?: unknown[]) =>
      result(text, values).then(
        () => 'no error',
        error => error.code,
      ),
  }
}
