import { ShoalError } from '../../base/errors.ts'
import { align, BATCH_BYTES_MAX, MAGIC, VERSION } from './batch-format.ts'

/** `reset` drops a larger buffer, so that one huge batch does not pin it for the life of the thread. */
const RETAINED_BYTES_MAX = 16 << 20

/** V8 keeps a typed array of up to this size on its heap, which is many times faster than an ArrayBuffer. */
const HEAP_BYTES_MAX = 64

/** Longer strings are written natively. The length prefix of a short one fits in one byte. */
const SHORT_TEXT_UNITS = 24

/** A growable little-endian buffer. Alignment is relative to its start, and padding is zeroed. */
export class ByteWriter {
  readonly #limitBytes: number
  #buffer: Buffer
  #view: DataView
  #length = 0

  constructor(capacityBytes: number, limitBytes = BATCH_BYTES_MAX) {
    this.#limitBytes = limitBytes
    this.#buffer = Buffer.alloc(capacityBytes)
    this.#view = new DataView(this.#buffer.buffer)
  }

  get length(): number {
    return this.#length
  }

  reset(): void {
    if (this.#buffer.length > RETAINED_BYTES_MAX) this.#use(Buffer.alloc(RETAINED_BYTES_MAX >> 4))
    this.#length = 0
  }

  byte(value: number): void {
    if (this.#length === this.#buffer.length) this.#grow(this.#length + 1)
    this.#buffer[this.#length++] = value
  }

  uint16(value: number): void {
    const at = this.#take(2, 2)
    this.#view.setUint16(at, value, true)
  }

  uint32(value: number): void {
    const at = this.#take(4, 4)
    this.#view.setUint32(at, value, true)
  }

  uint32At(position: number, value: number): void {
    this.#view.setUint32(position, value, true)
  }

  byteAt(position: number, value: number): void {
    this.#buffer[position] = value
  }

  /** Reserves bytes. The view is valid until the next call that grows the buffer. */
  uint8Array(count: number): Uint8Array {
    const at = this.#take(count, 1)
    return new Uint8Array(this.#buffer.buffer, at, count)
  }

  uint16Array(count: number): Uint16Array {
    const at = this.#take(count * 2, 2)
    return new Uint16Array(this.#buffer.buffer, at, count)
  }

  uint32Array(count: number): Uint32Array {
    const at = this.#take(count * 4, 4)
    return new Uint32Array(this.#buffer.buffer, at, count)
  }

  int32Array(count: number): Int32Array {
    const at = this.#take(count * 4, 4)
    return new Int32Array(this.#buffer.buffer, at, count)
  }

  float64Array(count: number): Float64Array {
    const at = this.#take(count * 8, 8)
    return new Float64Array(this.#buffer.buffer, at, count)
  }

  /** Writes one element of what `float64Array` reserves. */
  alignedFloat64(value: number): void {
    const at = this.#take(8, 8)
    this.#view.setFloat64(at, value, true)
  }

  /** Truncates to an earlier length. */
  rewind(length: number): void {
    this.#length = length
  }

  /** Writes an integer from 0 to 2^53 as an unsigned LEB128 varint. */
  count(value: number): void {
    let rest = value
    while (rest >= 0x80) {
      this.byte((rest % 0x80) | 0x80)
      rest = Math.floor(rest / 0x80)
    }
    this.byte(rest)
  }

  float64(value: number): void {
    const at = this.#take(8, 1)
    this.#buffer.writeDoubleLE(value, at)
  }

  /** Writes a length-prefixed string in its canonical encoding (tagged-format.ts). */
  prefixedText(text: string): void {
    if (text.length > SHORT_TEXT_UNITS || !this.#shortAscii(text)) this.#anyText(text)
  }

  /**
   * A loop is faster than a native call for short strings. Returns false, and writes nothing, unless the string is
   * ASCII.
   */
  #shortAscii(text: string): boolean {
    const start = this.#length
    this.byte(2 * text.length)
    const at = this.#take(text.length, 1)
    for (let i = 0; i < text.length; i++) {
      const unit = text.charCodeAt(i)
      if (unit >= 0x80) {
        this.#length = start
        return false
      }
      this.#buffer[at + i] = unit
    }
    return true
  }

  #anyText(text: string): void {
    const wellFormed = text.isWellFormed()
    const sizeBytes = wellFormed ? Buffer.byteLength(text) : 2 * text.length
    this.count(2 * sizeBytes + (wellFormed ? 0 : 1))
    this.text(text, wellFormed ? 'utf8' : 'ucs2', sizeBytes)
  }

  bytes(bytes: Uint8Array): void {
    const at = this.#take(bytes.length, 1)
    this.#buffer.set(bytes, at)
  }

  text(text: string, encoding: 'latin1' | 'utf8' | 'ucs2', sizeBytes: number): void {
    const at = this.#take(sizeBytes, 1)
    this.#buffer.write(text, at, sizeBytes, encoding)
  }

  pad(width: number): void {
    this.#take(0, width)
  }

  /** Copies what was written. */
  copy(): Uint8Array {
    if (this.#length <= HEAP_BYTES_MAX) {
      const bytes = new Uint8Array(this.#length)
      for (let i = 0; i < bytes.length; i++) bytes[i] = this.#buffer[i]!
      return bytes
    }
    return new Uint8Array(this.#buffer.buffer.slice(0, this.#length))
  }

  /** Copies what was written, then `rest`, then zeros up to `sizeBytes`. That saves a large last part one copy. */
  copyWith(rest: Uint8Array, sizeBytes: number): Uint8Array {
    const bytes = new Uint8Array(Buffer.allocUnsafeSlow(sizeBytes).buffer)
    bytes.set(this.#buffer.subarray(0, this.#length))
    bytes.set(rest, this.#length)
    return bytes.fill(0, this.#length + rest.length)
  }

  /** Reserves bytes, perhaps in a new buffer: callers read `#buffer` only afterwards. */
  #take(sizeBytes: number, width: number): number {
    const start = align(this.#length, width)
    const end = start + sizeBytes
    if (end > this.#buffer.length) this.#grow(end)
    for (let gap = this.#length; gap < start; gap++) this.#buffer[gap] = 0
    this.#length = end
    return start
  }

  #grow(needed: number): void {
    if (needed > this.#limitBytes) {
      const details = { what: 'one batch of rows', bytes: needed, limitBytes: this.#limitBytes }
      throw new ShoalError(
        'TOO_LARGE',
        details,
        `one batch of rows is larger than ${this.#limitBytes} bytes: make elements smaller`,
      )
    }
    const wider = Buffer.alloc(Math.max(needed, this.#buffer.length * 2))
    wider.set(this.#buffer.subarray(0, this.#length))
    this.#use(wider)
  }

  #use(buffer: Buffer): void {
    this.#buffer = buffer
    this.#view = new DataView(buffer.buffer)
  }
}

/** Begins a batch of this many rows. The caller fills in its size at the end. */
export function writeBatchHeader(writer: ByteWriter, count: number): void {
  writer.uint16(MAGIC)
  writer.byte(VERSION)
  writer.byte(0)
  writer.uint32(0)
  writer.uint32(count)
  writer.uint32(0)
}
