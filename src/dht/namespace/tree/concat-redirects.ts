import type { FileId } from '../../../base/index.ts'
import { CONCAT_REDIRECTS_MAX, TRASH_AGE_MS } from '../../config.ts'

export type RedirectRow = [fileId: FileId, sizeBytes: number, into: FileId, offset: number, timeMs: number]

/**
 * Redirects the file ids of `concat` sources into their target, for jobs and reads that still use those ids. An entry
 * is retained for as long as a removed file stays in the trash.
 */
export class ConcatRedirects {
  /** Oldest first. */
  readonly #rows = new Map<FileId, RedirectRow>()

  add(row: RedirectRow): void {
    this.#rows.set(row[0], row)
    const nowMs = row[4]
    for (const [fileId, , , , timeMs] of this.#rows.values()) {
      if (this.#rows.size <= CONCAT_REDIRECTS_MAX && nowMs - timeMs <= TRASH_AGE_MS) return
      this.#rows.delete(fileId)
    }
  }

  /** The new location of a source's byte. */
  find(fileId: FileId, offset: number): { fileId: FileId; offset: number } | undefined {
    const row = this.#rows.get(fileId)
    if (row === undefined) return undefined
    const [, sizeBytes, into, start] = row
    return offset < sizeBytes ? { fileId: into, offset: start + offset } : undefined
  }

  rows(): RedirectRow[] {
    return [...this.#rows.values()]
  }
}
