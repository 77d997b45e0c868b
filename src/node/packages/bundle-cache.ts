import { LRUCache } from 'lru-cache'
import { collect, raceAbort, ShoalError, sleep, withProgress, withStallTimeout } from '../../base/index.ts'
import { portablePath } from '../../base/paths/machine-paths.ts'
import { humanBytes } from '../../base/units.ts'
import { findPackage, type Bundle, type PackageDependency, type Packages } from '../../rdd/index.ts'
import {
  BundleDisk,
  readFailure,
  memoized,
  type BundleDiskOptions,
  type UnpackedBundle,
} from './bundle-disk.ts'
import { BUNDLE_CACHE, BUNDLES } from './config.ts'
import { DiskLedger } from './disk-ledger.machine.ts'
import { fitBundle, type FittedBundle, type Incompatibility } from './fit-bundle.ts'
import { parseManifest, type Manifest } from './manifest.ts'
import { platformText, thisPlatform } from './platform.ts'

export interface BundleCacheOptions extends Omit<BundleDiskOptions, 'packagesDirectory'> {
  /** The packages installed on the peer. */
  packages: Packages
  diskBytes?: number | undefined
}

/** The polling interval while waiting for running jobs to release space. */
const PAUSE_MS = 100

/**
 * Provides unpacked bundles (the packages and files that programs send) to this peer's jobs and submitted programs.
 * `DiskLedger` decides what to evict, and `BundleDisk` does the I/O. A bundle in use is never evicted, so a new one
 * waits for space, and fails with BUSY if none is freed.
 */
export class BundleCache {
  readonly #options: BundleCacheOptions
  readonly #bytesMax: number
  readonly #ledger: DiskLedger
  readonly #disk: BundleDisk
  readonly #manifests = new LRUCache<string, Promise<Manifest>>({ max: BUNDLE_CACHE.bundlesMax })
  /** Cached only for bundles that do not depend on the peer's installed packages, which may change between jobs. */
  readonly #fitted = new WeakMap<Manifest, FittedBundle>()

  constructor(options: BundleCacheOptions) {
    this.#options = options
    this.#bytesMax = options.diskBytes ?? BUNDLE_CACHE.diskBytes
    this.#ledger = new DiskLedger({ bytesMax: this.#bytesMax, bundlesMax: BUNDLE_CACHE.bundlesMax })
    this.#disk = new BundleDisk({ ...options, packagesDirectory: options.packages.directory })
  }

  async open(): Promise<void> {
    await this.#disk.open()
  }

  async close(): Promise<void> {
    await this.#disk.close()
  }

  /**
   * Checks that this peer can run a job with the bundle, without fetching its archives.
   * @returns warnings about versions, and whether the answer depends on packages that are installed on the peer
   * @throws PACKAGE_MISSING, TOO_LARGE
   */
  async check(
    bundle: Bundle,
    needs: readonly PackageDependency[],
  ): Promise<{ warnings: string[]; usesOwn: boolean }> {
    const { fitted, warnings } = this.#fit(await this.#manifestOf(bundle), needs)
    return { warnings, usesOwn: fitted.ownCopies.size > 0 }
  }

  /** Downloads and unpacks what is missing. The bundle is not evicted until the signal aborts. */
  async acquire(
    bundle: Bundle,
    needs: readonly PackageDependency[],
    signal: AbortSignal,
  ): Promise<UnpackedBundle> {
    const { key, manifest, fitted } = await this.#held(bundle, needs, signal)
    // Unpacking continues if the job ends, so that the next job can use the bundle.
    const unpacked = this.#disk.unpacked(key, manifest, fitted)
    const release = (): void => this.#ledger.release(key)
    void unpacked.then(
      () => (signal.aborted ? release() : signal.addEventListener('abort', release, { once: true })),
      release,
    )
    return await raceAbort(unpacked, signal)
  }

