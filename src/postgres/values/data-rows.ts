import { invariant } from '../../base/errors.ts'
import { POSTGRES } from '../config.ts'
import { failure } from '../errors.ts'
import { HEADER_BYTES } from '../wire/encoding.ts'

const QUOTE = 0x22
const COMMA = 0x2c
const NEWLINE = 0x0a
const DATA_ROW = 0x44
/** The header of a message, and its number of values. */
const ROW_HEAD_BYTES = HEADER_BYTES + 2
const LENGTH_BYTES = 4

export interface OutputColumn {
  name: string
  /** For the binary format, unless that is the text itself. */
  encode: ((text: string) => Uint8Array) | undefined
}

/** Rewrites DuckDB's CSV as DataRow messages, byte by byte. There, only NULL is empty and has no quotes. */
export class DataRowWriter {
  readonly #columns: readonly OutputColumn[]
  #output = Buffer.alloc(0)
  #view = new DataView(this.#output.buffer)
  #rowStart = 0
  #valueStart = ROW_HEAD_BYTES + LENGTH_BYTES
  #end = this.#valueStart
  #column = 0
  /** The quotes of the current value so far. While they are odd, commas and newlines are part of it. */
  #quotes = 0

  constructor(columns: readonly OutputColumn[]) {
    this.#columns = columns
  }

  /** @param csv May end anywhere. @returns the rows that are complete now */
  write(csv: Uint8Array): Buffer {
    for (let at = 0; at < csv.length; at++) {
      this.#reserve(csv.length - at)
      at = this.#copyValue(csv, at)
      if (at < csv.length) this.#endValue(csv[at] === NEWLINE)
    }
    this.#checkRowSize()
    return this.#takeRows()
  }

  end(): void {
    invariant(this.#column === 0 && this.#end === this.#valueStart, 'a result ends with a whole row')
  }

  /** @returns the position of the value's delimiter, or the end of the chunk */
  #copyValue(csv: Uint8Array, from: number): number {
    const output = this.#output
    let end = this.#end
    let at = from
    for (; at < csv.length; at++) {
      const byte = csv[at]!
      if (byte <= COMMA) {
        if ((byte === COMMA || byte === NEWLINE) && this.#quotes % 2 === 0) break
        // Of a doubled quote, the second is kept.
        if (byte === QUOTE && (++this.#quotes === 1 || this.#quotes % 2 === 0)) continue
        if (byte === 0) throw this.#nulError()
      }
      output[end++] = byte
    }
    this.#end = end
    return at
  }

  #endValue(isLast: boolean): void {
    invariant(isLast === (this.#column === this.#columns.length - 1), 'a row has the described columns')
    const start = this.#valueStart
    const isNull = this.#end === start && this.#quotes === 0
    const { encode } = this.#columns[this.#column]!
    if (encode !== undefined && !isNull) {
      const bytes = encode(this.#output.toString('utf8', start, this.#end))
      this.#reserve(bytes.length)
      this.#output.set(bytes, start)
      this.#end = start + bytes.length
    }
    this.#view.setInt32(start - LENGTH_BYTES, isNull ? -1 : this.#end - start)
    this.#column++
    if (isLast) this.#endRow()
    this.#end += LENGTH_BYTES
    this.#valueStart = this.#end
    this.#quotes = 0
  }

  #endRow(): void {
    this.#checkRowSize()
    this.#view.setUint8(this.#rowStart, DATA_ROW)
    this.#view.setInt32(this.#rowStart + 1, this.#end - this.#rowStart - 1)
    this.#view.setUint16(this.#rowStart + HEADER_BYTES, this.#columns.length)
    this.#rowStart = this.#end
    this.#end += ROW_HEAD_BYTES
    this.#column = 0
  }

  #takeRows(): Buffer {
    const length = this.#rowStart
    const rows = Buffer.from(this.#output.subarray(0, length))
    if (length > 0) this.#output.copyWithin(0, length, this.#end)
    this.#rowStart = 0
    this.#valueStart -= length
    this.#end -= length
    return rows
  }

  #reserve(bytes: number): void {
    if (this.#end + bytes <= this.#output.length) return
    const larger = Buffer.alloc(2 * (this.#end + bytes))
    this.#output.copy(larger)
    this.#output = larger
    this.#view = new DataView(larger.buffer)
  }

  #checkRowSize(): void {
    if (this.#end - this.#rowStart > POSTGRES.rowBytes)
      throw failure('limitExceeded', `a row of a result may have ${POSTGRES.rowBytes / 2 ** 20} MiB`)
  }

  /** Many clients would silently cut the text there. */
  #nulError(): Error {
    const { name } = this.#columns[this.#column]!
    return failure(
      'invalidCharacter',
      `column "${name}" has a NUL character, which PostgreSQL's text cannot hold: select it with encode(), or with replace(…, chr(0), '')`,
    )
  }
}
