import { BATCH_ROWS_MAX, BATCH_TARGET_BYTES } from './batch-format.ts'
import { encodeBatch, encodeExactRow, encodePairBatch, encodePairBatches } from './encode-column.ts'
import { estimateBytes } from './estimate-bytes.ts'
import { ColumnBuilder } from './column-builder.ts'
import { encodeTextPairs } from './text/text-pairs.ts'
import { TextSlices } from './text/text-slices.ts'

/** The interval, in rows, at which sizes are sampled. */
const SAMPLE_EVERY = 32

/** Gathers rows into batches of at most 8192 rows or about 1 MiB, and encodes each full batch. */
export class RowEncoder {
  /** The first `#count` elements are the open batch. The array is reused, to avoid growing one for each batch. */
  readonly #open: unknown[] = []
  #count = 0
  #estimate = 0
  #chunks: Uint8Array[] = []
  #encodedBytes = 0
  #total = 0

  /** How many rows were appended so far. */
  get rows(): number {
    return this.#total + this.#count
  }

  /** Bytes that the encoder holds: encoded batches, and an estimate of the open one. */
  get heldBytes(): number {
    return this.#encodedBytes + this.#estimate
  }

  /** Bytes of the encoded batches. */
  get encodedBytes(): number {
    return this.#encodedBytes
  }

