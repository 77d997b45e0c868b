import { ByteWriter } from '../rows/index.ts'

/** Writes the primitives of the closure format. Each value has exactly one encoding. */
export class ClosureWriter extends ByteWriter {
  constructor() {
    // Capture has already enforced the size limit.
    super(1024, Infinity)
  }

  boolean(value: boolean): void {
    this.byte(value ? 1 : 0)
  }

  /** Writes a number as IEEE 754. NaN always has the same bits. */
  number(value: number): void {
    this.float64(Number.isNaN(value) ? Number.NaN : value)
  }

  /** Writes a string as UTF-8, or as UTF-16 where lone surrogates would not survive that. */
  string(value: string): void {
    const wellFormed = value.isWellFormed()
    const bytes = Buffer.from(value, wellFormed ? 'utf8' : 'utf16le')
    this.boolean(wellFormed)
    this.blob(bytes)
  }

  blob(bytes: Uint8Array): void {
    this.count(bytes.length)
    this.bytes(bytes)
  }

  list<T>(items: readonly T[], write: (item: T) => void): void {
    this.count(items.length)
    for (const item of items) write(item)
  }
}

/** Reads what `ClosureWriter` writes. No length may exceed the input's. @throws RangeError for malformed input */
export class ClosureReader {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  }

  byte(): number {
    const value = this.#bytes[this.#at]
    if (value === undefined) throw new RangeError('they end too early')
    this.#at++
    return value
  }

  boolean(): boolean {
    const value = this.byte()
    if (value > 1) throw new RangeError(`${value} is not a boolean`)
    return value === 1
  }

  /** Reads a length or an index. Every item takes at least one byte, so it cannot exceed the input's length. */
  count(): number {
    let value = 0
    for (let scale = 1; ; scale *= 0x80) {
      const byte = this.byte()
      value += (byte & 0x7f) * scale
      if (value > this.#bytes.length)
        throw new RangeError(`${value} does not fit into ${this.#bytes.length} bytes`)
      if (byte < 0x80) return value
      if (scale > 0x10_0000_0000) throw new RangeError('a number without end')
    }
  }

  number(): number {
    const start = this.#take(8)
    return this.#bytes.readDoubleLE(start)
  }

  string(): string {
    const encoding = this.boolean() ? 'utf8' : 'utf16le'
    const length = this.count()
    const start = this.#take(length)
    return this.#bytes.toString(encoding, start, start + length)
  }

  /** Copies bytes, so that they are aligned and keep no other bytes alive. */
  blob(): Uint8Array {
    const length = this.count()
    const start = this.#take(length)
    return new Uint8Array(this.#bytes.subarray(start, start + length))
  }

  list<T>(read: () => T): T[] {
    const length = this.count()
    const items: T[] = []
    for (let i = 0; i < length; i++) items.push(read())
    return items
  }

  end(): void {
    if (this.#at !== this.#bytes.length)
      throw new RangeError(`${this.#bytes.length - this.#at} bytes follow the end`)
  }

  #take(bytes: number): number {
    const start = this.#at
    if (start + bytes > this.#bytes.length) throw new RangeError('they end too early')
    this.#at += bytes
    return start
  }
}
