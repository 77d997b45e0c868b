import { hash } from 'node:crypto'
import { invalidPath } from '../../base/errors.ts'
import type { FileVersion, FileVersions, ListedFile } from '../plan/ports/job-runner.ts'
import type { LocalStore, VersionedContents } from './local-store.ts'
import type { SkipOptions } from '../../base/paths/hidden-files.ts'

/**
 * The versions of the files of `createLocal()`. Nothing is awaited between a check and its change, so both are atomic.
 * @param matches Expands a pattern to paths.
 */
export function memoryVersions(
  contents: VersionedContents,
  store: LocalStore,
  matches: (pattern: string, options: SkipOptions) => string[],
): FileVersions {
  function listed(path: string): ListedFile {
    const content = store.contentOf(path)
    const { fileId: stamp, modifiedMs } = contents.versionOf(content)
    return { path, sizeBytes: content.length, stamp, modifiedMs }
  }

  function identified(path: string): Required<FileVersion> | undefined {
    const content = contents.get(path)
    return content && { ...listed(path), digest: hash('sha256', content).slice(0, 32) }
  }

  /** As in a mesh, the directory outlasts its last file. */
  function keepDirectory(path: string): void {
    store.mkdir(path.slice(0, path.lastIndexOf('/')) || '/', true)
  }

  async function removeUnchanged({ path, digest }: Required<FileVersion>): Promise<'done' | 'changed'> {
    if (!contents.has(path)) return 'done'
    if (identified(path)?.digest !== digest) return 'changed'
    contents.delete(path)
    keepDirectory(path)
    return 'done'
  }

  return {
    list: async (pattern, options) => matches(pattern, options).map(listed),
    identify: async files => files.map(({ path }) => identified(path)),
    removeUnchanged,
    async moveUnchanged(file, target) {
      if (target === file.path) throw invalidPath(target, 'it is the file that is to be moved')
      if (!contents.has(file.path)) return 'done'
      if (identified(target)?.digest === file.digest) {
        await removeUnchanged(file)
        return 'done'
      }
      if (contents.has(target) || store.isDirectory(target)) return 'taken'
      if (identified(file.path)?.digest !== file.digest) return 'changed'
      await store.rename(file.path, target, { parents: true })
      keepDirectory(file.path)
      return 'done'
    },
  }
}
