import {
  GATHER_ROWS,
  prefetchTexts,
  ROW_BITS,
  ROW_MASK,
  TextSlices,
  type TextPairs,
} from '../../../rows/codec/index.ts'
import { ENGINE } from '../../task/config.ts'
import { radixSort, sortTies, spareFor, type KeyedRows } from '../sort/radix-sort.ts'
import type { MemoryHolding } from '../../task/task-memory.ts'
import { compareKeyBytes, TextRuns, type Take } from './text-runs.ts'

/** What sorting takes for a row besides its batch: its place and its prefix, both twice, and where its texts end. */
const ROW_BYTES = 32
/** Fewer rows are not worth a run. They stay in memory whatever the limits say. */
const RUN_ROWS_MIN = 8192
/** So many runs are merged at once. */
const FAN_IN = 64
/** The 32 bits that stand for a row can name so many batches. */
const BATCHES_MAX = 2 ** (32 - ROW_BITS)
/** Each slice of lines is one write to a file. */
const LINES_BYTES = 1 << 20

/**
 * Sorts pairs of ASCII strings by key without making strings. Batches stay the bytes that they came as, a number
 * stands for each row, and rows are copied out of the batches in order. The sort is stable, also when it is
 * descending. Rows that the task has no memory for go to disk as sorted runs.
 */
export class TextSort {
  readonly #memory: MemoryHolding
  readonly #ascending: boolean
  readonly #fanIn: number
  #batches: TextPairs[] = []
  #rows = 0
  #runs: TextRuns | undefined
  /** The bytes that all keys so far begin with, and one of these keys. */
  #common: Uint8Array | undefined

  /** @param fanIn So many runs are merged at once, at least 2. */
  constructor(memory: MemoryHolding, ascending: boolean, fanIn = FAN_IN) {
    this.#memory = memory
    this.#ascending = ascending
    this.#fanIn = fanIn
  }

  add(batch: TextPairs): void {
    this.#learnCommon(batch)
    if (this.#batches.length === BATCHES_MAX) this.#writeRun(batch)
    const bytes = batch.sizeBytes + batch.count * ROW_BYTES
    if (!this.#memory.tryGrow(bytes)) {
      if (this.#rows >= RUN_ROWS_MIN) this.#writeRun(batch)
      this.#memory.hold(bytes)
    }
    this.#batches.push(batch)
    this.#rows += batch.count
  }

  /**
   * Gives all rows, run by run: those with equal keys stand in the order of their coming, others in any. The sort
   * cannot be used afterwards.
   */
  *unsorted(): Generator<TextPairs, void, undefined> {
    if (this.#runs !== undefined) yield* this.#runs.pieces()
    yield* this.#batches
    // Their memory is also that of what came with them and is no text.
    this.#batches = []
    this.#close()
  }

  /**
   * Gives all rows in order, in slices of 1024; slices of lines in memory are joined until they have 1 MiB. A slice is valid until
   * the next one is asked for. The sort cannot be used afterwards.
   * @param options.newline Each value ends with a newline, and keys are left out.
   * @param check Throws when the attempt should stop.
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
      const merge = this.#runs.merge(this.#common!.length, this.#fanIn)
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
    this.#letGo()
    this.#runs?.close()
  }

  /** Lets go of the batches. @param next The rows that come after them, maybe in the same memory. */
  #letGo(next?: TextPairs): void {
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
        const names = order.subarray(at, at + GATHER_ROWS)
        prefetchTexts(values, names)
        for (let i = 0; i < names.length; i++) take(batches[names[i]! >>> ROW_BITS]!, names[i]! & ROW_MASK)
      }
    })
    this.#free(order)
    this.#letGo(next)
  }

  /** Large arrays that are left to the collector set off collections of the whole heap. */
  #free(...arrays: Uint32Array[]): void {
    for (const { buffer } of arrays) this.#memory.free(new Uint8Array(buffer))
  }

  /** Gives the rows in order, each as the number of its batch and its place there. */
  #order(): Uint32Array {
    const keyed = { keys: new Uint32Array(2 * this.#rows), rows: new Uint32Array(this.#rows) }
    const batches = this.#batches
    let at = 0
    for (const [index, batch] of batches.entries()) {
      this.#notePrefixes(batch, index, keyed, at)
      at += batch.count
    }
    const spare = spareFor(keyed)
    radixSort(keyed, spare)
    const sign = this.#ascending ? 1 : -1
    sortTies(keyed, (a, b) => {
      const order = compareKeyBytes(
        batches[a >>> ROW_BITS]!,
        a & ROW_MASK,
        batches[b >>> ROW_BITS]!,
        b & ROW_MASK,
      )
      return order === 0 ? a - b : sign * order
    })
    this.#free(keyed.keys, spare.keys, spare.rows)
    return keyed.rows
  }

  /** Notes the rows of a batch from `first` on, each with the eight bytes of its key that follow the common ones. */
  #notePrefixes(batch: TextPairs, index: number, { keys, rows }: KeyedRows, first: number): void {
    const { view, ends } = batch.keys
    const flip = this.#ascending ? 0 : -1
    const skipped = this.#common?.length ?? 0
    for (let i = 0, start = 0; i < batch.count; i++) {
      const end = ends[i]!
      rows[first + i] = (index << ROW_BITS) | i
      keys[2 * (first + i) + 1] = fourBytes(view, start + skipped, end) ^ flip
      keys[2 * (first + i)] = fourBytes(view, start + skipped + 4, end) ^ flip
      start = end
    }
  }

  #learnCommon({ count, keys: { bytes: keys, ends: keyEnds } }: TextPairs): void {
    let common = this.#common ?? keys.slice(0, keyEnds[0])
    for (let i = 0, start = 0; i < count && common.length > 0; i++) {
      const end = keyEnds[i]!
      const most = Math.min(common.length, end - start)
      let shared = 0
      while (shared < most && keys[start + shared] === common[shared]) shared++
      if (shared < common.length) common = common.slice(0, shared)
      start = end
    }
    this.#common = common
  }
}

/** As a big-endian number, with zeros from `end` on. */
function fourBytes(view: DataView, at: number, end: number): number {
  if (at + 4 <= end) return view.getInt32(at)
  let bits = 0
  for (let i = at; i < at + 4; i++) bits = (bits << 8) | (i < end ? view.getUint8(i) : 0)
  return bits
}
