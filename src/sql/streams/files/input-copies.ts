import type { FileVersion } from '../../../rdd/plan/ports/job-runner.ts'
import type { InputCopies } from '../../sources/connection-state.ts'
import type { Inbox } from './inbox.ts'

/** The copies of finished batches that a connection keeps. Beyond either bound, it frees the oldest. */
export const KEPT_COPIES = { filesMax: 10_000, bytesMax: 2 ** 30 }

/** Other files must not push these out. */
const COPIED_PATH = /^file:|\.xl[st][xm]$/i

/** Keeps the copies of these files at least until the result is disposed of. */
export function useCopies({ files: resolver, connection }: Inbox, files: readonly FileVersion[]): Disposable {
  const copies = connection.inputCopies
  const paths = new Set(files.map(({ path }) => path))
  copies.inUse.add(paths)
  return {
    [Symbol.dispose]() {
      copies.inUse.delete(paths)
      resolver.discardCopies(finish(copies, files))
    },
  }
}

/**
 * Readers store copies of `file:` inputs and converted workbooks in the session. A dataset may read them after its batch,
 * but an endless loop must not fill the session, so only the latest ones stay.
 * @param files Those of a batch that has finished.
 * @returns the paths whose copies are to be freed
 */
function finish(copies: InputCopies, files: readonly FileVersion[]): string[] {
  const unneeded: string[] = []
  for (const file of files) {
    const key = `${file.path} ${file.stamp} ${file.sizeBytes}`
    if (!COPIED_PATH.test(file.path)) unneeded.push(file.path)
    else if (!copies.kept.has(key)) {
      copies.kept.set(key, file)
      copies.keptBytes += file.sizeBytes
    }
  }
  for (const [key, { path, sizeBytes }] of copies.kept) {
    if (copies.kept.size <= KEPT_COPIES.filesMax && copies.keptBytes <= KEPT_COPIES.bytesMax) break
    copies.kept.delete(key)
    copies.keptBytes -= sizeBytes
    unneeded.push(path)
  }
  return unneeded.filter(path => !copies.inUse.values().some(paths => paths.has(path)))
}
