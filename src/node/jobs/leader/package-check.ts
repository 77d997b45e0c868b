import { LRUCache } from 'lru-cache'
import { hasCode, toWire, type Logger, type PeerId, type Transport } from '../../../base/index.ts'
import { checkPackages, packageMissing, type Bundle, type PackageNeed } from '../../../rdd/index.ts'
import { JOB_LEADER } from '../../config.ts'
import { BUNDLE_CACHE } from '../../packages/config.ts'

export interface PackageCheckPorts {
  transport: Transport
  log: Logger
}

/** What a job's closures import, and the bundle with those packages that travel. */
export interface JobPackages {
  packages?: PackageNeed[]
  bundle?: Bundle
}

/** Jobs of which the leader remembers who has passed the check. */
const PASSED_MAX = 256

/**
 * Asks executors whether they can load a job's packages, before any of its tasks runs. One that does not answer in time
 * checks them with its first tasks.
 */
export class PackageCheck {
  readonly #ports: PackageCheckPorts
  /** Executors that take all of a job's packages from its bundle. Their answer cannot change, so they are asked once. */
  readonly #passed = new LRUCache<string, Set<PeerId>>({ max: PASSED_MAX })

  constructor(ports: PackageCheckPorts) {
    this.#ports = ports
  }

  /**
   * @returns warnings of versions that differ but ought to do, as ready text
   * @throws PACKAGE_MISSING naming peer and package: also when others have it, for which tasks would run where is chance;
   *   TOO_LARGE when the bundle exceeds the disk limit of a peer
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
    request: JobPackages & { packages: PackageNeed[] },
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
