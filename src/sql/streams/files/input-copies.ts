import { getOrInsert } from '../../../base/maps.ts'
import type { FileVersion } from '../../../rdd/plan/job-runner.ts'
import type { FileEnvironment } from './inbox.ts'

type Resolver = FileEnvironment['files']

/** The copies of finished batches that a connection keeps. Beyond either bound, it frees the oldest. */
export const KEPT_COPIES = { filesMax: 10_000, bytesMax: 2 ** 30 }

/** Other files must not push these out. */
const COPIED_PATH = /^file:|\.xl[st][xm]$/i

const copiesOf = new WeakMap<Resolver, InputCopies>()

/** Keeps the copies of these files at least until the result is disposed of. */
export function useCopies(resolver: Resolver, files: readonly FileVersion[]): Disposable {
  const copies = getOrInsert(copiesOf, resolver, () => new InputCopies())
  const paths = new Set(files.map(({ path }) => path))
  copies.inUse.add(paths)
  return {
    [Symbol.dispose]() {
      copies.inUse.delete(paths)
      resolver.discardCopies(copies.finish(files))
    },
  }
}

/**
 * Readers store copies of `file:` inputs and converted workbooks in the session. A dataset may read them after its batch,
 * but an endless loop must not fill the session, so only the latest ones stay.
 */
class InputCopies {
  /** The paths of each batch that is being validated or processed. */
  readonly inUse = new Set<ReadonlySet<string>>()
  /** By path and version, oldest first. */
  readonly #kept = new Map<string, FileVersion>()
  #keptBytes = 0

  /** Records the files of a finished batch. @returns the paths whose copies are to be freed */
  finish(files: readonly FileVersion[]): string[] {
    const unneeded: string[] = []
    for (const file of files) {
      const key = `${file.path} ${file.stamp} ${file.sizeBytes}`
      if (!COPIED_PATH.test(file.path)) unneeded.push(file.path)
      else if (!this.#kept.has(key)) {
        this.#kept.set(key, file)
        this.#keptBytes += file.sizeBytes
      }
    }
    for (const [key, { path, sizeBytes }] of this.#kept) {
      if (this.#kept.size <= KEPT_COPIES.filesMax && this.#keptBytes <= KEPT_COPIES.bytesMax) break
      this.#kept.delete(key)
      this.#keptBytes -= sizeBytes
      unneeded.push(path)
    }
    return unneeded.filter(path => !this.inUse.values().some(paths => paths.has(path)))
  }
}
