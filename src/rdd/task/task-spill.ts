import type { SpillFile } from '../plan/task.ts'

/** The spill files and spill metrics of one attempt. */
export class TaskSpill {
  /** Data that spills twice counts twice. */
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

  close(file: SpillFile): void {
    if (this.#files.delete(file)) file.close()
  }

  /** Closes all files when the attempt is over. */
  closeAll(): void {
    for (const file of this.#files) file.close()
    this.#files.clear()
  }
}
