import { checkOptions, directCaller, RUNTIME_ENV_OPTIONS, type OptionNames } from '../../rdd/client.ts'
import { attach, type AttachOptions } from './attach.ts'
import { findMesh, type MeshPlace } from './find-mesh.ts'
import type { Mesh } from './mesh.ts'

export interface ConnectOptions extends MeshPlace, Omit<AttachOptions, 'peers' | 'meshKey'> {}

const CONNECT_OPTIONS = {
  peer: true,
  keyFile: true,
  from: true,
  name: true,
  timeoutMs: true,
  waitMs: true,
  defaultPartitions: true,
  speculation: true,
  globals: true,
  runtimeEnv: RUNTIME_ENV_OPTIONS,
  log: true,
  signal: true,
  onWaiting: true,
  onStale: true,
  onLocalFile: true,
  onTaskOutput: true,
  onWarning: true,
} satisfies OptionNames<ConnectOptions>

/**
 * Attaches this program to a running mesh.
 * @throws NOT_A_MESH when none is found, UNREACHABLE when no peer of it answers, NOT_ADMITTED when the key is not its key.
 */
export async function connect(options: ConnectOptions = {}): Promise<Mesh> {
  const given = { ...options }
  checkOptions('connect', directCaller(connect), options, CONNECT_OPTIONS, given.onWarning)
  return await attach({ ...given, ...(await findMesh(given)) })
}