  append(row: unknown): void {
    const count = this.#count++
    this.#open[count] = row
    if (count % SAMPLE_EVERY === 0) this.#estimate += SAMPLE_EVERY * estimateBytes(row)
    if (count + 1 === BATCH_ROWS_MAX || this.#estimate >= BATCH_TARGET_BYTES) this.flush()
  }

  /** Encodes a row at once, as a batch of its own (see `encodeExactRow`). */
  appendExact(row: unknown): void {
    this.flush()
    this.#add(encodeExactRow(row), 1)
  }

  /** Appends many rows. Cuts whole batches out of the array without copying row by row. */
  appendAll(rows: readonly unknown[]): void {
    this.flush()
    for (let start = 0; start < rows.length;) {
      const end = batchEnd(rows, start)
      this.#add(encodeBatch(rows.slice(start, end), end - start), end - start)
      start = end
    }
  }

  /** Encodes the open batch, and releases its rows. */
  flush(): void {
    if (this.#count === 0) return
    const batch = encodeBatch(this.#open, this.#count)
    this.#open.fill(undefined, 0, this.#count)
    this.#add(batch, this.#count)
    this.#count = 0
    this.#estimate = 0
  }

  /** Removes and returns the encoded batches, without flushing. */
  take(): Uint8Array {
    const bytes = joined(this.#chunks, this.#encodedBytes)
    this.#chunks = []
    this.#encodedBytes = 0
    return bytes
  }

  /** Returns all rows encoded, and resets the encoder. */
  finish(): Uint8Array {
    this.flush()
    this.#total = 0
    return this.take()
  }

  #add(batch: Uint8Array, rows: number): void {
    this.#chunks.push(batch)
    this.#encodedBytes += batch.length
    this.#total += rows
  }
}

/** Finds where the batch that begins at `start` is full. */
function batchEnd(rows: readonly unknown[], start: number): number {
  const last = Math.min(start + BATCH_ROWS_MAX, rows.length)
  let bytes = 0
  for (let i = start; i < last; i += SAMPLE_EVERY) {
    bytes += SAMPLE_EVERY * estimateBytes(rows[i])
    if (bytes >= BATCH_TARGET_BYTES) return Math.min(i + SAMPLE_EVERY, last)
  }
  return last
}

/**
 * A weakly held pool of full-sized text buffers from finished encoders. Growing new ones in each task would create
 * twice their size in garbage.
 */
let textPool: WeakRef<TextSlices[]> | undefined
const POOLED_MAX = 16

function releaseTexts(texts: TextSlices): void {
  if (texts.capacityBytes < BATCH_TARGET_BYTES / 4 || texts.capacityBytes > 3 * BATCH_TARGET_BYTES) return
  const grown = textPool?.deref()
  if (grown === undefined) textPool = new WeakRef([texts])
  else if (grown.length < POOLED_MAX) grown.push(texts)
}

/** A RowEncoder for pairs that avoids allocating [key, value] arrays. */
export class PairEncoder {
  readonly #keys = new ColumnBuilder()
  readonly #values = new ColumnBuilder()
  #count = 0
  #estimate = 0
  #chunks: Uint8Array[] = []
  #encodedBytes = 0
  #encodedRows = 0
  #takenRows = 0
  /** The open batch when all its pairs are texts. Only one kind of batch is open at a time. */
  #texts: TextSlices | undefined
  /** Set by the first non-text pair, which disables the text path: alternating would produce single-row batches. */
  #isMixed = false

  /** How many pairs were ever appended. */
  get rowsTotal(): number {
    return this.#takenRows + this.#encodedRows + this.#count + (this.#texts?.count ?? 0)
  }

  get heldBytes(): number {
    return this.#encodedBytes + this.openBytes
  }

  /** Bytes of the open batch, by estimate. */
  get openBytes(): number {
    return this.#estimate + (this.#texts?.sizeBytes ?? 0)
  }

  /**
   * Appends a pair of ASCII strings as bytes, so that the strings can be collected at once.
   * @param bytes Unless empty, holds the value in [start, end).
   * @returns False, with nothing appended, if this pair or an earlier one does not qualify.
   */
  appendText(key: unknown, value: unknown, bytes: DataView, start: number, end: number): boolean {
    if (this.#isMixed || typeof key !== 'string' || typeof value !== 'string') return false
    const texts = (this.#texts ??= textPool?.deref()?.pop() ?? new TextSlices())
    if (!texts.appendText(key, value, bytes, start, end)) return false
    if (texts.count === BATCH_ROWS_MAX || texts.sizeBytes >= BATCH_TARGET_BYTES) this.flush()
    return true
  }

  append(key: unknown, value: unknown): void {
    if (!this.#isMixed) {
      this.flush()
      this.#isMixed = true
      this.#texts = undefined
    }
    const count = this.#count++
    this.#keys.set(count, key)
    this.#values.set(count, value)
    if (count % SAMPLE_EVERY === 0)
      this.#estimate += SAMPLE_EVERY * (estimateBytes(key) + estimateBytes(value))
    if (count + 1 === BATCH_ROWS_MAX || this.#estimate >= BATCH_TARGET_BYTES) this.flush()
  }

  flush(): void {
    const texts = this.#texts
    if (texts !== undefined && texts.count > 0) {
      this.#add(encodeTextPairs(texts.pairs()), texts.count)
      texts.clear()
    }
    if (this.#count === 0) return
    const batch = encodePairBatch(
      this.#keys.values(this.#count),
      this.#values.values(this.#count),
      this.#count,
    )
    this.#keys.clear(this.#count)
    this.#values.clear(this.#count)
    this.#add(batch, this.#count)
    this.#count = 0
    this.#estimate = 0
  }

  #add(batch: Uint8Array, rows: number): void {
    this.#chunks.push(batch)
    this.#encodedBytes += batch.length
    this.#encodedRows += rows
  }

  /** Returns all pairs encoded, and empties the encoder. */
  finish(): Uint8Array[] {
    this.flush()
    if (this.#texts !== undefined) releaseTexts(this.#texts)
    this.#texts = undefined
    return this.take().chunks
  }

  /** Removes and returns the encoded batches, without flushing. */
  take(): { chunks: Uint8Array[]; rows: number } {
    const taken = { chunks: this.#chunks, rows: this.#encodedRows }
    this.#chunks = []
    this.#encodedBytes = 0
    this.#takenRows += this.#encodedRows
    this.#encodedRows = 0
    return taken
  }
}

/** Bucket r is bytes [offsets[r], offsets[r + 1]). */
export interface EncodedBuckets {
  bytes: Uint8Array
  offsets: number[]
}

/**
 * Encodes buckets of a few pairs each, without an encoder and a buffer for each. The bytes are those of a `PairEncoder`.
 * @param pairs.buckets The bucket of each pair.
 * @returns undefined when a bucket may be more than one batch, or all take `bytesMax`
 */
export function encodeSmallBuckets(
  { keys, values, buckets }: { keys: readonly unknown[]; values: readonly unknown[]; buckets: Int32Array },
  bucketCount: number,
  bytesMax: number,
): EncodedBuckets | undefined {
  // A linked list for each bucket. Pairs count from 1, and 0 ends it.
  const links = new Int32Array(bucketCount + buckets.length + 1)
  for (let i = buckets.length; i > 0; i--) {
    links[bucketCount + i] = links[buckets[i - 1]!]!
    links[buckets[i - 1]!] = i
  }
  const offsets = new Array<number>(bucketCount + 1).fill(0)
  const bytes = encodePairBatches(write => {
    const someKeys: unknown[] = [undefined]
    const someValues: unknown[] = [undefined]
    for (let bucket = 0, end = 0; bucket < bucketCount; offsets[++bucket] = end) {
      let count = 0
      for (let i = links[bucket]!; i > 0; i = links[bucketCount + i]!) {
        if (count === SAMPLE_EVERY) return false
        someKeys[count] = keys[i - 1]
        someValues[count++] = values.at(i - 1)
      }
      if (count === 0) continue
      const estimate = SAMPLE_EVERY * (estimateBytes(someKeys[0]) + estimateBytes(someValues[0]))
      if (estimate >= BATCH_TARGET_BYTES) return false
      end = write(someKeys, someValues, count)
      if (end >= bytesMax) return false
    }
    return true
  })
  return bytes && { bytes, offsets }
}

/** Encodes a partition; an empty one has zero bytes. @throws VALUE_REFUSED for an unserializable value */
export function encodeRows(rows: Iterable<unknown>): Uint8Array {
  const encoder = new RowEncoder()
  if (Array.isArray(rows)) encoder.appendAll(rows)
  else for (const row of rows) encoder.append(row)
  return encoder.finish()
}

export function joined(chunks: readonly Uint8Array[], totalBytes: number): Uint8Array {
  if (chunks.length === 1) return chunks[0]!
  const bytes = new Uint8Array(totalBytes)
  let at = 0
  for (const chunk of chunks) {
    bytes.set(chunk, at)
    at += chunk.length
  }
  return bytes
}
