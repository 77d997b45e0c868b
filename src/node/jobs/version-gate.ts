import { hasCode, raceAbort, ShoalError, sleep, type AbortOptions } from '../../base/index.ts'
import type { Plan } from '../../rdd/client.ts'
import { VERSION_GATE } from '../config.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { CACHED_UPDATES, GATES, PROGRAM_STATE, type Gate } from '../log/gates.ts'
import { MESH_VERSION_MIN } from '../log/mesh-version.machine.ts'
import { meshVersion, type VersionStatus } from '../messages/log-messages.ts'

/** The mesh version that a plan needs. */
export function meshVersionFor(plan: Plan): number {
  return Math.max(MESH_VERSION_MIN, ...GATES.filter(gate => gate.isInPlan?.(plan)).map(({ since }) => since))
}

/**
 * Holds a plan back during a rolling upgrade until all peers can read it, or fails with the names of those to upgrade.
 * `JobSubmitter` and `DetachedClient` call it. The mesh version only rises, so it stops asking once that suffices.
 */
export class VersionGate {
  readonly #access: Pick<MeshAccess, 'callLeader' | 'knownVersion'>
  readonly #warned = new Set<string>()
  readonly #version: { number: number }
  /** Jobs that start together share one request. */
  #asking: Promise<VersionStatus> | undefined

  constructor(access: Pick<MeshAccess, 'callLeader' | 'knownVersion'>) {
    this.#access = access
    this.#version = access.knownVersion ?? { number: 1 }
  }

  /** Leaves out of a plan the defaults that some peers lack. */
  async supported(plan: Plan, options: AbortOptions): Promise<Plan> {
    const { actionId, ...former } = plan
    return actionId === undefined || (await this.isOpen(CACHED_UPDATES, options)) ? plan : former
  }

  /** Whether all peers have passed a gate. */
  async isOpen({ since }: Gate, options: AbortOptions): Promise<boolean> {
    return this.#version.number >= since || (await this.#ask(options)).version >= since
  }

  /** Warns once of each thing that a plan's tasks may lack on the older peers, if there are any. */
  async warnOfOlderPeers({ modules }: Plan, options: AbortOptions): Promise<void> {
    for (const warning of modules?.upgradeWarnings ?? []) {
      if (this.#warned.has(warning)) continue
      if (this.#version.number < PROGRAM_STATE.since) await this.#ask(options)
      if (this.#version.number >= PROGRAM_STATE.since) return
      if (!this.#warned.has(warning)) process.emitWarning(warning, 'ShoalWarning')
      this.#warned.add(warning)
    }
  }

  /** @throws TOO_OLD */
  async admit(needed: number, { signal }: AbortOptions): Promise<void> {
    const untilMs = performance.now() + VERSION_GATE.waitMs
    while (this.#version.number < needed) {
      const status = await this.#ask({ signal })
      if (this.#version.number >= needed) return
      // A silent peer soon answers or is marked down, and either may let the version rise.
      const isUndecided = status.outdated.length === 0 && status.silent.length > 0
      if (!isUndecided || performance.now() >= untilMs) throw tooOld(status, needed)
      await sleep(VERSION_GATE.pauseMs, { signal })
    }
  }

  /**
   * Sends a plan. Every leader refuses one that needs `MESH_VERSION_MIN` of an older mesh, so for those it asks for the
   * mesh version only after a refusal, which spares a program's first job two round trips. @throws TOO_OLD
   */
  async send<T>(needed: number, options: AbortOptions, request: () => Promise<T>): Promise<T> {
    // An older leader cannot know that a plan has a newer feature.
    if (needed > MESH_VERSION_MIN) await this.admit(needed, options)
    if (this.#version.number >= needed) return await request()
    try {
      const reply = await request()
      this.#version.number = Math.max(this.#version.number, needed)
      return reply
    } catch (error) {
      if (!hasCode(error, 'TOO_OLD')) throw error
    }
    await this.admit(needed, options)
    return await request()
  }

  async #ask({ signal }: AbortOptions): Promise<VersionStatus> {
    this.#asking ??= this.#access.callLeader(meshVersion, {}).finally(() => (this.#asking = undefined))
    const status = await (signal === undefined ? this.#asking : raceAbort(this.#asking, signal))
    this.#version.number = Math.max(this.#version.number, status.version)
    return status
  }
}

function tooOld({ version, outdated, silent }: VersionStatus, needed: number): ShoalError {
  const who =
    outdated.length > 0
      ? `upgrade ${outdated.join(', ')}`
      : silent.length > 0
        ? `no answer came from ${silent.join(', ')}`
        : 'upgrade the older ones (`shoal report` shows their versions)'
  return new ShoalError(
    'TOO_OLD',
    { what: 'the mesh', version, needed },
    `jobs of this Shoal need version ${needed} of the mesh, which uses version ${version} until all its peers are upgraded: ` +
      `${who}. Until then, run jobs with the Shoal that the oldest peer has`,
  )
}
