import { decodeBatches, encodeRows, estimateBytes } from '../../../rows/codec/index.ts'
import type { SpillFile } from '../../plan/task.ts'
import type { TaskSpill } from '../../task/task-spill.ts'

/** The size of one write. It is small because an operator has sixteen or more of these lists open. */
const BATCH_BYTES = 256 * 1024
const BATCH_ROWS = 4096
/** The sampling interval of the size estimate, in rows. */
const SAMPLE_EVERY = 16

interface Extent {
  start: number
  end: number
  /** How many rows stand before this batch. */
  first: number
}

/** A list of rows on disk, in the row codec. It is written from front to end, and then read. */
export class SpilledRows {
  readonly #file: SpillFile
  readonly #spill: TaskSpill
  readonly #extents: Extent[] = []
  #open: unknown[] = []
  #openBytes = 0
  #written = 0

  /** @param file Several lists may share it. */
  constructor(file: SpillFile, spill: TaskSpill) {
    this.#file = file
    this.#spill = spill
  }

  get length(): number {
    return this.#written + this.#open.length
  }

  push(row: unknown): void {
    const count = this.#open.push(row)
    if (count % SAMPLE_EVERY === 1) this.#openBytes += SAMPLE_EVERY * estimateBytes(row)
    if (count >= BATCH_ROWS || this.#openBytes >= BATCH_BYTES) this.flush()
  }

  /** Writes and releases the buffered rows. */
  flush(): void {
    const rows = this.#open
    if (rows.length === 0) return
    const bytes = encodeRows(rows)
    const start = this.#file.append(bytes)
    this.#extents.push({ start, end: start + bytes.length, first: this.#written })
    this.#written += rows.length
    this.#spill.bytes += bytes.length
    this.#spill.records += rows.length
    this.#open = []
    this.#openBytes = 0
  }

  /** Lazily reads all rows in order. */
  *batches(): Generator<ArrayLike<unknown>, void, undefined> {
    this.flush()
    for (const extent of this.#extents) yield* this.#read(extent)
  }

  /** Returns the batch that contains row `index`, and the index of its first row. */
  around(index: number): { first: number; rows: ArrayLike<unknown> } {
    this.flush()
    let low = 0
    let high = this.#extents.length - 1
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (this.#extents[middle]!.first <= index) low = middle
      else high = middle - 1
    }
    const extent = this.#extents[low]!
    let { first } = extent
    for (const rows of this.#read(extent)) {
      if (index < first + rows.length) return { first, rows }
      first += rows.length
    }
    return { first, rows: [] }
  }

  #read({ start, end }: Extent): Generator<ArrayLike<unknown>, void, undefined> {
    return decodeBatches(this.#file.read(start, end))
  }
}
