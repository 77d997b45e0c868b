/** A column of ASCII texts, one after the other. Text i ends at `ends[i]`, and begins where the one before ends. */
export interface TextColumn {
  bytes: Uint8Array
  /** A view of the same bytes. */
  view: DataView
  ends: Uint32Array
}

const BYTES_MIN = 64
const ROWS_MIN = 16

/**
 * A column that grows row by row. It is used again and again: its parts are valid until the next row after `clear`.
 */
export class TextColumnBuilder implements TextColumn {
  bytes = new Uint8Array(BYTES_MIN)
  view = new DataView(this.bytes.buffer)
  ends = new Uint32Array(ROWS_MIN)
  length = 0

  /**
   * Adds a text. It copies eight bytes at a time, as numbers, since a call into the engine costs more than a line of
   * text. ASCII is never NaN, whose bits might change.
   */
  add(row: number, from: DataView, start: number, end: number): void {
    this.#fit(row, end - start)
    const to = this.view
    let at = this.length
    let i = start
    for (; i + 8 <= end; i += 8, at += 8) to.setFloat64(at, from.getFloat64(i, true), true)
    for (; i < end; i++, at++) to.setUint8(at, from.getUint8(i))
    this.length = this.ends[row] = at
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

  /** Adds a newline behind the text of the last row. */
  newline(row: number): void {
    this.bytes[this.length++] = NEWLINE
    this.ends[row] = this.length
  }

  clear(): void {
    this.length = 0
  }

  /** Makes room for a text and a newline. */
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

/** Makes strings of the first texts of a column. */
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
