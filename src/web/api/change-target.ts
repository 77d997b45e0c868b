import { ignoring } from '../../base/index.ts'
import { normalisePath } from '../../dht/client.ts'
import type { Mesh } from '../../node/index.ts'
import { refusalOf } from '../protected-paths.ts'
import type { ChangeTarget } from './api-types.ts'

/** What is at a path, and why the web UI may not write, move or remove it, if it may not. @throws INVALID_PATH */
export async function changeTarget({ fs }: Mesh, given: string, signal: AbortSignal): Promise<ChangeTarget> {
  const path = normalisePath(given)
  const entry = await fs.stat(path, { signal }).catch(ignoring('NOT_FOUND', 'NOT_A_DIRECTORY'))
  const refusal = await refusalOf(fs, path, signal)
  return { ...(entry !== undefined && { entry }), ...(refusal !== undefined && { refusal }) }
}
