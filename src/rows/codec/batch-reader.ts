import { align, malformed } from './batch-format.ts'

/** Limits a varint to eight bytes, which covers 2^53. */
const VARINT_SCALE_MAX = 0x80 ** 7

/** Reads one batch, and checks every length against the batch's end. Positions are relative to the batch's start. */
export class BatchReader {
  readonly #bytes: Buffer
  /** Whether the batch is in a SharedArrayBuffer. */
  readonly isShared: boolean
  #position: number
  readonly #end: number

  /** @param bytes Exactly one batch, 8-byte aligned. */
  constructor(bytes: Uint8Array, position: number) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.isShared = bytes.buffer instanceof SharedArrayBuffer
    this.#position = position
    this.#end = bytes.byteLength
  }

  get remainingBytes(): number {
    return this.#end - this.#position
  }

  byte(): number {
    return this.#bytes[this.#take(1, 1)]!
  }

  uint16(): number {
    return this.#bytes.readUInt16LE(this.#take(2, 2))
  }

  uint32(): number {
    return this.#bytes.readUInt32LE(this.#take(4, 4))
  }

  int32Array(count: number): Int32Array {
    return new Int32Array(this.#bytes.buffer, this.#bytes.byteOffset + this.#take(count * 4, 4), count)
  }

  float64Array(count: number): Float64Array {
    return new Float64Array(this.#bytes.buffer, this.#bytes.byteOffset + this.#take(count * 8, 8), count)
  }

  /** Reads bytes, never as a view of shared memory: see `numbers` in decode-column.ts. */
  uint8Array(count: number): Uint8Array {
    const at = this.#bytes.byteOffset + this.#take(count, 1)
    const values = new Uint8Array(this.#bytes.buffer, at, count)
    return this.isShared ? values.slice() : values
  }

  /** Reads whole numbers of 1, 2 or 4 bytes each, never as a view of shared memory. */
  lengths(width: number, count: number): Uint8Array | Uint16Array | Uint32Array {
    if (width === 1) return this.uint8Array(count)
    if (width !== 2 && width !== 4) throw malformed(`lengths of ${width} bytes`)
    const at = this.#bytes.byteOffset + this.#take(count * width, width)
    const values =
      width === 2
        ? new Uint16Array(this.#bytes.buffer, at, count)
        : new Uint32Array(this.#bytes.buffer, at, count)
    return this.isShared ? values.slice() : values
  }

  latin1(sizeBytes: number): string {
    const at = this.#take(sizeBytes, 1)
    return this.#bytes.toString('latin1', at, at + sizeBytes)
  }

  utf8(sizeBytes: number): string {
    const at = this.#take(sizeBytes, 1)
    return this.#bytes.toString('utf8', at, at + sizeBytes)
  }

  utf16(sizeBytes: number): string {
    const at = this.#take(sizeBytes, 1)
    return this.#bytes.toString('ucs2', at, at + sizeBytes)
  }

  /** Reads an unsigned LEB128 varint. */
  count(): number {
    let value = 0
    for (let scale = 1; scale <= VARINT_SCALE_MAX; scale *= 0x80) {
      const byte = this.byte()
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
    }
    throw malformed('a number without end')
  }

  /** Reads an item count. Each item takes at least one byte, which bounds it. */
  itemCount(): number {
    const value = this.count()
    if (value > this.remainingBytes) throw malformed(`${value} values in ${this.remainingBytes} bytes`)
    return value
  }

  float64(): number {
    return this.#bytes.readDoubleLE(this.#take(8, 1))
  }

  /** Reads a length-prefixed string. */
  prefixedText(): string {
    const size = this.count()
    const sizeBytes = Math.floor(size / 2)
    return size % 2 === 0 ? this.utf8(sizeBytes) : this.utf16(sizeBytes)
  }

  /** Copies bytes, so that decoded values do not alias the batch. */
  copy(sizeBytes: number): Buffer<ArrayBuffer> {
    const at = this.#take(sizeBytes, 1)
    return Buffer.from(this.#bytes.subarray(at, at + sizeBytes))
  }

  #take(sizeBytes: number, width: number): number {
    const start = align(this.#position, width)
    if (start + sizeBytes > this.#end)
      throw malformed(`a column ends ${start + sizeBytes - this.#end} bytes too late`)
    this.#position = start + sizeBytes
    return start
  }
}
