import { randomBytes } from 'node:crypto'
import {
  accessSync,
  constants,
  createReadStream,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
} from 'node:fs'
import { rename, rm, stat, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { makeTemporaryFolder } from '../../base/process/temporary-folder.ts'
import { sha256Of } from '../files/checksum.ts'
import { localFailure } from '../files/local/local-file.ts'
import { ARCHIVE_CACHE } from './config.ts'
import { packageFiles, packageVersions, type LocalFile } from './local-files.ts'
import { packedArchive, sha256, type PackedArchive } from './manifest.ts'
import { platformText, thisPlatform } from './platform.ts'

export interface ArchiveSource {
  folder: string
  /** Changes whenever the archive may change. */
  stamp: string
  files(): Promise<LocalFile[]>
}

export async function packageSource(root: string): Promise<ArchiveSource> {
  return { folder: root, stamp: stampOf(root, await packageVersions(root)), files: () => packageFiles(root) }
}

export function fileSource(folder: string, files: LocalFile[]): ArchiveSource {
  const versions = files.map(({ path, version }) => `${path} ${version}`).sort()
  return { folder, stamp: stampOf(folder, versions), files: async () => files }
}

function stampOf(folder: string, versions: readonly string[]): string {
  const packer = `${RECORD_VERSION} ${process.versions['zstd']} ${platformText(thisPlatform())}`
  return sha256(`${packer}\0${folder}\0${versions.join('\0')}`)
}

/** Raise it when archives or their records are made differently. */
const RECORD_VERSION = 3
const ARCHIVE = '.tar.zst'
/** A younger archive may be about to be uploaded by another program. */
const IN_USE_MS = 3_600_000

/**
 * Caches the archives of `BundleBuilder` on the program's machine, so that an unchanged package is not packed again. An
 * archive is `<hash>.tar.zst`, and the record `<stamp>.json` maps a version of its source to it.
 */
export class ArchiveCache {
  readonly #folder = cacheFolder()

  /** The source's previous archive, if the source has not changed since. */
  recorded({ stamp }: ArchiveSource): PackedArchive | undefined {
    const path = join(this.#folder, `${stamp}.json`)
    try {
      const packed = packedArchive.parse(JSON.parse(readFileSync(path, 'utf8')))
      utimesSync(path, new Date(), new Date())
      return packed
    } catch {
      return undefined
    }
  }

  /** @throws LOCAL_FILE */
  async pack(
    { folder, stamp }: ArchiveSource,
    files: readonly LocalFile[],
    signal: AbortSignal,
  ): Promise<PackedArchive> {
    const { writeArchive } = await import('./write-archive.ts')
    const draft = join(this.#folder, `${randomBytes(8).toString('hex')}.part`)
    try {
      mkdirSync(this.#folder, { recursive: true, mode: 0o700 })
      const packed = await writeArchive(folder, files, draft, signal)
      await rename(draft, this.pathOf(packed))
      await writeFile(join(this.#folder, `${stamp}.json`), JSON.stringify(packed))
      return packed
    } catch (error) {
      await rm(draft, { force: true })
      signal.throwIfAborted()
      throw localFailure(draft, 'write', error)
    }
  }

  pathOf({ hash }: PackedArchive): string {
    return join(this.#folder, hash + ARCHIVE)
  }

  /** Whether the archive is here and undamaged. */
  async has(archive: PackedArchive, signal: AbortSignal): Promise<boolean> {
    const chunks = createReadStream(this.pathOf(archive), { signal, highWaterMark: 2 ** 20 })
    return (await sha256Of(chunks).catch(() => signal.throwIfAborted())) === archive.hash
  }

  /** Removes old records, and the oldest archives beyond the limit. */
  async prune(): Promise<void> {
    const found: { path: string; bytes: number; ageMs: number }[] = []
    for (const path of readdirSync(this.#folder).map(name => join(this.#folder, name))) {
      const stats = await stat(path).catch(() => undefined)
      const bytes = path.endsWith('.json') ? 0 : (stats?.size ?? 0)
      if (stats !== undefined) found.push({ path, bytes, ageMs: Date.now() - stats.mtimeMs })
    }
    let total = 0
    for (const { path, bytes, ageMs } of found.sort((a, b) => a.ageMs - b.ageMs)) {
      total += bytes
      const isSurplus = bytes > 0 && total > ARCHIVE_CACHE.bytesMax && ageMs > IN_USE_MS
      if (isSurplus || ageMs > ARCHIVE_CACHE.unusedMs) await rm(path, { force: true })
    }
  }
}

let temporary: string | undefined

function cacheFolder(): string {
  try {
    const folder = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'shoal', 'packages')
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    accessSync(folder, constants.W_OK)
    return folder
  } catch {
    // Users of containers may have no home directory. Each of their programs packs again.
    if (temporary !== undefined) return temporary
    const folder = makeTemporaryFolder('shoal-archives-')
    process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
    return (temporary = folder)
  }
}
