import type { MemoryReservation } from './task-memory.ts'
import { SpilledChunks } from './task-spill.ts'

/** Buffers chunks in memory until the task is refused more, and spills the rest. It can be read repeatedly. */
export class ChunkBuffer implements Iterable<Uint8Array> {
  readonly #memory: MemoryReservation
  readonly #inMemory: Uint8Array[] = []
  #spilled: SpilledChunks | undefined

  constructor(memory: MemoryReservation) {
    this.#memory = memory
  }

  append(chunk: Uint8Array, records = 0): void {
    if (this.#spilled === undefined && this.#memory.tryGrow(chunk.length)) this.#inMemory.push(chunk)
    else (this.#spilled ??= new SpilledChunks(this.#memory.spill)).append(chunk, records)
  }

  *[Symbol.iterator](): Generator<Uint8Array, void, undefined> {
    yield* this.#inMemory
    yield* this.#spilled ?? []
  }
}
