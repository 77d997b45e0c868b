import type { SpillFile } from '../plan/task.ts'

/** Tracks the spill files and spill metrics of one attempt, so that `TaskContext` can close all files at its end. */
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

  closeAll(): void {
    for (const file of this.#files) file.close()
    this.#files.clear()
  }
}

/** An append-only list of byte chunks in a spill file. */
export class SpilledChunks implements Iterable<Uint8Array> {
  readonly file: SpillFile
  readonly #spill: TaskSpill
  readonly #extents: [start: number, end: number][] = []

  /** @param file Several lists may share one. */
  constructor(spill: TaskSpill, file = spill.open()) {
    this.#spill = spill
    this.file = file
  }

  /** @param records The number of rows in the chunk, for the task's metrics. */
  append(chunk: Uint8Array, records = 0): void {
    const start = this.file.append(chunk)
    this.#extents.push([start, start + chunk.length])
    this.#spill.bytes += chunk.length
    this.#spill.records += records
  }

  read(index: number): Uint8Array {
    return this.file.read(...this.#extents[index]!)
  }

  *[Symbol.iterator](): Generator<Uint8Array, void, undefined> {
    for (const [start, end] of this.#extents) yield this.file.read(start, end)
  }
}
