import type { BrowserContextOptions, Page } from 'playwright-core'
import { afterAll, beforeAll } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import type { Mesh, PeerOptions } from '../../../src/node/index.ts'
import { accessToken, type Grant } from '../../../src/web/access-token.ts'
import { startHttpServer, type HttpServer, type HttpServerOptions } from '../../../src/web/http-server.ts'
import { InProcessMesh } from '../cluster/in-process-mesh.ts'
import { useBrowser } from './use-browser.ts'

export interface WebUi {
  readonly cluster: InProcessMesh
  /** The mesh API of the first peer, which serves the web UI. */
  readonly mesh: Mesh
  /** Ends with a slash. */
  readonly url: string
  /** The URL of a path, including the access token. `path` has no leading slash. */
  address(path: string, server?: HttpServer, grant?: Grant): string
  /** Opens the path in a new tab. */
  open(path: string, options?: BrowserContextOptions): Promise<Page>
  /** Starts another HTTP server, for example with `open: 'read'`. The caller disposes of it. */
  serve(options: Partial<HttpServerOptions>): Promise<HttpServer>
}

/** Peers in this process, an HTTP server that also runs SQL, and a browser, for all tests of a file. */
export function useWebUi(peers = 1, options: Omit<PeerOptions, 'dataDirectory'> = {}): WebUi {
  const stack = new AsyncDisposableStack()
  let cluster: InProcessMesh
  let first: HttpServer
  beforeAll(async () => {
    cluster = stack.use(await InProcessMesh.start(peers, options))
    first = stack.use(await serve({}))
  })
  afterAll(() => stack.disposeAsync())
  const open = useBrowser()

  async function serve(changes: Partial<HttpServerOptions>): Promise<HttpServer> {
    const peer = cluster.peers[0]!
    return await startHttpServer({
      mesh: peer.mesh,
      meshId: peer.meshId,
      meshKey: () => peer.meshKey(),
      addresses: () => peer.listening(),
      at: { port: 0 },
      log: silentLogger,
      signal: new AbortController().signal,
      ...changes,
    })
  }

  function address(path: string, { url } = first, grant?: Grant): string {
    return `${url}${path}${path.includes('?') ? '&' : '?'}token=${accessToken(cluster.peers[0]!.meshKey(), grant)}`
  }

  return {
    get cluster() {
      return cluster
    },
    get mesh() {
      return cluster.peers[0]!.mesh
    },
    get url() {
      return first.url
    },
    address,
    serve,
    open: async (path, context) => await open(address(path), context),
  }
}
