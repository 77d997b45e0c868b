import { utf8BomBytes } from './text-bytes.ts'

const NEWLINE = 0x0a
const RETURN = 0x0d
const QUOTE = 0x22
/** Comma, semicolon, tab and pipe, for files whose delimiter is not specified. */
const COMMON_DELIMITERS: readonly number[] = [0x2c, 0x3b, 0x09, 0x7c]

export interface QuotingBytes {
  /** Undefined disables quoting. */
  quote: number | undefined
  /** Escapes a quote inside a quoted value: the quote itself, or a backslash. */
  escape: number
  /** A quote opens a value only after one of these, or at the start of a line. */
  delimiters: readonly number[]
}

const DEFAULT_QUOTING: QuotingBytes = { quote: QUOTE, escape: QUOTE, delimiters: COMMON_DELIMITERS }

/**
 * Tracks the quoting state of a CSV stream across chunks. A quote inside an unquoted value (5" pipe) is a literal
 * character.
 */
export class CsvQuotes {
  readonly #bytes: QuotingBytes
  /** The last byte of the previous chunk; undefined at the start of the file. */
  #previousByte: number | undefined
  /** The previous chunk ended in an escape or a possible closing quote, whose meaning depends on the next byte. */
  #needsLookahead = false
  #isQuoted = false

  constructor(bytes: QuotingBytes = DEFAULT_QUOTING) {
    this.#bytes = bytes
  }

  /** The next byte is in a quoted value. */
  get isQuoted(): boolean {
    return this.#isQuoted
  }

  /** Whether the input would end inside a quoted value if it ended here. */
  get isOpen(): boolean {
    return this.#isQuoted && !(this.#needsLookahead && this.#bytes.escape === this.#bytes.quote)
  }

  /**
   * Returns the end of the entirely quoted or entirely unquoted run that starts at `from`. `isQuoted` flips if the run
   * ends within the chunk. The caller must scan each chunk to its end.
   */
  runEnd(chunk: Uint8Array, from: number): number {
    const end = this.#isQuoted ? this.#afterClosingQuote(chunk, from) : this.#afterOpeningQuote(chunk, from)
    if (end === chunk.length) this.#previousByte = chunk.at(-1)
    return end
  }

  #afterOpeningQuote(chunk: Uint8Array, from: number): number {
    const { quote } = this.#bytes
    if (quote === undefined) return chunk.length
    for (let at = chunk.indexOf(quote, from); at >= 0; at = chunk.indexOf(quote, at + 1)) {
      if (!this.#mayOpen(chunk, at)) continue
      this.#isQuoted = true
      return at + 1
    }
    return chunk.length
  }

  #mayOpen(chunk: Uint8Array, at: number): boolean {
    const before = at === 0 ? this.#previousByte : chunk[at - 1]
    if (before === undefined || before === NEWLINE || before === RETURN) return true
    if (this.#bytes.delimiters.includes(before)) return true
    return this.#previousByte === undefined && at === utf8BomBytes(chunk)
  }

  #afterClosingQuote(chunk: Uint8Array, from: number): number {
    const { quote, escape } = this.#bytes
    const isDoubled = escape === quote
    let start = from
    if (this.#needsLookahead) {
      this.#needsLookahead = false
      if (isDoubled && chunk[start] !== quote) {
        this.#isQuoted = false
        return start
      }
      start += 1
    }
    for (;;) {
      const at = chunk.indexOf(quote!, start)
      const end = at < 0 ? chunk.length : at
      if (!isDoubled && escapesBefore(chunk, escape, start, end) % 2 === 1) {
        this.#needsLookahead = at < 0
        if (at < 0) return end
        start = at + 1
        continue
      }
      if (at < 0) return end
      if (isDoubled && at + 1 === chunk.length) {
        this.#needsLookahead = true
        return chunk.length
      }
      if (isDoubled && chunk[at + 1] === quote) {
        start = at + 2
        continue
      }
      this.#isQuoted = false
      return at + 1
    }
  }
}

function escapesBefore(chunk: Uint8Array, escape: number, start: number, end: number): number {
  let at = end
  while (at > start && chunk[at - 1] === escape) at -= 1
  return end - at
}
