import { hasCode, raceAbort, ShoalError, sleep, type AbortOptions } from '../../base/index.ts'
import { isWindowsPath } from '../../base/machine-paths.ts'
import { omitsLineage, stopsAfterFailures, type Plan } from '../../rdd/client.ts'
import { VERSION_GATE } from '../config.ts'
import type { MeshAccess } from '../access/mesh-access.ts'
import { meshVersion, type VersionStatus } from '../messages/log-messages.ts'

/** The mesh version that each plan version needs. Plans of versions 2 and 3 may use features of 0.7.0, so they need 6. */
const PLANS_SINCE: Record<Plan['version'], number> = { 1: 1, 2: 6, 3: 6 }
/** The mesh version from which all peers have each feature. An older one would refuse the plan, or write other bytes. */
export const FEATURES_SINCE = {
  /** They order their joins by the `rows` of a fragment's inputs. */
  rowCounts: 7,
  /** They honour `isTuned` in the output of an exchange. */
  tunedWriter: 7,
  /** A plan may have the node `omitted`. */
  omittedLineage: 7,
  /** Packages and files may be named by paths of Windows. */
  windowsPaths: 7,
  /** They honour this option of calls. */
  stopAfterFailures: 7,
  /** They have the builtins that find the odd results of a batch of `newRows`. */
  resultChecks: 7,
} as const

/**
 * The mesh version that a plan needs. Test for a new field here instead of raising the plan's own version, because
 * older clients must be able to decode a stored plan to resume its job.
 */
export function meshVersionFor(plan: Plan): number {
  const shipped = [...(plan.packages ?? []).flatMap(({ root }) => root ?? []), ...(plan.modules?.files ?? [])]
  if (shipped.some(isWindowsPath)) return FEATURES_SINCE.windowsPaths
  if (stopsAfterFailures(plan)) return FEATURES_SINCE.stopAfterFailures
  return omitsLineage(plan) ? FEATURES_SINCE.omittedLineage : PLANS_SINCE[plan.version]
}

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

  /** For a feature that has a fallback. It does not wait for silent peers. */
  async allows(needed: number, options: AbortOptions): Promise<boolean> {
    if (this.#version < needed) await this.#ask(options)
    return this.#version >= needed
  }

  /** @throws TOO_OLD */
  async admit(needed: number, { signal }: AbortOptions): Promise<void> {
    const untilMs = performance.now() + VERSION_GATE.waitMs
    while (this.#version < needed) {
      const status = await this.#ask({ signal })
      if (this.#version >= needed) return
      // A silent peer soon answers or is marked down, and either may let the version rise.
      const isUndecided = status.outdated.length === 0 && status.silent.length > 0
      if (!isUndecided || performance.now() >= untilMs) throw tooOld(status, needed)
      await sleep(VERSION_GATE.pauseMs, { signal })
    }
  }

  /**
   * Sends a plan. Every leader refuses a plan version that is too new for the mesh, so for those it asks for the mesh
   * version only after a refusal, which spares a program's first job two round trips. @throws TOO_OLD
   */
  async send<T>(needed: number, options: AbortOptions, request: () => Promise<T>): Promise<T> {
    // An older leader cannot know that a plan has a newer feature.
    if (needed > PLANS_SINCE[3]) await this.admit(needed, options)
    if (this.#version >= needed) return await request()
    try {
      const reply = await request()
      this.#version = Math.max(this.#version, needed)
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
    this.#version = Math.max(this.#version, status.version)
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
