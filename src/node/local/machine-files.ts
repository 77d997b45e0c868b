import { readFile } from 'node:fs/promises'
import { pathToFileURL } from 'node:url'
import type { AbortOptions } from '../../base/index.ts'
import { LocalFiles, type FileVersions, type FoundFile, type ListOptions } from '../../rdd/index.ts'
import { localFailure } from '../files/local/local-file.ts'
import { isLocalPath, localFiles, localNames, withLocalAdvice } from '../files/local/local-paths.ts'
import { localVersions } from '../files/local/local-versions.ts'
import type { SkipOptions } from '../../base/paths/hidden-files.ts'

/** Lets `createLocal()` read `file:` paths. Where a mesh would upload such files, this loads them into memory. */
export class MachineFiles extends LocalFiles {
  /** The ids of the loaded versions of each file, by its URL. */
  readonly #loaded = new Map<string, Set<string>>()

  override async resolveFiles(
    paths: readonly string[],
    options: AbortOptions & SkipOptions = {},
  ): Promise<FoundFile[]> {
    const found: FoundFile[][] = []
    for (const path of paths) {
      if (isLocalPath(path)) found.push(await this.#load(path, options))
      else found.push(await withLocalAdvice(path, super.resolveFiles([path], options)))
    }
    return found.flat()
  }

  override async namesIn(directory: string, limit: number, options: ListOptions = {}): Promise<string[]> {
    if (isLocalPath(directory)) return await localNames(directory, limit, options.startAfter)
    return await super.namesIn(directory, limit, options)
  }

  override async versionsOf(pattern: string): Promise<FileVersions> {
    return isLocalPath(pattern) ? localVersions : await super.versionsOf(pattern)
  }

  discardCopies(urls: readonly string[]): void {
    for (const url of urls) {
      for (const fileId of this.#loaded.get(url) ?? []) this.release(fileId)
      this.#loaded.delete(url)
    }
  }

  async #load(pattern: string, { signal, onSkipped }: AbortOptions & SkipOptions): Promise<FoundFile[]> {
    const found: FoundFile[] = []
    for (const { path } of await localFiles(pattern, { onSkipped })) {
      signal?.throwIfAborted()
      const content = await readFile(path).catch((error: unknown) => {
        throw localFailure(path, 'read', error)
      })
      const file = this.found(pathToFileURL(path).href, content)
      this.#loaded.getOrInsertComputed(file.path, () => new Set<string>()).add(file.fileId)
      found.push(file)
    }
    return found
  }
}
