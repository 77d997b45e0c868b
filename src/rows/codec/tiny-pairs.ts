import { align, COLUMN, HEADER_BYTES, MAGIC, TEXT, VERSION } from './batch-format.ts'
import { decodePairBatches, type PairColumns } from './row-decoder.ts'

/** Batches up to this size are cheaper to copy than to process separately. */
const TINY_ROWS_MAX = 32

/**
 * Decodes pairs like `decodePairBatches`, but joins neighbouring tiny batches, up to about `rowsMax` pairs.
 * @throws BAD_MESSAGE as it does
 */
export function* decodeJoinedPairs(
  bytes: Uint8Array,
  rowsMax: number,
): Generator<PairColumns, void, undefined> {
  // Buffer's slice() would return a view, not a copy.
  const reader = new TinyPairReader(bytes.byteOffset % 8 === 0 ? bytes : new Uint8Array(bytes))
  while (!reader.isDone) {
    const large = reader.gather(rowsMax)
    const { keys, values } = reader
    reader.keys = []
    reader.values = []
    if (keys.length > 0) yield { count: keys.length, keys, values }
    if (large !== undefined) yield large
  }
}

/** Reads tiny columns of numbers and of short texts in place: the views and objects of the general decoder would cost far more. */
class TinyPairReader {
  keys: unknown[] = []
  values: unknown[] = []
  readonly #bytes: Buffer
  readonly #view: DataView
  readonly #sizeBytes: number
  #start = 0

  constructor({ buffer, byteOffset, byteLength }: Uint8Array) {
    this.#bytes = Buffer.from(buffer, byteOffset, byteLength)
    this.#view = new DataView(buffer, byteOffset, byteLength)
    this.#sizeBytes = byteLength
  }

  get isDone(): boolean {
    return this.#start === this.#sizeBytes
  }

  /** Adds tiny batches to `keys` and `values`. @returns the larger batch that has stopped it */
  gather(rowsMax: number): PairColumns | undefined {
    while (!this.isDone && this.keys.length + TINY_ROWS_MAX <= rowsMax) {
      if (this.#readSimple()) continue
      const batch = this.#readAny()
      if (batch.count > TINY_ROWS_MAX) return batch
      for (let i = 0; i < batch.count; i++) {
        this.keys.push(batch.keys[i])
        this.values.push(batch.values[i])
      }
    }
    return undefined
  }

  #readAny(): PairColumns {
    const start = this.#start
    // If the batch decodes, its header is complete.
    const [batch] = decodePairBatches(this.#bytes.subarray(start))
    this.#start += this.#view.getUint32(start + 4, true)
    return batch!
  }

  /** False, with nothing read, for other columns and for whatever is malformed. */
  #readSimple(): boolean {
    const view = this.#view
    const start = this.#start
    if (this.#sizeBytes - start < HEADER_BYTES + 8) return false
    const end = start + view.getUint32(start + 4, true)
    const count = view.getUint32(start + 8, true)
    if (count > TINY_ROWS_MAX || end > this.#sizeBytes || end % 8 !== 0) return false
    if (view.getUint16(start, true) !== MAGIC || view.getUint8(start + 2) !== VERSION) return false
    const tuple = start + HEADER_BYTES
    if (view.getUint8(tuple) !== COLUMN.tuple || view.getUint8(tuple + 1) !== 2) return false
    const before = this.keys.length
    const keysEnd = this.#readColumn(this.keys, count, tuple + 2, end)
    if (keysEnd < 0 || this.#readColumn(this.values, count, keysEnd, end) < 0) {
      if (this.keys.length > before) this.keys.length = this.values.length = before
      return false
    }
    this.#start = end
    return true
  }

  /** @returns where the column ends, or -1 with nothing added */
  #readColumn(into: unknown[], count: number, start: number, end: number): number {
    if (start >= end) return -1
    const view = this.#view
    const kind = view.getUint8(start)
    if (kind === COLUMN.string) return this.#readTexts(into, count, start + 1, end)
    if (kind !== COLUMN.int32 && kind !== COLUMN.float64) return -1
    const width = kind === COLUMN.int32 ? 4 : 8
    let at = align(start + 1, width)
    if (at + count * width > end) return -1
    for (let i = 0; i < count; i++, at += width)
      into.push(width === 4 ? view.getInt32(at, true) : view.getFloat64(at, true))
    return at
  }

  #readTexts(into: unknown[], count: number, start: number, end: number): number {
    const view = this.#view
    const lengths = align(start + 2, 4) + 4
    let at = lengths + count
    if (at > end || view.getUint8(start) !== TEXT.latin1 || view.getUint8(start + 1) !== 1) return -1
    let sizeBytes = 0
    for (let i = 0; i < count; i++) sizeBytes += view.getUint8(lengths + i)
    if (sizeBytes !== view.getUint32(lengths - 4, true) || at + sizeBytes > end) return -1
    for (let i = 0; i < count; i++)
      into.push(this.#bytes.toString('latin1', at, (at += view.getUint8(lengths + i))))
    return at
  }
}
