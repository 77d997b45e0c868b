import { LRUCache } from 'lru-cache'
import { hasCode, toWire, type Logger, type PeerId, type Transport } from '../../../base/index.ts'
import { checkPackages, packageMissing, type Bundle, type PackageDependency } from '../../../rdd/index.ts'
import { JOB_LEADER } from '../../config.ts'
import { BUNDLE_CACHE } from '../../packages/config.ts'

export interface PackageCheckPorts {
  transport: Transport
  log: Logger
}

/** The packages that a job's closures import, and the bundle of those that are shipped with it. */
export interface JobPackages {
  packages?: PackageDependency[]
  bundle?: Bundle
}

/** The number of package sets for which check results are cached. */
const PASSED_MAX = 256

/**
 * Asks executors whether they can load a job's packages. `JobLeader` calls it at submission, so that a missing package
 * fails the job before any task runs. An executor that does not answer in time checks with its first tasks.
 */
export class PackageCheck {
  readonly #ports: PackageCheckPorts
  /** Executors that take all of a job's packages from its bundle. Their answer cannot change, so it is cached. */
  readonly #passed = new LRUCache<string, Set<PeerId>>({ max: PASSED_MAX })

  constructor(ports: PackageCheckPorts) {
    this.#ports = ports
  }

  /**
   * @returns formatted warnings about versions that differ but should be compatible
   * @throws PACKAGE_MISSING if any executor lacks a package, because tasks may be placed on any of them; TOO_LARGE if
   * the bundle exceeds a peer's disk limit
   */
  async check(executors: readonly PeerId[], { packages = [], bundle }: JobPackages): Promise<string[]> {
    if (packages.length === 0 && bundle === undefined) return []
    const key = JSON.stringify([bundle?.hash, packages])
    const passed = this.#passed.get(key) ?? new Set<PeerId>()
    this.#passed.set(key, passed)
    const request = { packages, ...(bundle !== undefined && { bundle }) }
    const answers = await Promise.allSettled(
      executors.filter(peer => !passed.has(peer)).map(peer => this.#ask(peer, request, passed)),
    )
    return answers.flatMap(answer => {
      if (answer.status === 'rejected') throw answer.reason
      return answer.value
    })
  }

  async #ask(
    peer: PeerId,
    request: JobPackages & { packages: PackageDependency[] },
    passed: Set<PeerId>,
  ): Promise<string[]> {
    const { transport, log } = this.#ports
    const timeoutMs =
      request.bundle === undefined ? JOB_LEADER.packagesTimeoutMs : BUNDLE_CACHE.checkTimeoutMs
    try {
      const { head } = await transport.call(peer, checkPackages, request, { timeoutMs })
      const [lack] = head.missing
      if (lack !== undefined) throw packageMissing(lack, head.directory, { id: peer, name: head.name })
      if (head.isFinal === true) passed.add(peer)
      return head.warnings.map(warning => `peer ${head.name} ${warning}`)
    } catch (error) {
      if (hasCode(error, 'PACKAGE_MISSING') || hasCode(error, 'TOO_LARGE')) throw error
      log.debug({ peer, error: toWire(error) }, 'an executor did not report its packages')
      return []
    }
  }
}
