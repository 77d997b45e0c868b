import { text as textOf } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import type { Peer } from '../../../../src/node/index.ts'
import { accessToken } from '../../../../src/web/access-token.ts'
import { HTTP_SERVER } from '../../../../src/web/config.ts'
import { startHttpServer, type HttpServer } from '../../../../src/web/http-server.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { waitFor } from '../../../support/wait-for.ts'
import { lower } from '../../../support/web/use-http-server.ts'
import { WebHdfsClient } from '../../../support/web/webhdfs-client.ts'

const NEVER = new AbortController().signal

async function start(): Promise<{ peer: Peer; server: HttpServer; client: WebHdfsClient }> {
  const stack = new AsyncDisposableStack()
  onTestFinished(() => stack.disposeAsync())
  const peer = stack.use(await InProcessMesh.start(1)).peers[0]!
  const server = stack.use(
    await startHttpServer({
      mesh: peer.mesh,
      meshId: peer.meshId,
      meshKey: () => peer.meshKey(),
      addresses: () => peer.listening(),
      at: { port: 0 },
      log: silentLogger,
      signal: NEVER,
    }),
  )
  return { peer, server, client: new WebHdfsClient(server.url, accessToken(peer.meshKey())) }
}

test('a draining server finishes a running upload, ends live streams, and refuses new requests as retryable', async () => {
  const { peer, server, client } = await start()
  const { fs } = peer.mesh
  const headers = { authorization: `Bearer ${client.token}` }
  const live = await fetch(`${server.url}api/v1/live`, { headers })
  const upload = client.upload('/f')
  upload.body.write('one\n')
  await waitFor('the lease', async () => (await fs.openWrites('/f')).length === 1)
  const drained = server.drain(NEVER)

  await expect(live.text()).rejects.toThrow('terminated')
  expect(await client.failure('PUT', '/d', 'MKDIRS')).toMatch(/^503 StandbyException: this peer is stopping/)
  const query = await fetch(`${server.url}api/v1/sql`, {
    method: 'POST',
    headers,
    body: '{"sql":"select 1"}',
  })
  expect([query.status, query.headers.get('retry-after')]).toEqual([503, '5'])
  expect((await fetch(`${server.url}readyz`)).status).toBe(503)

  upload.body.end('two\n')
  expect(await upload.status).toBe(201)
  await drained
  expect(await textOf(fs.get('/f'))).toBe('one\ntwo\n')
  expect(await fs.ls('/')).toMatchObject([{ name: 'f' }])
})

test('a draining server serves redirected uploads until its deadline, then cancels unfinished ones', async () => {
  lower(HTTP_SERVER, { lingerMs: 60_000 })
  const { peer, server, client } = await start()
  const redirect = await client.ask('PUT', '/f', 'CREATE', { redirect: 'manual' })
  const secondStep = (): Promise<Response> =>
    fetch(redirect.headers.get('location')!, { method: 'PUT', body: 'one\n' })
  const deadline = new AbortController()
  const drained = server.drain(deadline.signal)
  expect((await secondStep()).status).toBe(201)

  const stalled = client.upload('/g')
  stalled.body.write('lost')
  await waitFor('the lease', async () => (await peer.mesh.fs.openWrites('/g')).length === 1)
  deadline.abort()
  await drained
  expect(await stalled.status).toBe(403)
  expect((await secondStep()).status).toBe(503)
})
