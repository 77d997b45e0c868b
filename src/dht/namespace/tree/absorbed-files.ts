import type { FileId } from '../../../base/index.ts'
import { ABSORBED_FILES_MAX, TRASH_AGE_MS } from '../../config.ts'

export type AbsorbedRow = [fileId: FileId, sizeBytes: number, into: FileId, offset: number, timeMs: number]

/**
 * Redirects the file ids of `concat` sources into their target, for jobs and reads that still use those ids. An entry
 * is retained for as long as a removed file stays in the trash.
 */
export class AbsorbedFiles {
  /** Oldest first. */
  readonly #rows = new Map<FileId, AbsorbedRow>()

  add(row: AbsorbedRow): void {
    this.#rows.set(row[0], row)
    const nowMs = row[4]
    for (const [fileId, , , , timeMs] of this.#rows.values()) {
      if (this.#rows.size <= ABSORBED_FILES_MAX && nowMs - timeMs <= TRASH_AGE_MS) return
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

  rows(): AbsorbedRow[] {
    return [...this.#rows.values()]
  }

  clear(): void {
    this.#rows.clear()
  }
}
