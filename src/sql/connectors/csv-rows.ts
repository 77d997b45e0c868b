const NEWLINE = 0x0a

/** Finds the ends of rows in a stream of CSV. */
export class CsvRows {
  /** The complete rows so far. */
  count = 0
  /** The bytes after the last of them. */
  openBytes = 0
  /** No row so far has been longer. */
  rowBytesMax = 0
  readonly #quote: number
  #isQuoted = false

  constructor(quote = '"') {
    this.#quote = quote.charCodeAt(0)
  }

  /** @returns the offset in the chunk after its last complete row; 0 if no row ends in it */
  scan(chunk: Uint8Array): number {
    let isQuoted = this.#isQuoted
    let end = 0
    // Unlike a Uint8Array, a Buffer searches many bytes at once.
    const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    let quoteAt = bytes.indexOf(this.#quote)
    for (let from = 0; ;) {
      const lineAt = bytes.indexOf(NEWLINE, from)
      const limit = lineAt < 0 ? bytes.length : lineAt
      for (; quoteAt >= 0 && quoteAt < limit; quoteAt = bytes.indexOf(this.#quote, quoteAt + 1))
        isQuoted = !isQuoted
      if (lineAt < 0) break
      from = lineAt + 1
      if (isQuoted) continue
      end = from
      this.count++
    }
    this.#isQuoted = isQuoted
    this.rowBytesMax = Math.max(this.rowBytesMax, this.openBytes + chunk.length)
    this.openBytes = end === 0 ? this.openBytes + chunk.length : chunk.length - end
    return end
  }
}
