/** Concatenated ASCII strings. String i spans from `ends[i - 1]` to `ends[i]`. */
export interface TextColumn {
  bytes: Uint8Array
  /** A view of the same bytes. */
  view: DataView
  ends: Uint32Array
}

const BYTES_MIN = 64
const ROWS_MIN = 16

/** A batch has at most 2^13 rows. */
export const ROW_BITS = 13
export const ROW_MASK = (1 << ROW_BITS) - 1
/** Small enough that the rows of one gather stay in the L1 cache. */
export const GATHER_ROWS = 128
const gatherStarts = new Int32Array(GATHER_ROWS)
const gatherEnds = new Int32Array(GATHER_ROWS)
/** Never read. It keeps the compiler from dropping the reads that fill the cache. */
const touched = new Uint8Array(GATHER_ROWS)

/** A reusable, growable column. Its arrays are valid until the first row is added after `clear`. */
export class TextColumnBuilder implements TextColumn {
  bytes = new Uint8Array(BYTES_MIN)
  view = new DataView(this.bytes.buffer)
  ends = new Uint32Array(ROWS_MIN)
  length = 0

  /** Adds the text in [start, end). */
  add(row: number, from: DataView, start: number, end: number): void {
    this.#fit(row, end - start)
    this.length = this.ends[row] = copyAscii(from, start, end, this.view, this.length)
  }

  /** Appends scattered strings of other columns, starting at `row`. For `names` see `prefetchTexts`. */
  gather(row: number, columns: readonly TextColumn[], names: Uint32Array, newline: boolean): void {
    const count = names.length
    this.#fit(row + count - 1, prefetchTexts(columns, names) + count)
    const { view, ends } = this
    let { length } = this
    for (let i = 0; i < count; i++) {
      length = copyAscii(
        columns[names[i]! >>> ROW_BITS]!.view,
        gatherStarts[i]!,
        gatherEnds[i]!,
        view,
        length,
      )
      if (newline) view.setUint8(length++, NEWLINE)
      ends[row + i] = length
    }
    this.length = length
  }

  /** Adds a string. False when it is not ASCII: then nothing is added. */
  addText(row: number, text: string): boolean {
    this.#fit(row, text.length)
    const { bytes, length } = this
    let all = 0
    for (let i = 0; i < text.length; i++) {
      const unit = text.charCodeAt(i)
      all |= unit
      bytes[length + i] = unit
    }
    if (all >= 0x80) return false
    this.length = this.ends[row] = length + text.length
    return true
  }

  /** Appends a newline to the last row. */
  newline(row: number): void {
    this.bytes[this.length++] = NEWLINE
    this.ends[row] = this.length
  }

  clear(): void {
    this.length = 0
  }

  /** Ensures capacity for a string and a newline. */
  #fit(row: number, sizeBytes: number): void {
    if (row >= this.ends.length) {
      const ends = new Uint32Array(2 * row)
      ends.set(this.ends)
      this.ends = ends
    }
    if (this.length + sizeBytes < this.bytes.length) return
    const bytes = new Uint8Array(2 * (this.length + sizeBytes + 1))
    bytes.set(this.bytes.subarray(0, this.length))
    this.bytes = bytes
    this.view = new DataView(bytes.buffer)
  }
}

const NEWLINE = 0x0a

/**
 * Locates and prefetches scattered strings. Short loops let the processor overlap their cache misses.
 * @param names At most `GATHER_ROWS` row references, each `column << ROW_BITS | row`.
 * @returns their total size in bytes
 */
export function prefetchTexts(columns: readonly TextColumn[], names: Uint32Array): number {
  const count = names.length
  for (let i = 0; i < count; i++) {
    const { ends } = columns[names[i]! >>> ROW_BITS]!
    const at = names[i]! & ROW_MASK
    gatherStarts[i] = at === 0 ? 0 : ends[at - 1]!
    gatherEnds[i] = ends[at]!
  }
  let sizeBytes = 0
  for (let i = 0; i < count; i++) {
    const { bytes } = columns[names[i]! >>> ROW_BITS]!
    const start = gatherStarts[i]!
    const end = gatherEnds[i]!
    sizeBytes += end - start
    if (end > start) touched[i] = bytes[start]! | bytes[(start + end) >>> 1]! | bytes[end - 1]!
  }
  return sizeBytes
}

/**
 * Copies eight bytes at a time as doubles, because a native call costs more than copying a line. ASCII never forms a
 * NaN, whose bits could change.
 * @returns the end of the copy
 */
function copyAscii(from: DataView, start: number, end: number, to: DataView, at: number): number {
  const shift = at - start
  let i = start
  if (end - start < 8) {
    for (; i < end; i++) to.setUint8(i + shift, from.getUint8(i))
    return end + shift
  }
  for (; i + 32 <= end; i += 32) {
    const first = from.getFloat64(i, true)
    const second = from.getFloat64(i + 8, true)
    const third = from.getFloat64(i + 16, true)
    const fourth = from.getFloat64(i + 24, true)
    to.setFloat64(i + shift, first, true)
    to.setFloat64(i + shift + 8, second, true)
    to.setFloat64(i + shift + 16, third, true)
    to.setFloat64(i + shift + 24, fourth, true)
  }
  for (; i + 8 < end; i += 8) to.setFloat64(i + shift, from.getFloat64(i, true), true)
  // The last eight bytes may overlap those before.
  to.setFloat64(end + shift - 8, from.getFloat64(end - 8, true), true)
  return end + shift
}

/** Decodes the first `count` strings of a column. */
export function textsOf({ bytes, ends }: TextColumn, count: number): string[] {
  const size = count === 0 ? 0 : ends[count - 1]!
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, size).toString('latin1')
  const all: string[] = []
  for (let i = 0, start = 0; i < count; i++) {
    const end = ends[i]!
    all.push(text.slice(start, end))
    start = end
  }
  return all
}