  /** As `acquire`, but in a folder of its own, which the caller may write to. Disposal removes it. */
  async acquireCopy(
    bundle: Bundle,
    needs: readonly PackageDependency[],
    signal: AbortSignal,
  ): Promise<UnpackedBundle & Disposable> {
    const { key, manifest, fitted } = await this.#held(bundle, needs, signal)
    const copying = this.#disk.copy(manifest, fitted)
    const release = (): void =>
      void copying
        .then(copy => copy[Symbol.dispose]())
        .catch(() => undefined)
        .finally(() => this.#ledger.release(key))
    try {
      return { ...(await raceAbort(copying, signal)), [Symbol.dispose]: release }
    } catch (error) {
      release()
      throw error
    }
  }

  async #held(
    bundle: Bundle,
    needs: readonly PackageDependency[],
    signal: AbortSignal,
  ): Promise<{ key: string; manifest: Manifest; fitted: FittedBundle }> {
    const manifest = await raceAbort(this.#manifestOf(bundle), signal)
    const { fitted, archives } = this.#fit(manifest, needs)
    const key = JSON.stringify([bundle.hash, ...fitted.ownCopies])
    await this.#hold(key, archives, signal)
    return { key, manifest, fitted }
  }

  #manifestOf(bundle: Bundle): Promise<Manifest> {
    return memoized(this.#manifests, bundle.hash, async () => {
      using signal = withStallTimeout(
        `reading ${bundle.path}`,
        BUNDLE_CACHE.manifestTimeoutMs,
        this.#options.signal,
      )
      try {
        return parseManifest(
          await collect(
            withProgress(this.#options.readFile(bundle.path, signal), signal.onProgress),
            BUNDLES.manifestBytesMax,
          ),
          bundle,
        )
      } catch (error) {
        throw readFailure(bundle.path, error)
      }
    })
  }

  #fit(
    manifest: Manifest,
    needs: readonly PackageDependency[],
  ): { fitted: FittedBundle; archives: Map<string, number>; warnings: string[] } {
    const { packages, peer } = this.#options
    const warnings: string[] = []
    const fitted =
      this.#fitted.get(manifest) ??
      fitBundle(manifest, thisPlatform(), ({ name, version }) => {
        const checked = packages.check([{ name, version }])
        warnings.push(...checked.warnings)
        return checked.missing.length > 0 ? undefined : findPackage(name, packages.directory)?.root
      })
    if (fitted.ownCopies.size + fitted.lacking.size === 0) this.#fitted.set(manifest, fitted)
    // The bundle has the packages of earlier jobs too, which this one can do without.
    const required = needs.flatMap(({ root, isOptional }) => (isOptional ? [] : (root ?? [])))
    for (const root of [...required, ...manifest.named]) {
      const misfit = fitted.lacking.get(portablePath(root))
      if (misfit !== undefined) throw this.#refusal(misfit)
    }
    const archives = new Map(fitted.archives.map(({ hash, diskBytes }) => [hash, diskBytes]))
    const bytes = archives.values().reduce((sum, more) => sum + more, 0)
    if (bytes > this.#bytesMax) {
      const what = "the program's packages and files"
      throw new ShoalError(
        'TOO_LARGE',
        { what, bytes, limitBytes: this.#bytesMax },
        `${what} take ${humanBytes(bytes)}, and peer ${peer.name} has ${humanBytes(this.#bytesMax)} for them: ${RAISE_LIMIT}`,
      )
    }
    return { fitted, archives, warnings }
  }

  async #hold(key: string, archives: ReadonlyMap<string, number>, signal: AbortSignal): Promise<void> {
    for (let waitedMs = 0; waitedMs < BUNDLE_CACHE.waitMs; waitedMs += PAUSE_MS) {
      const eviction = this.#ledger.hold(key, archives)
      if (eviction !== undefined) return this.#disk.evict(eviction)
      await sleep(PAUSE_MS, { signal })
    }
    const what = `the package cache of peer ${this.#options.peer.name}`
    const text = `running jobs fill ${what} (${humanBytes(this.#bytesMax)}): wait for them, or ${RAISE_LIMIT}`
    throw new ShoalError('BUSY', { what, limit: this.#bytesMax }, text)
  }

  #refusal({ package: { name, version }, reason }: Incompatibility): ShoalError {
    const { packages, peer } = this.#options
    const have = findPackage(name, packages.directory)?.manifest.version
    return new ShoalError(
      'PACKAGE_MISSING',
      { package: name, peer: peer.id, wanted: version, ...(have !== undefined && { have }) },
      `the program's "${name}" ${version} does not run on peer ${peer.name} (${platformText(thisPlatform())}): ${reason}. ` +
        `The peer has ${have === undefined ? 'no copy' : `version ${have}`} in ${packages.directory} or above: ` +
        `npm install ${name}@${version} there, or start the peer with --packages DIR`,
    )
  }
}

const RAISE_LIMIT = 'start the peer with a larger --packages-disk'
