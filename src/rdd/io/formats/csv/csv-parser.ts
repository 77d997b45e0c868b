import { retainedString } from '../../../../rows/values/retained-string.ts'

/** A CSV dialect. */
export interface CsvSyntax {
  delimiter: string
  /** '' disables quoting. */
  quote: string
  /** Escapes a quote in a quoted value: the quote itself (RFC 4180), or a backslash as in Spark. */
  escape: string
  /** Spaces may stand between a delimiter and a quote. */
  isPadded?: boolean
  /** An empty line is a record of one empty value. */
  keepsEmptyLines?: boolean
}

/** Given the first value of a record, marks the positions of later ones that may be left empty. */
export type UnreadValues = (first: string) => readonly boolean[] | undefined

/** A syntax error, with its offset in the text. */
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
 * Parses records from whole lines. No available parser combines literal quotes in unquoted values, mixed line endings
 * and exact error positions. It jumps between separators, and takes a quarter of the time of `csv-parse`, which its
 * tests use as the reference.
 */
export class CsvParser {
  readonly #text: string
  readonly #syntax: CsvSyntax
  #at: number
  #recordStart = 0
  #firstLineEnd = 0
  /** `#returnAt` as it was when a record with quotes began. */
  #firstReturnAt = -1
  /** The offsets of the next quote and carriage return from `#at` on; the text's length if there is none. */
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

  /** The start of the most recent record. */
  get recordStart(): number {
    return this.#recordStart
  }

  /** The start of the line after the most recent record's first line. */
  get secondLine(): number {
    return this.#afterLineBreak(this.#firstLineEnd)
  }

  /** Discards the most recent record, which had quotes, and reparses from its second line. */
  resumeAtSecondLine(): void {
    this.#at = this.secondLine
    this.#returnAt = this.#firstReturnAt
  }

  /** Returns the next record, skipping empty lines; undefined at the end. @throws CsvError */
  next(unreadAfter?: UnreadValues): string[] | undefined {
    const text = this.#text
    while (this.#at < text.length) {
      const end = this.#lineEnd(this.#at)
      if (end === this.#at && this.#syntax.keepsEmptyLines !== true) {
        this.#at = this.#afterLineBreak(end)
        continue
      }
      this.#recordStart = this.#at
      this.#firstLineEnd = end
      if (this.#nextQuote() >= end) {
        const values = plainRecord(text.slice(this.#at, end), this.#syntax.delimiter, unreadAfter)
        this.#at = this.#afterLineBreak(end)
        return values
      }
      this.#firstReturnAt = this.#returnAt
      return this.#quotedRecord(unreadAfter)
    }
    return undefined
  }

  #quotedRecord(unreadAfter?: UnreadValues): string[] {
    const text = this.#text
    const { delimiter, quote, isPadded } = this.#syntax
    const values: string[] = []
    let unread: readonly boolean[] | undefined
    for (;;) {
      if (values.length === 1) unread = unreadAfter?.(values[0]!)
      if (isPadded === true) while (text[this.#at] === ' ') this.#at++
      if (text.startsWith(quote, this.#at)) values.push(this.#quotedValue())
      else {
        const lineEnd = this.#lineEnd(this.#at)
        const delimiterAt = text.indexOf(delimiter, this.#at)
        const end = delimiterAt < 0 ? lineEnd : Math.min(delimiterAt, lineEnd)
        values.push(unread?.[values.length] === true ? '' : retainedString(text.slice(this.#at, end)))
        this.#at = end
      }
      if (text.startsWith(delimiter, this.#at)) {
        this.#at += delimiter.length
        continue
      }
      this.#at = this.#afterLineBreak(this.#at)
      return values
    }
  }

  /** Leaves `#at` after the closing quote. */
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
        // Before any other character, the escape is literal.
        const unescaped = escaped === quote || escaped === escape ? escaped : escape + escaped
        value += text.slice(from, escapeAt) + unescaped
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

  /** A file may mix \n, \r\n and \r. */
  #lineEnd(from: number): number {
    const newline = this.#text.indexOf('\n', from)
    const end = newline < 0 ? this.#text.length : newline
    if (this.#returnAt < from) this.#returnAt = positionOf(this.#text, '\r', from)
    return Math.min(end, this.#returnAt)
  }

  /** The offset after the line break at `end`. */
  #afterLineBreak(end: number): number {
    return this.#text[end] === '\r' && this.#text[end + 1] === '\n' ? end + 2 : end + 1
  }

  #nextQuote(): number {
    const { quote } = this.#syntax
    if (quote === '') return this.#text.length
    if (this.#quoteAt < this.#at) this.#quoteAt = positionOf(this.#text, quote, this.#at)
    return this.#quoteAt
  }
}

/** Splits a line without quotes. `split` would call into the runtime, which is slower. */
function plainRecord(line: string, delimiter: string, unreadAfter?: UnreadValues): string[] {
  const values: string[] = []
  let unread: readonly boolean[] | undefined
  for (let start = 0; start <= line.length;) {
    const end = positionOf(line, delimiter, start)
    values.push(unread?.[values.length] === true ? '' : retainedString(line.slice(start, end)))
    if (start === 0) unread = unreadAfter?.(values[0]!)
    start = end + delimiter.length
  }
  return values
}

function positionOf(text: string, what: string, from: number): number {
  const at = text.indexOf(what, from)
  return at < 0 ? text.length : at
}
