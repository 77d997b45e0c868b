import type { SpillFile } from '../plan/task.ts'

/**
 * The files of one attempt, where its operators write what they have no memory for, and how much they have written.
 */
export class TaskSpill {
  /** Bytes that were written. What was written twice counts twice. */
  bytes = 0
  records = 0
  readonly #open: () => SpillFile
  readonly #files = new Set<SpillFile>()

  constructor(open: () => SpillFile) {
    this.#open = open
  }

  /** Opens a file. @throws DISK_FULL or DISK_FAILED, as writing and reading do */
  open(): SpillFile {
    const file = this.#open()
    this.#files.add(file)
    return file
  }

  /** Closes a file that nobody reads any more. */
  close(file: SpillFile): void {
    if (this.#files.delete(file)) file.close()
  }

  /** Closes all files when the attempt is over. */
  closeAll(): void {
    for (const file of this.#files) file.close()
    this.#files.clear()
  }
}
