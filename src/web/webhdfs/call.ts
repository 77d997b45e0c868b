import { invalidPath, normalisePath } from '../../dht/client.ts'
import { refuseInternalPath } from '../../node/files/internal-paths.ts'
import type { Mesh } from '../../node/index.ts'
import type { Reply, RequestContext } from '../route.ts'
import { Parameters } from './parameters.ts'

export const PREFIX = '/webhdfs/v1'

/** One request of WebHDFS, as an operation sees it. */
export interface Call {
  readonly mesh: Mesh
  readonly fs: Mesh['fs']
  /** The decoded path in the mesh. */
  readonly path: string
  readonly query: Parameters
  readonly signal: AbortSignal
  readonly context: RequestContext
}

export type Operation = (call: Call) => Reply | Promise<Reply>

/** @throws INVALID_PATH, ACCESS_DENIED */
export function callOf(mesh: Mesh, context: RequestContext): Call {
  // The parsed URL would name another file: it turns backslashes into slashes.
  const [written = ''] = (context.request.url ?? '').split('?', 1)
  if (!`${written}/`.startsWith(`${PREFIX}/`)) throw invalidPath(written, `it must begin with ${PREFIX}`)
  const path = normalisePath(`/${decodeURIComponent(written.slice(PREFIX.length))}`)
  if (context.isRestricted) refuseInternalPath(path)
  return {
    mesh,
    fs: mesh.fs,
    path,
    query: new Parameters(context.url.searchParams),
    signal: context.signal,
    context,
  }
}
