import { silentLogger } from '../../base/index.ts'
import { checkedRuntimeEnv, checkOptimize } from '../../rdd/client.ts'
import { openAccess, type ClientOptions } from './client-access.ts'
import { Mesh, type MeshOptions } from './mesh.ts'

export interface AttachOptions extends ClientOptions, MeshOptions {}

/**
 * Attaches to a mesh as a client with the full API.
 * @throws UNREACHABLE, NOT_ADMITTED
 */
export async function attach(options: AttachOptions): Promise<Mesh> {
  // Validate before connecting, so that an error leaks no connection.
  checkedRuntimeEnv(options.runtimeEnv)
  checkOptimize(options.optimize)
  const { access, close } = await openAccess(options)
  const mesh = new Mesh(access, options.log ?? silentLogger, { ...options, onClose: close })
  mesh.start()
  return mesh
}
