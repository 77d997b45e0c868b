import {
  GATHER_ROWS,
  prefetchTexts,
  ROW_BITS,
  ROW_MASK,
  TextSlices,
  type TextPairs,
} from '../../../rows/index.ts'
import { ENGINE } from '../../task/config.ts'
import { radixSort, sortTies, scratchFor, type KeyedRows } from '../sort/radix-sort.ts'
import type { MemoryReservation } from '../../task/task-memory.ts'
import { compareKeyBytes, TextRuns, type Take } from './text-runs.ts'

/** The overhead of sorting a row: its id and key prefix, both twice, and its end offsets. */
const ROW_BYTES = 32
/** Fewer rows are not worth a run, and stay in memory regardless of the limits. */
const RUN_ROWS_MIN = 8192
/** Runs merged in one pass. */
const FAN_IN = 64
/** The number of batches that a 32-bit row id can address. */
const BATCHES_MAX = 2 ** (32 - ROW_BITS)
/** Each slice of lines is one write to a file. */
const LINES_BYTES = 1 << 20

/**
 * The fast path that `BranchRunner` takes to sort shuffled pairs of ASCII strings by key, without decoding them. It
 * sorts row ids, and then copies the rows out of their encoded batches. The sort is stable in both directions, and
 * spills sorted runs when memory runs out.
 */
export class TextSort {
  readonly #memory: MemoryReservation
  readonly #ascending: boolean
  readonly #fanIn: number
  #batches: TextPairs[] = []
  #rows = 0
  #runs: TextRuns | undefined
  /** The common prefix of all keys so far. */
  #commonPrefix: Uint8Array | undefined

  /** @param fanIn The number of runs merged at once, at least 2. */
  constructor(memory: MemoryReservation, ascending: boolean, fanIn = FAN_IN) {
    this.#memory = memory
    this.#ascending = ascending
    this.#fanIn = fanIn
  }

  add(batch: TextPairs): void {
    this.#updateCommonPrefix(batch)
    if (this.#batches.length === BATCHES_MAX) this.#writeRun(batch)
    const bytes = batch.sizeBytes + batch.count * ROW_BYTES
    if (!this.#memory.tryGrow(bytes)) {
      if (this.#rows >= RUN_ROWS_MIN) this.#writeRun(batch)
      this.#memory.forceGrow(bytes)
    }
    this.#batches.push(batch)
    this.#rows += batch.count
  }

  /** Yields all rows, run by run, and ends the sort. Only rows with equal keys keep their arrival order. */
  *unsorted(): Generator<TextPairs, void, undefined> {
    if (this.#runs !== undefined) yield* this.#runs.pieces()
    yield* this.#batches
    // Do not free the batches: they share buffers with other batches that the caller still reads.
    this.#batches = []
    this.#close()
  }

  /**
   * Yields all rows in order, in slices of 1024, or of 1 MiB for lines in memory. A slice is valid until the next is
   * requested. The sort cannot be used afterwards.
   * @param options.newline Omit the keys, and end each value with a newline.
   * @param check Throws when the attempt is cancelled.
   */
  *sorted(check: () => void, options: { newline?: boolean } = {}): Generator<TextSlices, void, undefined> {
    const slice = new TextSlices(options)
    if (this.#runs === undefined) {
      const order = this.#order()
      const keys = this.#batches.map(batch => batch.keys)
      const values = this.#batches.map(batch => batch.values)
      for (let start = 0; start < order.length; start += ENGINE.sliceElements) {
        check()
        const end = Math.min(start + ENGINE.sliceElements, order.length)
        for (let at = start; at < end; at += GATHER_ROWS)
          slice.gather(keys, values, order.subarray(at, Math.min(at + GATHER_ROWS, end)))
        if (options.newline === true && slice.sizeBytes < LINES_BYTES && end < order.length) continue
        yield slice
        slice.clear()
      }
      this.#free(order)
    } else {
      const append: Take = (from, row) => slice.append(from, row)
      if (this.#rows > 0) this.#writeRun()
      const merge = this.#runs.merge(this.#commonPrefix!.length, this.#fanIn)
      for (;;) {
        check()
        slice.clear()
        if (merge.take(ENGINE.sliceElements, append) === 0) break
        yield slice
      }
    }
    this.#close()
  }

  #close(): void {
    this.#releaseBatches()
    this.#runs?.close()
  }

  /** Frees the batches. @param next The following batch, whose buffer may be shared and must survive. */
  #releaseBatches(next?: TextPairs): void {
    const chunks = new Map(this.#batches.map(({ keys: { bytes } }) => [bytes.buffer, bytes]))
    if (next !== undefined) chunks.delete(next.keys.bytes.buffer)
    for (const bytes of chunks.values()) this.#memory.free(bytes)
    this.#batches = []
    this.#rows = 0
    this.#memory.tryResize(0)
  }

  #writeRun(next?: TextPairs): void {
    this.#runs ??= new TextRuns(this.#memory, this.#ascending)
    const order = this.#order()
    const batches = this.#batches
    const values = batches.map(batch => batch.values)
    this.#runs.add(take => {
      for (let at = 0; at < order.length; at += GATHER_ROWS) {
        const ids = order.subarray(at, at + GATHER_ROWS)
        prefetchTexts(values, ids)
        for (let i = 0; i < ids.length; i++) take(batches[ids[i]! >>> ROW_BITS]!, ids[i]! & ROW_MASK)
      }
    })
    this.#free(order)
    this.#releaseBatches(next)
  }

