import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, readdir, rm, statfs } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import {
  freeBytesOf,
  hasCode,
  ShoalError,
  withProgress,
  withStallTimeout,
  type StallTimeout,
} from '../../base/index.ts'
import { humanBytes } from '../../base/units.ts'
import { isOutOfSpace } from '../disk/spill-failure.ts'
import { appendLocal } from '../files/local/local-file.ts'
import { BUNDLE_CACHE, BUNDLES } from './config.ts'
import type { Eviction } from './disk-ledger.machine.ts'
import type { FittedBundle } from './fit-bundle.ts'
import { SHOAL_ROOT } from './installed-packages.ts'
import { damaged, type Archive, type Manifest } from './manifest.ts'
import { UnpackThread } from './unpack-thread.ts'

export interface UnpackedBundle {
  /** Packages and files are mirrored below this directory, at their absolute paths on the program's machine. */
  root: string
  /** The working directory of tasks, if the program has named files. */
  cwd?: string
}

export interface BundleDiskOptions {
  directory: string
  /** Where the peer's own packages are looked up. */
  packagesDirectory: string
  diskReserveBytes: number
  peer: { id: string; name: string }
  readFile(path: string, signal: AbortSignal): AsyncIterable<Uint8Array>
  signal: AbortSignal
}

/** Only names from `#newPath` and `copy` are ever removed, as the directory may also be that of `--packages`. */
const OWN_NAME = /^[0-9a-f]{12}$/

/**
 * Downloads archives for `BundleCache`, and lays out each bundle (a program's packages and files) as a folder of links
 * to them. A folder is used only once it is complete. Nothing is synced, because a starting peer removes them all.
 */
export class BundleDisk {
  readonly #options: BundleDiskOptions
  readonly #directory: string
  /** Folders, by hash. */
  readonly #archives = new Map<string, Promise<string>>()
  readonly #bundles = new Map<string, Promise<UnpackedBundle & { folder: string }>>()
  /** By the number in their folder's name. */
  readonly #copies = new Map<number, Promise<unknown>>()
  /** Resolves when all evicted directories have been deleted. */
  #removed: Promise<void> = Promise.resolve()

  constructor(options: BundleDiskOptions) {
    this.#options = options
    this.#directory = resolve(options.directory)
  }

