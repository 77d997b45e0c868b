import { collect, fallingBackTo, toWire, withDeadline, type Logger } from '../../base/index.ts'
import type { FileClient, FileEntry } from '../../dht/index.ts'
import { DETACHED_ROOT } from '../../rdd/index.ts'
import { BUNDLES } from './config.ts'

const ifAbsent = fallingBackTo([], 'NOT_FOUND', 'NOT_A_DIRECTORY')

export interface BundleSweeperParts {
  files: Pick<FileClient, 'ls' | 'get' | 'rm' | 'stat'>
  /** The paths of the manifests of running jobs; undefined while this peer does not lead. */
  running: () => string[] | undefined
  log: Logger
}

/**
 * Garbage-collects the packages and files that programs stored in the mesh. Every peer has one, which acts only on the
 * leader: it removes manifests that no program has used for a while, and then archives that no manifest lists. The
 * manifests of running jobs stay, and so do the copies in the directories of detached jobs.
 */
export class BundleSweeper {
  readonly #parts: BundleSweeperParts
  #timer: NodeJS.Timeout | undefined
  /** A new leader skips one sweep, while it learns of the running jobs. */
  #hasLed = false

  constructor(parts: BundleSweeperParts) {
    this.#parts = parts
  }

  start(): void {
    this.#timer = setInterval(() => void this.sweep(Date.now()), BUNDLES.sweepEveryMs).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  async sweep(nowMs: number): Promise<void> {
    const hadLed = this.#hasLed
    this.#hasLed = this.#parts.running() !== undefined
    if (!hadLed || !this.#hasLed) return
    try {
      using signal = withDeadline('removing unused packages', BUNDLES.sweepTimeoutMs)
      await this.#removeManifests(nowMs, signal)
      await this.#removeArchives(signal)
    } catch (error) {
      this.#parts.log.debug({ error: toWire(error) }, 'unused packages stay until the next sweep')
    }
  }

  async #removeManifests(nowMs: number, signal: AbortSignal): Promise<void> {
    const { files, running } = this.#parts
    const isOld = ({ modifiedMs }: FileEntry): boolean => nowMs - modifiedMs > BUNDLES.unusedMs
    for (const { path } of (await this.#list(BUNDLES.manifests, signal)).filter(isOld)) {
      // A program may have used it since the listing.
      if (isOld(await files.stat(path, { signal })) && running()?.includes(path) === false)
        await files.rm(path, { skipTrash: true, signal })
    }
  }

  async #removeArchives(signal: AbortSignal): Promise<void> {
    const { files, log } = this.#parts
    const unused = new Set((await this.#list(BUNDLES.archives, signal)).map(({ name }) => name))
    if (unused.size === 0) return
    const read = new Set<string>()
    const mark = async (paths: readonly string[]): Promise<void> => {
      for (const path of paths.filter(each => !read.has(each))) {
        for (const hash of await this.#hashesIn(path, signal)) unused.delete(hash)
        read.add(path)
      }
    }
    const manifests = async (): Promise<string[]> =>
      (await this.#list(BUNDLES.manifests, signal)).map(({ path }) => path)
    await mark(await manifests())
    await mark((await this.#list(DETACHED_ROOT, signal)).map(({ path }) => `${path}/${BUNDLES.pinName}`))
    for (const hash of unused) {
      // A program stores its manifest before it checks which archives exist.
      await mark(await manifests())
      if (!unused.has(hash)) continue
      await files.rm(`${BUNDLES.archives}/${hash}`, { skipTrash: true, signal })
      log.debug({ hash }, 'removed an unused archive')
    }
  }

  /** Does not parse the manifest, which a newer Shoal may have written. */
  async #hashesIn(path: string, signal: AbortSignal): Promise<string[]> {
    const bytes = await collect(this.#parts.files.get(path, { signal }), BUNDLES.manifestBytesMax).catch(
      ifAbsent,
    )
    return (
      Buffer.from(bytes)
        .toString('latin1')
        .match(/\b[0-9a-f]{64}\b/g) ?? []
    )
  }

  async #list(path: string, signal: AbortSignal): Promise<FileEntry[]> {
    return await this.#parts.files.ls(path, { signal }).catch(ifAbsent)
  }
}
