/** The maximum UTF-8 size of one UTF-16 code unit. */
const UNIT_BYTES_MAX = 3
const BYTES_MAX = 8 * 2 ** 20

/**
 * Encodes strings into a reused buffer. Allocating for each would cost more in page faults and garbage collection than
 * the encoding.
 */
export class TextBuffer {
  #buffer: Buffer | undefined
  #usedBytes = 0

  /** The text as UTF-8, valid until `clear`. */
  encode(text: string): Uint8Array {
    const neededBytes = UNIT_BYTES_MAX * text.length
    if (this.#buffer === undefined || this.#usedBytes + neededBytes > this.#buffer.length) {
      if (neededBytes > BYTES_MAX) return Buffer.from(text)
      this.#buffer = Buffer.allocUnsafeSlow(Math.min(2 * (this.#usedBytes + neededBytes), BYTES_MAX))
      this.#usedBytes = 0
    }
    const start = this.#usedBytes
    const length = this.#buffer.write(text, start)
    this.#usedBytes += length
    return new Uint8Array(this.#buffer.buffer, start, length)
  }

  clear(): void {
    this.#usedBytes = 0
  }
}
