import { afterAll, beforeAll, onTestFinished } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import type { Mesh } from '../../../src/node/index.ts'
import { accessToken } from '../../../src/web/access-token.ts'
import { startHttpServer } from '../../../src/web/http-server.ts'
import { InProcessMesh } from '../cluster/in-process-mesh.ts'
import { WebHdfsClient } from './webhdfs-client.ts'

/** One peer with its HTTP server in this process, for all tests of a file. */
export function useHttpServer(onOpen: (mesh: Mesh, client: WebHdfsClient) => void): void {
  const stack = new AsyncDisposableStack()
  beforeAll(async () => {
    const peer = stack.use(await InProcessMesh.start(1)).peers[0]!
    const { mesh, meshId } = peer
    const { signal } = new AbortController()
    const server = stack.use(
      await startHttpServer({
        mesh,
        meshId,
        meshKey: () => peer.meshKey(),
        addresses: () => peer.listening(),
        at: { port: 0 },
        log: silentLogger,
        signal,
      }),
    )
    onOpen(mesh, new WebHdfsClient(server.url, accessToken(peer.meshKey())))
  })
  afterAll(() => stack.disposeAsync())
}

/** Changes limits until the test ends, so that it need not wait a minute or open a thousand connections. */
export function lower<Limits extends object>(
  limits: Limits,
  values: Partial<Record<keyof Limits, number>>,
): void {
  const before = { ...limits }
  Object.assign(limits, values)
  onTestFinished(() => void Object.assign(limits, before))
}
