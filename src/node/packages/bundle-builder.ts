import { dirname, parse, resolve } from 'node:path'
import { bodyOf, fallingBackTo, hasCode, ShoalError, inParallel } from '../../base/index.ts'
import { portablePath } from '../../base/paths/machine-paths.ts'
import { humanBytes } from '../../base/units.ts'
import type { Bundle } from '../../rdd/client.ts'
import type { FileSystem } from '../files/file-system.ts'
import { localFailure, readLocal, type LocalSource } from '../files/local/local-file.ts'
import type { LocalProgress } from '../files/session-files.ts'
import { uploadFile, type UploadOptions } from '../files/upload.ts'
import { ArchiveCache, fileSource, packageSource, type ArchiveSource } from './archive-cache.ts'
import { BUNDLES } from './config.ts'
import { installedPackages, type InstalledPackages } from './installed-packages.ts'
import { existingFiles, matchingFiles, type LocalFile } from './local-files.ts'
import { isWithin, sha256, type Archive, type Manifest } from './manifest.ts'
import { UploadProgress } from './upload-progress.ts'

export interface BundleBuilderOptions {
  packages: readonly string[]
  files: readonly string[]
  cwd: string
  /** Packages are also looked up from this file. @default the main module */
  entry?: string
  onProgress: ((progress: LocalProgress) => void) | undefined
}

/** What the plans of a program have needed so far. */
export interface BundleNeeds {
  /** Names of packages, by their real paths. */
  imported: ReadonlyMap<string, string>
  files: ReadonlySet<string>
  /** Symbolic links among the files of a submitted program. */
  links?: ReadonlyMap<string, string>
  /** The bundle has a working directory even if no files are named. */
  needsCwd?: boolean
}

/**
 * Builds a program's bundle (the packages and files that its tasks need) for `BundleUploader` and `submitProgram`. It
 * stores a manifest and archives in the mesh under their hashes, and uploads only what is missing. A package is read
 * once, as Node loads it once; data files are checked for changes at each build. Builds must not overlap.
 */
export class BundleBuilder {
  readonly #fs: FileSystem
  readonly #options: BundleBuilderOptions
  readonly #cache = new ArchiveCache()
  readonly #packageSources = new Map<string, ArchiveSource>()
  /** By the stamp of their source. */
  readonly #archives = new Map<string, Archive>()
  #installed: { imported: string; found: InstalledPackages } | undefined
  #stored: { hash: string; atMs: number } | undefined

  constructor(fs: FileSystem, options: BundleBuilderOptions) {
    this.#fs = fs
    this.#options = options
  }

  async build(needs: BundleNeeds, signal: AbortSignal | undefined): Promise<Bundle> {
    using progress = new UploadProgress(this.#options.onProgress)
    const { cwd, files: patterns } = this.#options
    const installed = this.#installedFor(needs)
    const packages: ArchiveSource[] = []
    for (const { root } of installed.packages) {
      signal?.throwIfAborted()
      const source = this.#packageSources.get(root) ?? (await packageSource(root))
      this.#packageSources.set(root, source)
      packages.push(source)
    }
    const files = fileSources(
      [...(await matchingFiles(patterns, cwd)), ...existingFiles(needs.files)],
      installed,
    )
    const sources = [...packages, ...files]
    const hasPacked = await this.#pack(sources, progress, signal)
    const manifest: Manifest = {
      version: 1,
      ...installed,
      links: [...new Map([...installed.links, ...(needs.links ?? [])])],
      archives: packages.map(source => this.#archiveOf(source)),
      files: files.map(source => ({ ...this.#archiveOf(source), addons: [] })),
      ...((patterns.length > 0 || needs.needsCwd === true) && { cwd }),
    }
    const bytes = Buffer.from(JSON.stringify(manifest))
    if (bytes.length > BUNDLES.manifestBytesMax)
      throw tooLarge('the list of packages and files', bytes.length, BUNDLES.manifestBytesMax)
    const hash = sha256(bytes)
    const path = `${BUNDLES.manifests}/${hash}`
    if (this.#stored?.hash !== hash || Date.now() - this.#stored.atMs > BUNDLES.renewAfterMs) {
      // The manifest goes first: the leader removes archives that no manifest lists.
      await this.#storeManifest(path, bytes, signal)
      await this.#storeArchives(sources, progress, signal)
      this.#stored = { hash, atMs: Date.now() }
    }
    if (hasPacked) await this.#cache.prune()
    return { hash, path }
  }

  #installedFor({ imported }: BundleNeeds): InstalledPackages {
    const key = JSON.stringify([...imported].sort(([a], [b]) => (a < b ? -1 : 1)))
    if (this.#installed?.imported === key) return this.#installed.found
    const { cwd, packages: named, entry = process.argv[1] } = this.#options
    const found = installedPackages({
      imported,
      named,
      folders: entry === undefined ? [cwd] : [cwd, dirname(resolve(entry))],
    })
    this.#installed = { imported: key, found }
    return found
  }

  #archiveOf({ stamp }: ArchiveSource): Archive {
    return this.#archives.get(stamp)!
  }

  /** @returns whether anything had to be packed */
  async #pack(
    sources: ArchiveSource[],
    progress: UploadProgress,
    signal: AbortSignal | undefined,
  ): Promise<boolean> {
    const changed = new Map<ArchiveSource, LocalFile[]>()
    for (const source of sources.filter(({ stamp }) => !this.#archives.has(stamp))) {
      const packed = this.#cache.recorded(source)
      if (packed === undefined) changed.set(source, await source.files())
      else this.#archives.set(source.stamp, { ...packed, folder: source.folder })
    }
    if (changed.size === 0) return false
    const sizes = sources.flatMap(
      source => changed.get(source)?.map(file => file.sizeBytes) ?? this.#archiveOf(source).diskBytes,
    )
    const bytes = sizes.reduce((sum, more) => sum + more, 0)
    if (bytes > BUNDLES.bytesMax) throw tooLarge("the program's packages and files", bytes, BUNDLES.bytesMax)
    let done = 0
    progress.packing(done, changed.size)
    await inParallel(changed, BUNDLES.archivesAtOnce, signal, async ([source, files], stop) => {
      this.#archives.set(source.stamp, {
        ...(await this.#cache.pack(source, files, stop)),
        folder: source.folder,
      })
      progress.packing(++done, changed.size)
    })
    return true
  }

  async #storeManifest(path: string, bytes: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    try {
      await this.#fs.touch(path, { create: false, signal })
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) throw error
      const source = {
        label: path,
        sizeBytes: bytes.length,
        bytes: bodyOf(bytes),
        openAt: (at: number) => bodyOf(bytes.subarray(at)),
      }
      await this.#store(source, path, { signal })
    }
  }

