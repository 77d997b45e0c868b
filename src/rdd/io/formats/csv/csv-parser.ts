import { retainedString } from '../../../../rows/values/retained-string.ts'

/** What separates and encloses the values of a CSV text. */
export interface CsvSyntax {
  delimiter: string
  /** Empty: quotes mean nothing. */
  quote: string
  /** Stands before a quote that is part of a quoted value: the quote itself (RFC 4180), or a backslash as Spark writes. */
  escape: string
}

/** What is no CSV, and where it begins in the text. */
export class CsvError extends Error {
  readonly position: number

  constructor(reason: string, position: number) {
    super(reason)
    this.position = position
  }
}

/** The text ends inside a quoted value. */
export class UnclosedQuote extends CsvError {}

/**
 * Reads records of whole lines: our own, because a dataset needs from a parser what none on offer gives together: quotes
 * that are just part of an unquoted value, line ends of all systems in one file, and the exact place of what is wrong. It
 * jumps from one separator to the next, and needs a quarter of the time of `csv-parse`, with which its tests compare it.
 */
export class CsvParser {
  readonly #text: string
  readonly #syntax: CsvSyntax
  #at: number
  #recordStart = 0
  #firstLineEnd = 0
  /** `#returnAt` as it was when a record with quotes began. */
  #firstReturnAt = -1
  /** Where the next of each stands, at or behind `#at`; the text's length when there is none. */
  #quoteAt = -1
  #returnAt = -1

  constructor(text: string, syntax: CsvSyntax, start = 0) {
    this.#at = start
    this.#text = text
    this.#syntax = syntax
  }

  /** Where the next record begins. */
  get position(): number {
    return this.#at
  }

  /** Where the record that was read last begins. */
  get recordStart(): number {
    return this.#recordStart
  }

  /** Where the line begins that follows the first one of the record that was read last. */
  get secondLine(): number {
    return this.#behind(this.#firstLineEnd)
  }

  /** Gives up the last record, which had quotes, and reads its further lines as records. */
  resumeAtSecondLine(): void {
    this.#at = this.secondLine
    this.#returnAt = this.#firstReturnAt
  }

  /** The values of the next record; undefined at the end. Empty lines are no records. @throws CsvError */
  next(): string[] | undefined {
    const text = this.#text
    while (this.#at < text.length) {
      const end = this.#lineEnd(this.#at)
      if (end === this.#at) {
        this.#at = this.#behind(end)
        continue
      }
      this.#recordStart = this.#at
      this.#firstLineEnd = end
      if (this.#nextQuote() >= end) {
        const values = text.slice(this.#at, end).split(this.#syntax.delimiter)
        for (let i = 0; i < values.length; i++) values[i] = retainedString(values[i]!)
        this.#at = this.#behind(end)
        return values
      }
      this.#firstReturnAt = this.#returnAt
      return this.#quotedRecord()
    }
    return undefined
  }

  #quotedRecord(): string[] {
    const text = this.#text
    const { delimiter, quote } = this.#syntax
    const values: string[] = []
    for (;;) {
      if (text.startsWith(quote, this.#at)) values.push(this.#quotedValue())
      else {
        const lineEnd = this.#lineEnd(this.#at)
        const delimiterAt = text.indexOf(delimiter, this.#at)
        const end = delimiterAt < 0 ? lineEnd : Math.min(delimiterAt, lineEnd)
        values.push(retainedString(text.slice(this.#at, end)))
        this.#at = end
      }
      if (text.startsWith(delimiter, this.#at)) {
        this.#at += delimiter.length
        continue
      }
      this.#at = this.#behind(this.#at)
      return values
    }
  }

  /** Leaves `#at` behind the closing quote. */
  #quotedValue(): string {
    const text = this.#text
    const { delimiter, quote, escape } = this.#syntax
    const opened = this.#at
    let value = ''
    let from = opened + 1
    for (;;) {
      const closing = text.indexOf(quote, from)
      if (closing < 0) throw new UnclosedQuote('a quote is opened here and never closed', opened)
      const escapeAt = escape === quote ? closing : text.indexOf(escape, from)
      const isEscape = escape === quote ? text[closing + 1] === quote : escapeAt >= 0 && escapeAt < closing
      if (isEscape) {
        const escaped = text[escapeAt + 1] ?? ''
        // Before any other character it stands for itself.
        const kept = escaped === quote || escaped === escape ? escaped : escape + escaped
        value += text.slice(from, escapeAt) + kept
        from = escapeAt + 2
        continue
      }
      value += text.slice(from, closing)
      this.#at = closing + 1
      const next = text[this.#at]
      if (next === undefined || next === '\n' || next === '\r' || next === delimiter) return value
      throw new CsvError(
        text[closing - 1] === '\\' && escape !== '\\'
          ? `a value goes on behind its closing quote; where \\ stands before quotes, as Spark writes them, say { escape: '\\\\' }`
          : 'a value goes on behind its closing quote',
        closing,
      )
    }
  }

  /** Of any system: \n, \r\n and \r may stand in one file. */
  #lineEnd(from: number): number {
    const newline = this.#text.indexOf('\n', from)
    const end = newline < 0 ? this.#text.length : newline
    if (this.#returnAt < from) this.#returnAt = positionOf(this.#text, '\r', from)
    return Math.min(end, this.#returnAt)
  }

  /** Behind the line end that stands there. */
  #behind(end: number): number {
    return this.#text[end] === '\r' && this.#text[end + 1] === '\n' ? end + 2 : end + 1
  }

  #nextQuote(): number {
    const { quote } = this.#syntax
    if (quote === '') return this.#text.length
    if (this.#quoteAt < this.#at) this.#quoteAt = positionOf(this.#text, quote, this.#at)
    return this.#quoteAt
  }
}

function positionOf(text: string, what: string, from: number): number {
  const at = text.indexOf(what, from)
  return at < 0 ? text.length : at
}
