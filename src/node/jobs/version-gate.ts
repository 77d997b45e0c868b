import { hasCode, ignoring, raceAbort, ShoalError, sleep, type AbortOptions } from '../../base/index.ts'
import type { Plan } from '../../rdd/client.ts'
import { VERSION_GATE } from '../config.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { meshVersion, type VersionStatus } from '../messages/log-messages.ts'

/** The mesh version that each plan version needs. Plans of version 2 may use features of 0.4.0, so they need 3. */
const PLANS_SINCE: Record<Plan['version'], number> = { 1: 1, 2: 3, 3: 3 }
const PRUNING_AND_FUNCTIONS_SINCE = 4
/** The mesh version whose executors know the `suffix` of a save's action. */
export const SAVE_SUFFIX_SINCE = 4

/**
 * The mesh version that a plan needs. Pruning, `filename` and the functions of queries do not raise the plan's own
 * version, because older clients must be able to decode a stored plan to resume its job.
 */
export function meshVersionFor({ version, nodes, action }: Plan): number {
  if ('suffix' in action) return SAVE_SUFFIX_SINCE
  // `wholeFor` is only displayed, so older peers may ignore it.
  const isPruned = nodes.some(({ pruning = {} }) => Object.keys(pruning).some(key => key !== 'wholeFor'))
  const hasFunctions = nodes.some(node => node.op === 'fragment' && node.fragment.settings.functions)
  return isPruned || hasFunctions || nodes.some(addsFilename)
    ? PRUNING_AND_FUNCTIONS_SINCE
    : PLANS_SINCE[version]
}

function addsFilename(node: Plan['nodes'][number]): boolean {
  if (node.op === 'textFile') return node.json?.filename !== undefined
  return node.op === 'files' && node.read.kind === 'builtin' && Boolean(Object(node.read.args?.[0]).filename)
}

/** `hasFallback`: the caller has a plan for older peers, so it gets TOO_OLD at once instead of waiting. */
type GateOptions = AbortOptions & { hasFallback?: boolean }

/**
 * Holds a plan back during a rolling upgrade until all peers can read it, or fails with the names of those to upgrade.
 * `JobSubmitter` and `DetachedClient` call it. The mesh version only rises, so it stops asking once that suffices.
 */
export class VersionGate {
  readonly #access: Pick<MeshAccess, 'callLeader'>
  #version = 1
  /** Jobs that start together share one request. */
  #asking: Promise<VersionStatus> | undefined

  constructor(access: Pick<MeshAccess, 'callLeader'>) {
    this.#access = access
  }

  /** Whether the mesh has this version now. */
  async has(needed: number, options: AbortOptions): Promise<boolean> {
    await this.admit(needed, { ...options, hasFallback: true }).catch(ignoring('TOO_OLD'))
    return this.#version >= needed
  }

  /** @throws TOO_OLD */
  async admit(needed: number, { signal, hasFallback = false }: GateOptions): Promise<void> {
    const untilMs = performance.now() + VERSION_GATE.waitMs
    while (this.#version < needed) {
      this.#asking ??= this.#access.callLeader(meshVersion, {}).finally(() => (this.#asking = undefined))
      const status = await (signal === undefined ? this.#asking : raceAbort(this.#asking, signal))
      this.#version = Math.max(this.#version, status.version)
      if (this.#version >= needed) return
      // A silent peer soon answers or is marked down, and either may let the version rise.
      const isUndecided = status.outdated.length === 0 && status.silent.length > 0
      if (hasFallback || !isUndecided || performance.now() >= untilMs) throw tooOld(status, needed)
      await sleep(VERSION_GATE.pauseMs, { signal })
    }
  }

  /**
   * Sends a request that every leader refuses while the mesh is too old. It asks for the version only after a refusal,
   * which spares a program's first job two round trips. @throws TOO_OLD
   */
  async send<T>(needed: number, options: GateOptions, request: () => Promise<T>): Promise<T> {
    if (this.#version >= needed) return await request()
    try {
      const reply = await request()
      this.#version = Math.max(this.#version, needed)
      return reply
    } catch (error) {
      if (!hasCode(error, 'TOO_OLD') || options.hasFallback === true) throw error
    }
    await this.admit(needed, options)
    return await request()
  }
}

function tooOld({ version, outdated, silent }: VersionStatus, needed: number): ShoalError {
  const who =
    outdated.length > 0
      ? `upgrade ${outdated.join(', ')}`
      : silent.length > 0
        ? `no answer came from ${silent.join(', ')}`
        : 'upgrade the older ones (`shoal report` shows their versions)'
  // A pruned plan has a fallback, so users see this version only for these.
  const [jobs, meanwhile] =
    needed === PRUNING_AND_FUNCTIONS_SINCE
      ? ['RDDs with { filename } and queries that call a udf', 'use sql() or map() instead']
      : ['jobs of this Shoal', 'run jobs with the Shoal that the oldest peer has']
  return new ShoalError(
    'TOO_OLD',
    { what: 'the mesh', version, needed },
    `${jobs} need version ${needed} of the mesh, which uses version ${version} until all its peers are upgraded: ` +
      `${who}. Until then, ${meanwhile}`,
  )
}