  async #storeArchives(
    sources: ArchiveSource[],
    progress: UploadProgress,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const listed = await this.#fs.ls(BUNDLES.archives, { signal }).catch(fallingBackTo([], 'NOT_FOUND'))
    const missing = new Map(sources.map(source => [this.#archiveOf(source).hash, source]))
    for (const { name } of listed) missing.delete(name)
    if (missing.size === 0) return
    const total = [...missing.values()].reduce((sum, source) => sum + this.#archiveOf(source).sizeBytes, 0)
    let sent = 0
    const onBytes = (more: number): void => progress.uploading((sent += more), total)
    onBytes(0)
    await inParallel(missing, BUNDLES.archivesAtOnce, signal, async ([hash, source], stop) => {
      const archive = this.#archiveOf(source)
      if (
        !(await this.#cache.has(archive, stop)) &&
        (await this.#cache.pack(source, await source.files(), stop)).hash !== hash
      )
        throw localFailure(source.folder, 'read', new Error('it has changed; run the program again'))
      const local = await readLocal(this.#cache.pathOf(archive))
      await this.#store(local, `${BUNDLES.archives}/${hash}`, { signal: stop, onBytes })
    })
    if (sent < total) onBytes(total - sent)
    progress.uploaded(total)
  }

  async #store(source: LocalSource, path: string, options: UploadOptions): Promise<void> {
    try {
      await uploadFile(this.#fs, source, path, { ...options, parents: true, format: 'binary' })
    } catch (error) {
      // Another program has stored the same bytes.
      if (!hasCode(error, 'ALREADY_EXISTS')) throw error
    }
  }
}

/** One archive for each large file, and one for the small ones of each drive. Files of the bundle's packages are there already. */
function fileSources(
  found: readonly LocalFile[],
  { packages, links, shoal }: InstalledPackages,
): ArchiveSource[] {
  const folders = [...packages.map(({ root }) => root), ...links.map(([path]) => path), ...shoal]
  const taken = new Set(folders.map(portablePath))
  const files = [...new Map(found.map(file => [portablePath(file.path), file]))].flatMap(([path, file]) =>
    isWithin(path, taken) ? [] : [file],
  )
  const { large = [], small = [] } = Object.groupBy(files, ({ sizeBytes }) =>
    sizeBytes >= BUNDLES.ownArchiveBytesMin ? 'large' : 'small',
  )
  return [
    ...large.sort((a, b) => (a.path < b.path ? -1 : 1)).map(file => fileSource(dirname(file.path), [file])),
    ...[...Map.groupBy(small, ({ path }) => parse(path).root)].map(([root, own]) => fileSource(root, own)),
  ]
}

function tooLarge(what: string, bytes: number, limitBytes: number): ShoalError {
  const text = `${what}: ${humanBytes(bytes)} is above the limit of ${humanBytes(limitBytes)}; store data with \`shoal fs put\``
  return new ShoalError('TOO_LARGE', { what, bytes, limitBytes }, text)
}
