import { decodeBatches, encodeRows } from '../../../rows/codec/index.ts'
import type { SpillFile } from '../../plan/task.ts'
import { ENGINE } from '../../task/config.ts'
import type { MemoryHolding } from '../../task/task-memory.ts'

/**
 * Keeps rows that a task goes through again and again: encoded, in memory as far as the task has some, the rest on
 * disk.
 */
export class RepeatedRows {
  readonly #memory: MemoryHolding
  readonly #inMemory: Uint8Array[] = []
  readonly #extents: [start: number, end: number][] = []
  #file: SpillFile | undefined

  constructor(memory: MemoryHolding) {
    this.#memory = memory
  }

  appendAll(rows: Iterable<unknown>): void {
    const batch: unknown[] = []
    for (const row of rows) if (batch.push(row) === ENGINE.sliceElements) this.append(batch.splice(0))
    if (batch.length > 0) this.append(batch)
  }

  append(rows: readonly unknown[]): void {
    const bytes = encodeRows(rows)
    if (this.#file === undefined && this.#memory.tryGrow(bytes.length)) {
      this.#inMemory.push(bytes)
      return
    }
    const { spill } = this.#memory
    this.#file ??= spill.open()
    const start = this.#file.append(bytes)
    this.#extents.push([start, start + bytes.length])
    spill.bytes += bytes.length
    spill.records += rows.length
  }

  /** Gives all rows, in the order in which they were appended. */
  *batches(): Generator<ArrayLike<unknown>, void, undefined> {
    for (const bytes of this.#inMemory) yield* decodeBatches(bytes)
    for (const [start, end] of this.#extents) yield* decodeBatches(this.#file!.read(start, end))
  }
}