  /** Large arrays that are left to the garbage collector trigger full collections. */
  #free(...arrays: Uint32Array[]): void {
    for (const { buffer } of arrays) this.#memory.free(new Uint8Array(buffer))
  }

  /** Returns the sorted row ids, each made of a batch index and a row index. */
  #order(): Uint32Array {
    const keyed = { keys: new Uint32Array(2 * this.#rows), rows: new Uint32Array(this.#rows) }
    const batches = this.#batches
    let at = 0
    for (const [index, batch] of batches.entries()) {
      this.#notePrefixes(batch, index, keyed, at)
      at += batch.count
    }
    const scratch = scratchFor(keyed)
    radixSort(keyed, scratch)
    const sign = this.#ascending ? 1 : -1
    const compare = (a: number, b: number): number => {
      const order = compareKeyBytes(
        batches[a >>> ROW_BITS]!,
        a & ROW_MASK,
        batches[b >>> ROW_BITS]!,
        b & ROW_MASK,
      )
      return order === 0 ? a - b : sign * order
    }
    sortTies(keyed, tied => tied.sort(compare))
    this.#free(keyed.keys, scratch.keys, scratch.rows)
    return keyed.rows
  }

  /** Writes the row ids of a batch from `first` on, each with the eight key bytes after the common prefix. */
  #notePrefixes(batch: TextPairs, index: number, { keys, rows }: KeyedRows, first: number): void {
    const { view, ends } = batch.keys
    const flip = this.#ascending ? 0 : -1
    const skipped = this.#commonPrefix?.length ?? 0
    for (let i = 0, start = 0; i < batch.count; i++) {
      const end = ends[i]!
      rows[first + i] = (index << ROW_BITS) | i
      keys[2 * (first + i) + 1] = fourBytes(view, start + skipped, end) ^ flip
      keys[2 * (first + i)] = fourBytes(view, start + skipped + 4, end) ^ flip
      start = end
    }
  }

  #updateCommonPrefix({ count, keys: { bytes: keys, ends: keyEnds } }: TextPairs): void {
    let common = this.#commonPrefix ?? keys.slice(0, keyEnds[0])
    for (let i = 0, start = 0; i < count && common.length > 0; i++) {
      const end = keyEnds[i]!
      const most = Math.min(common.length, end - start)
      let shared = 0
      while (shared < most && keys[start + shared] === common[shared]) shared++
      if (shared < common.length) common = common.slice(0, shared)
      start = end
    }
    this.#commonPrefix = common
  }
}

/** As a big-endian number, with zeros from `end` on. */
function fourBytes(view: DataView, at: number, end: number): number {
  if (at + 4 <= end) return view.getInt32(at)
  let bits = 0
  for (let i = at; i < at + 4; i++) bits = (bits << 8) | (i < end ? view.getUint8(i) : 0)
  return bits
}
