import { raceAbort, type AbortOptions } from '../../base/index.ts'
import { writeRetries } from '../../dht/client.ts'
import type { Bundle, Plan, RuntimeEnvOptions } from '../../rdd/client.ts'
import { copyFile } from '../files/copy-tree.ts'
import type { FileSystem } from '../files/file-system.ts'
import type { LocalProgress } from '../files/session-files.ts'
import type { BundleBuilder, BundleNeeds } from './bundle-builder.ts'
import { BUNDLES } from './config.ts'

export interface BundleUploaderOptions extends Required<Pick<RuntimeEnvOptions, 'packages' | 'files'>> {
  onProgress: ((progress: LocalProgress) => void) | undefined
}

/**
 * Stores a program's bundle (the packages and files that its tasks need) in the mesh; `ProgramEnvironment` calls it
 * before each job. The bundle only grows, so it seldom changes and the program's workers are rarely replaced.
 */
export class BundleUploader {
  readonly #fs: FileSystem
  readonly #options: BundleUploaderOptions
  /** The working directory at connection time, if the options depend on it. */
  readonly #cwd: string | undefined
  #builder: BundleBuilder | undefined
  #last: (BundleNeeds & { bundle: Bundle; renewAtMs: number }) | undefined
  #queue: Promise<unknown> = Promise.resolve()

  constructor(fs: FileSystem, options: BundleUploaderOptions) {
    this.#fs = fs
    this.#options = options
    this.#cwd = this.#namesAny ? process.cwd() : undefined
  }

  get #namesAny(): boolean {
    return this.#options.packages.length + this.#options.files.length > 0
  }

  /** The bundle with what this plan and all earlier ones need; undefined when the plan needs none. */
  async bundleFor(plan: Plan, { signal }: AbortOptions): Promise<Bundle | undefined> {
    const runsUserCode = plan.closures.length > 0 || plan.classes !== undefined || plan.modules !== undefined
    const imported = new Map(
      plan.packages?.flatMap(({ name, root }) => (root === undefined ? [] : [[root, name] as const])),
    )
    const files = new Set(plan.modules?.files)
    if (imported.size + files.size === 0 && !(runsUserCode && this.#namesAny)) return undefined
    const last = this.#last
    // Files may have been edited since the last job.
    if (last !== undefined && files.size + this.#options.files.length === 0 && Date.now() < last.renewAtMs) {
      if (imported.keys().every(root => last.imported.has(root))) return last.bundle
    }
    const built = this.#queue.then(() => this.#extend({ imported, files }, signal))
    this.#queue = built.catch(() => undefined)
    return await (signal === undefined ? built : raceAbort(built, signal))
  }

  async #extend(more: BundleNeeds, signal: AbortSignal | undefined): Promise<Bundle> {
    signal?.throwIfAborted()
    const { BundleBuilder } = await import('./bundle-builder.ts')
    this.#builder ??= new BundleBuilder(this.#fs, { ...this.#options, cwd: this.#cwd ?? process.cwd() })
    const needs = {
      imported: new Map([...more.imported, ...(this.#last?.imported ?? [])]),
      files: new Set([...more.files, ...(this.#last?.files ?? [])]),
    }
    const bundle = await this.#builder.build(needs, signal)
    this.#last = { ...needs, bundle, renewAtMs: Date.now() + BUNDLES.renewAfterMs }
    return bundle
  }
}

/** Copies the manifest to a detached job's or submitted program's directory, so that its archives are not swept. */
export async function pinBundle(
  fs: FileSystem,
  { hash, path: from }: Bundle,
  directory: string,
  { signal }: AbortOptions,
): Promise<Bundle> {
  const path = `${directory}/${BUNDLES.pinName}`
  await copyFile(fs, from, path, { parents: true, overwrite: true, signal }, writeRetries({ signal }))
  return { hash, path }
}
