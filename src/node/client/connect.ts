import { requireNode } from '../../base/process/runtime.ts'
import { invalidOption } from '../../base/index.ts'
import {
  checkedRuntimeEnv,
  checkOnWarning,
  checkOptions,
  RUNTIME_ENV_OPTIONS,
  type OptionNames,
  type RuntimeEnvOptions,
} from '../../rdd/client.ts'
import { currentNamed } from '../run-identity.ts'
import { attach, type AttachOptions } from './attach.ts'
import { findMesh, type MeshLocation } from './find-mesh.ts'
import type { Mesh } from './mesh.ts'

/** The options of {@link connect}. An unknown option is an error, PLAN_INVALID, here and in all methods. */
export interface ConnectOptions extends MeshLocation, Omit<AttachOptions, 'peers' | 'meshKey'> {}

const CONNECT_OPTIONS = {
  peer: true,
  keyFile: true,
  from: true,
  name: true,
  timeoutMs: true,
  waitMs: true,
  defaultPartitions: true,
  speculation: true,
  optimize: true,
  integers: true,
  globals: true,
  runtimeEnv: RUNTIME_ENV_OPTIONS,
  log: true,
  signal: true,
  onWaiting: true,
  onStale: true,
  onLocalFile: true,
  onTaskOutput: true,
  onProfile: true,
  onWarning: true,
} satisfies OptionNames<ConnectOptions>

/**
 * Connects to a running mesh. It finds the mesh through the options `peer` and `keyFile`, or else `SHOAL_PEER` and
 * `SHOAL_KEY`, or else a `.shoal` directory in the working directory or above it. Close the client with `await using`
 * or {@link Mesh.close}.
 * @throws NOT_A_MESH if no mesh is found, UNREACHABLE if no peer answers, NOT_ADMITTED if the key is wrong
 * @example
 * const client = await connect({ name: 'report' })
 * await client.range(5).sum() // → 10
 * await client.close()
 */
export async function connect(options: ConnectOptions = {}): Promise<Mesh> {
  requireNode('connect to a mesh')
  checkOptions('connect', options, CONNECT_OPTIONS)
  checkOnWarning(options)
  const given = { ...options }
  return await attach({
    ...given,
    runtimeEnv: withNamedVariables(given.runtimeEnv),
    ...(await findMesh(given)),
  })
}

/**
 * `SHOAL_ENV_VARS=A,B` names variables for the REPL, notebooks and `shoal run`, which call `connect()` for the user. A
 * submitted program also passes on its named files and packages.
 */
export function withNamedVariables(runtimeEnv: RuntimeEnvOptions | undefined): RuntimeEnvOptions {
  const checked = checkedRuntimeEnv(runtimeEnv)
  const envVars = { ...checked.envVars }
  for (const name of process.env['SHOAL_ENV_VARS']?.match(/[^\s,]+/g) ?? []) {
    const value = envVars[name] ?? process.env[name]
    const reason = `it names ${name}, which is not set`
    if (value === undefined) throw invalidOption('SHOAL_ENV_VARS', reason)
    envVars[name] = value
  }
  const { files, packages } = currentNamed()
  return {
    ...checked,
    envVars,
    files: [...checked.files, ...files],
    packages: [...checked.packages, ...packages],
  }
}
