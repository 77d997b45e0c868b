import type { CsvQuotes } from '../../base/content/csv-quotes.ts'
import type { FileFormat, Seam } from '../namespace-types.ts'
import { quotesAt } from './seams.ts'

export interface SplitterOptions {
  format: FileFormat
  /** Where in a record the input begins. @default at its start */
  seam?: Seam | undefined
  /** The target block size. @default 33_554_432 */
  partitionBytes?: number
  /**
   * The hard limit, at which even a line is split. A V8 string has at most 536,870,888 characters, so no line beyond 1
   * GiB could be a record. @default 1_073_741_824
   */
  blockBytesMax?: number
}

/** A slice of the input, uncopied, and what to do after it. */
export interface BlockSlice {
  bytes: Uint8Array
  /** The block ends after these bytes. */
  cut: boolean
  /** The cut is inside a line that is longer than the hard limit; records of this file cannot be read as text. */
  midLine: boolean
}

export const BLOCK_BYTES = 32 * 2 ** 20
export const BLOCK_BYTES_MAX = 2 ** 30

const NEWLINE = 0x0a

/**
 * Splits a byte stream into blocks without buffering: each pushed chunk is returned at once as marked slices.
 *
 * - `lines`: a block ends after the first newline at or beyond its target size. No record spans two blocks, so
 *   a reader needs only one. (HDFS splits at fixed sizes and readers continue into the next one, so no task is fully
 *   local.) A long line grows its block up to the hard limit, where it is split and marked `midLine`. Any file can
 *   thus be stored, and text readers refuse a marked block instead of returning half a line.
 * - `csv`: the same, but a newline in a quoted value does not count (csv-quotes.ts).
 * - `binary`: exactly the target size.
 *
 * The boundaries depend only on the bytes, not on their chunking. The last block has the remainder, and an empty
 * input has no blocks.
 */
export class Splitter {
  readonly #format: FileFormat
  readonly #target: number
  readonly #max: number
  /** Bytes of the open block. */
  #size = 0
  readonly #quotes: CsvQuotes
  /** The current run of the pushed chunk: up to `end`, it is entirely inside or outside a quoted value. */
  #stretch = { end: 0, isQuoted: false }

  constructor({
    format,
    seam,
    partitionBytes = BLOCK_BYTES,
    blockBytesMax = BLOCK_BYTES_MAX,
  }: SplitterOptions) {
    this.#format = format
    this.#quotes = quotesAt(seam)
    this.#target = Math.max(1, partitionBytes)
    this.#max = Math.max(this.#target, blockBytesMax)
  }

  push(chunk: Uint8Array): BlockSlice[] {
    const slices: BlockSlice[] = []
    this.#stretch = { end: 0, isQuoted: false }
    let start = 0
    while (start < chunk.length) {
      const end = this.#cutIn(chunk, start)
      const bytes = chunk.subarray(start, end ?? chunk.length)
      this.#size += bytes.length
      const midLine =
        end !== undefined &&
        this.#format !== 'binary' &&
        (this.#stretch.isQuoted || chunk[end - 1] !== NEWLINE)
      slices.push({ bytes, cut: end !== undefined, midLine })
      if (end === undefined) break
      this.#size = 0
      start = end
    }
    return slices
  }

  /** Call once at the end of the input: closes the last block, if one is open. */
  finish(): BlockSlice[] {
    if (this.#size === 0) return []
    this.#size = 0
    return [{ bytes: new Uint8Array(0), cut: true, midLine: false }]
  }

  /** One past the last byte of the open block, when it ends in this chunk. */
  #cutIn(chunk: Uint8Array, start: number): number | undefined {
    // The last byte that may not yet end the block is at `earliest - 1`.
    const earliest = start + this.#target - this.#size - 1
    const latest = start + this.#max - this.#size
    if (this.#format === 'binary') return earliest < chunk.length ? earliest + 1 : undefined
    let from = Math.max(start, earliest)
    if (this.#format === 'csv') return this.#cutOutsideQuotes(chunk, start, from, latest)
    if (from >= chunk.length) return undefined
    from = chunk.indexOf(NEWLINE, from)
    if (from !== -1 && from < latest) return from + 1
    return latest <= chunk.length ? latest : undefined
  }

  #cutOutsideQuotes(chunk: Uint8Array, start: number, earliest: number, latest: number): number | undefined {
    const limit = Math.min(latest, chunk.length)
    let from = start
    while (from < limit) {
      if (from >= this.#stretch.end) {
        const { isQuoted } = this.#quotes
        this.#stretch = { end: this.#quotes.runEnd(chunk, from), isQuoted }
      }
      const { isQuoted } = this.#stretch
      const end = Math.min(this.#stretch.end, limit)
      if (!isQuoted && end > earliest) {
        const newline = indexBefore(chunk, NEWLINE, Math.max(from, earliest), end)
        if (newline < end) return newline + 1
      }
      from = end
    }
    return latest <= chunk.length ? latest : undefined
  }
}

/** First index of `byte` in [from, end), else `end`. */
function indexBefore(chunk: Uint8Array, byte: number, from: number, end: number): number {
  const index = chunk.subarray(from, end).indexOf(byte)
  return index === -1 ? end : from + index
}
