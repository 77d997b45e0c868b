import { createHash } from 'node:crypto'
import { ShoalError } from '../../base/index.ts'
import { processTimeZone, type PackageDependency, type RuntimeEnv } from '../../rdd/index.ts'
import type { BundleCache } from '../packages/bundle-cache.ts'
import type { WorkerEnvironment } from './worker/worker-protocol.ts'

/**
 * Prepares a job's environment variables, time zone and bundle (the packages and files that its program sent), once for
 * all its tasks here. `TaskAttempts` awaits it before each task. The bundle is not evicted until disposal.
 */
export class JobEnvironment implements Disposable {
  readonly #runtimeEnv: RuntimeEnv | undefined
  readonly #needs: readonly PackageDependency[]
  readonly #bundles: BundleCache
  #over: AbortController | undefined
  #ready: Promise<WorkerEnvironment | undefined> | undefined

  constructor(runtimeEnv: RuntimeEnv | undefined, needs: readonly PackageDependency[], bundles: BundleCache) {
    this.#needs = needs
    this.#runtimeEnv = runtimeEnv
    this.#bundles = bundles
  }

  /** Resolves to undefined if the job uses the peer's own environment. After a failure, the next task retries. */
  ready(): Promise<WorkerEnvironment | undefined> {
    return (this.#ready ??= this.#prepare().catch((error: unknown) => {
      this.#ready = undefined
      throw error
    }))
  }

  async #prepare(): Promise<WorkerEnvironment | undefined> {
    if (this.#runtimeEnv === undefined) return undefined
    const { timeZone, bundle, program, absent = [] } = this.#runtimeEnv
    const variables = {
      ...(timeZone !== processTimeZone() && { TZ: timeZone }),
      ...this.#runtimeEnv.variables,
    }
    if (bundle === undefined && program === undefined && Object.keys(variables).length + absent.length === 0)
      return undefined
    const unpacked =
      bundle &&
      (await this.#bundles.acquire(bundle, this.#needs, (this.#over ??= new AbortController()).signal))
    // By root, not by hash: a bundle that was evicted comes back in another folder.
    const key = createHash('sha256')
      .update(JSON.stringify([variables, absent, unpacked?.root, program]))
      .digest('hex')
    return { key, variables, absent, program, ...unpacked }
  }

  [Symbol.dispose](): void {
    if (this.#runtimeEnv?.bundle === undefined) return
    this.#over ??= new AbortController()
    this.#over.abort(new ShoalError('CANCELLED', { what: 'a job that is over' }))
  }
}