  /** Starts removing the leftovers of an earlier process. */
  async open(): Promise<void> {
    const names = (await readdir(this.#directory).catch(() => [])).filter(name => OWN_NAME.test(name))
    this.#remove(names.map(name => Promise.resolve(join(this.#directory, name))))
  }

  /** After the signal has aborted: resolves when nothing writes to the disk any more. */
  async close(): Promise<void> {
    await Promise.allSettled([...this.#bundles.values(), ...this.#copies.values(), this.#removed])
  }

  evict({ bundles, archives }: Eviction): void {
    const folders = [
      ...bundles.flatMap(key => this.#bundles.get(key)?.then(({ folder }) => folder) ?? []),
      ...archives.flatMap(hash => this.#archives.get(hash) ?? []),
    ]
    for (const key of bundles) this.#bundles.delete(key)
    for (const hash of archives) this.#archives.delete(hash)
    this.#remove(folders)
  }

  /** Fetches and unpacks what is missing. The caller holds the key in the ledger until this has settled. */
  async unpacked(key: string, manifest: Manifest, fitted: FittedBundle): Promise<UnpackedBundle> {
    const { root, cwd } = await memoized(this.#bundles, key, () =>
      this.#prepare(manifest, fitted, this.#newPath()),
    )
    return { root, ...(cwd !== undefined && { cwd }) }
  }

  /**
   * As `unpacked`, in a folder that is removed on disposal. Copies reuse a few paths, because the programs that run in
   * them cache compiled code and manifests by path.
   */
  async copy(manifest: Manifest, fitted: FittedBundle): Promise<UnpackedBundle & Disposable> {
    let slot = 0
    while (this.#copies.has(slot)) slot += 1
    const folder = join(this.#directory, String(slot).padStart(12, '0'))
    const copying = this.#prepare(manifest, fitted, folder, manifest.files)
    this.#copies.set(slot, copying)
    const dispose = (): void => {
      this.#remove([Promise.resolve(folder)])
      this.#copies.delete(slot)
    }
    copying.catch(dispose)
    return { ...(await copying), [Symbol.dispose]: dispose }
  }

  /** @param writable Archives whose files are copied, so that a change reaches no other bundle. */
  async #prepare(
    { cwd, shoal }: Manifest,
    { archives, links, ownCopies }: FittedBundle,
    folder: string,
    writable: readonly Archive[] = [],
  ): Promise<UnpackedBundle & { folder: string }> {
    const bytes = archives.reduce((sum, { diskBytes }) => sum + diskBytes, 0)
    const timeoutMs = BUNDLE_CACHE.unpackTimeoutMs + Math.ceil(bytes / BUNDLE_CACHE.bytesPerMsMin)
    using signal = withStallTimeout("unpacking a job's packages", timeoutMs, this.#options.signal)
    await using thread = new UnpackThread(signal)
    await this.#removed
    await mkdir(this.#directory, { recursive: true, mode: 0o700 })
    await this.#requireSpace(archives)
    const unpacked = await this.#fetchAll(archives, thread, signal)
    // Packages outside the bundle resolve to the peer's own, through these links above the root.
    const own = nodeModulesFrom(this.#options.packagesDirectory)
    const top = 'r/'.repeat(own.length)
    const root = resolve(folder, top)
    const failure = await thread.run({
      type: 'lay-out',
      folder,
      archives: archives.map((each, index) => [top + each.folder, unpacked[index]!, writable.includes(each)]),
      folders: [top + (cwd ?? '')],
      links: [
        ...own.map((path, depth): [string, string] => [`${'r/'.repeat(depth)}node_modules`, path]),
        ...links.map(([path, target]): [string, string] => [top + path, join(root, target)]),
        ...[...ownCopies].map(([path, copy]): [string, string] => [top + path, copy]),
        ...shoal.map((path): [string, string] => [top + path, SHOAL_ROOT]),
      ],
    })
    if (failure === undefined) return { folder, root, ...(cwd !== undefined && { cwd: join(root, cwd) }) }
    this.#remove([Promise.resolve(folder)])
    throw this.#diskFailed(failure)
  }

  /** @returns the folder of each archive */
  async #fetchAll(
    archives: readonly Archive[],
    thread: UnpackThread,
    signal: StallTimeout,
  ): Promise<string[]> {
    const lanes: Promise<unknown>[] = []
    let fetched = 0
    const folders = archives.map(archive =>
      memoized(this.#archives, archive.hash, () => {
        const lane = fetched++ % BUNDLES.archivesAtOnce
        // After a failure, the rest of the lane fails with it.
        const folder = Promise.resolve(lanes[lane]).then(() => this.#fetch(archive, thread, signal))
        lanes[lane] = folder
        return folder
      }),
    )
    // Other bundles may wait for these archives, so the thread stays until all have settled.
    await Promise.allSettled(folders)
    return await Promise.all(folders)
  }

  async #fetch(
    { hash, sizeBytes, diskBytes }: Archive,
    thread: UnpackThread,
    signal: StallTimeout,
  ): Promise<string> {
    const path = `${BUNDLES.archives}/${hash}`
    const [file, folder] = [this.#newPath(), this.#newPath()]
    try {
      const chunks = withProgress(this.#options.readFile(path, signal), signal.onProgress)
      await appendLocal(file, limited(chunks, sizeBytes, path), 'wx')
      const failure = await thread.run({ type: 'extract', file, hash, bytesMax: diskBytes, folder })
      if (failure === undefined) return folder
      throw failure.isDiskError ? this.#diskFailed(failure) : damaged(path, failure.reason)
    } catch (error) {
      this.#remove([Promise.resolve(folder)])
      if (hasCode(error, 'LOCAL_FILE'))
        throw this.#diskFailed({ reason: error.details.reason, isDiskFull: isOutOfSpace(error.cause) })
      throw readFailure(path, error)
    } finally {
      await rm(file, { force: true })
    }
  }

  async #requireSpace(archives: readonly Archive[]): Promise<void> {
    const { peer, diskReserveBytes } = this.#options
    const freeBytes = freeBytesOf(await statfs(this.#directory))
    const missing = archives.filter(({ hash }) => !this.#archives.has(hash))
    const bytes = missing.reduce((sum, { diskBytes, sizeBytes }) => sum + diskBytes + sizeBytes, 0)
    if (bytes === 0 || bytes + diskReserveBytes <= freeBytes) return
    const text = `peer ${peer.name} has no disk space for ${humanBytes(bytes)} of packages and files`
    throw new ShoalError('DISK_FULL', { peer: peer.id, freeBytes }, text)
  }

  #remove(folders: readonly Promise<string>[]): void {
    if (folders.length === 0) return
    const settled = Promise.allSettled(folders)
    this.#removed = this.#removed
      .then(async () => {
        const paths = (await settled).flatMap(result => (result.status === 'fulfilled' ? result.value : []))
        await using thread = new UnpackThread(this.#options.signal)
        await thread.run({ type: 'remove', paths })
      })
      // Leftovers are removed at the next start.
      .catch(() => undefined)
  }

  #newPath(): string {
    return join(this.#directory, randomBytes(6).toString('hex'))
  }

  #diskFailed({ reason, isDiskFull }: { reason: string; isDiskFull: boolean }): ShoalError {
    const { id, name } = this.#options.peer
    const operation = 'unpack packages and files'
    const text = `peer ${name} cannot ${operation}: ${reason}`
    return isDiskFull
      ? new ShoalError('DISK_FULL', { peer: id, freeBytes: 0 }, text)
      : new ShoalError('DISK_FAILED', { peer: id, operation, reason }, text)
  }
}

/** Adds the remedy to the error of reading a manifest or archive from the mesh. */
export function readFailure(path: string, error: unknown): unknown {
  if (hasCode(error, 'BLOCK_UNAVAILABLE')) return damaged(path, error.message)
  if (!hasCode(error, 'NOT_FOUND')) return error
  const text = `${path}, with packages or files of this job, has been removed; run the program again`
  return new ShoalError('NOT_FOUND', { path }, text)
}

/** Memoizes a promise by key. A rejected one is evicted, so the next call retries. */
export function memoized<T>(
  known: {
    get(key: string): Promise<T> | undefined
    set(key: string, value: Promise<T>): void
    delete(key: string): void
  },
  key: string,
  make: () => Promise<T>,
): Promise<T> {
  const found = known.get(key)
  if (found !== undefined) return found
  const made = make()
  known.set(key, made)
  made.catch(() => known.delete(key))
  return made
}

/** The folders in which Node looks for packages from a directory, the farthest first. */
function nodeModulesFrom(directory: string): string[] {
  const above: string[] = []
  for (let at = directory; dirname(at) !== at; at = dirname(at))
    above.unshift(join(dirname(at), 'node_modules'))
  return [...above.filter(path => existsSync(path)), join(directory, 'node_modules')]
}

async function* limited(
  source: AsyncIterable<Uint8Array>,
  bytesMax: number,
  path: string,
): AsyncGenerator<Uint8Array> {
  let bytes = 0
  for await (const chunk of source) {
    bytes += chunk.length
    if (bytes > bytesMax) throw damaged(path, 'it is larger than its manifest says')
    yield chunk
  }
}
