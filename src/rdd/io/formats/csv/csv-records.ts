import type { CsvOptions } from './csv-options.ts'
import { CsvError, CsvParser, UnclosedQuote, type CsvSyntax } from './csv-parser.ts'
import { lineCount } from './csv-shape.ts'

/** The maximum length of a multi-line record. Beyond it the quote counts as unclosed, which bounds memory. */
export const MULTI_LINE_CHARS_MAX = 4 * 2 ** 20

const NUMERIC = /^-?\d[\d.]*$/

export interface CsvRecord {
  /** For a malformed record, its raw text. */
  values: string[]
  fault: string | undefined
  /** The line on which it begins. */
  line: number
  /** With its line end. */
  text: string
  /** It spans lines that could as well be records of their own. */
  isAmbiguous: boolean
}

/** A valid record does not end in the range in which it begins. */
export class RecordCrossesRange extends Error {}

/**
 * Splits text into records for `dropMalformed`. A quote that is wrong costs only the line on which its record begins:
 * parsing resumes on the next line. The records do not depend on how the text is cut into pieces.
 */
export class CsvRecords {
  readonly #syntax: CsvSyntax
  readonly #width: number | undefined
  readonly #multiLine: boolean | undefined
  /** Begins with a record whose quote has not been closed so far. */
  #held = ''
  /** The held text is parsed again when it has doubled, so that the cost stays linear. */
  #retryChars = 0
  /** The lines before the held text. */
  lines: number

  /** @param width The expected number of values, if known. */
  constructor(syntax: CsvSyntax, { multiLine }: CsvOptions, width: number | undefined, linesAbove = 0) {
    this.#syntax = syntax
    this.#width = width
    this.#multiLine = multiLine
    this.lines = linesAbove
  }

  /** Splits a complete text. */
  static of(
    text: string,
    syntax: CsvSyntax,
    options: CsvOptions,
    width: number | undefined,
  ): Iterable<CsvRecord> {
    const records = new CsvRecords(syntax, options, width)
    records.#held = text
    return records.end()
  }

  get heldChars(): number {
    return this.#held.length
  }

  /** @param text Whole lines. */
  *push(text: string): Generator<CsvRecord, void, undefined> {
    this.#held += text
    if (this.#held.length >= this.#retryChars) yield* this.#records('', false)
  }

  /** @param following The text after the range, which may close an open quote. @throws RecordCrossesRange */
  *end(following = ''): Generator<CsvRecord, void, undefined> {
    yield* this.#records(following, true)
  }

  *#records(following: string, isLast: boolean): Generator<CsvRecord, void, undefined> {
    const own = this.#held.length
    const text = this.#held + following
    const parser = new CsvParser(text, this.#syntax)
    this.#held = ''
    this.#retryChars = 0
    for (let at = 0; at < own; at = parser.position) {
      const parsed = nextOrError(parser)
      const start = parsed === undefined ? own : Math.min(parser.recordStart, own)
      if (start > at) this.lines += lineCount(text.slice(at, start), start - at)
      if (parsed === undefined || start === own) return
      const mayClose = !isLast && this.#multiLine !== false && own - start <= MULTI_LINE_CHARS_MAX
      if (parsed instanceof UnclosedQuote && mayClose) {
        this.#held = text.slice(start)
        this.#retryChars = Math.min(2 * this.#held.length, MULTI_LINE_CHARS_MAX)
        return
      }
      const record = this.#record(parsed, parser, text)
      if (following !== '' && parser.position > own) throw new RecordCrossesRange()
      yield record
    }
  }

  /** Leaves the parser after the record. */
  #record(parsed: string[] | CsvError, parser: CsvParser, all: string): CsvRecord {
    const line = ++this.lines
    const { recordStart, secondLine } = parser
    let fault = 'a quote is not closed on its line'
    if (parsed instanceof CsvError) {
      // What the parser met on later lines says nothing about this one.
      if (!(parsed instanceof UnclosedQuote) && parsed.position < secondLine) fault = parsed.message
    } else {
      const text = all.slice(recordStart, parser.position)
      if (parser.position <= secondLine)
        return { values: parsed, fault: undefined, line, text, isAmbiguous: false }
      const below = all.slice(secondLine, parser.position).split(/\r\n|\n|\r/)
      if (below.at(-1) === '') below.pop()
      const isAllowed = this.#multiLine !== false && text.length <= MULTI_LINE_CHARS_MAX
      const verdict = isAllowed ? this.#judge(parsed, below) : 'stray'
      if (verdict !== 'stray') {
        this.lines += below.length
        return { values: parsed, fault: undefined, line, text, isAmbiguous: verdict === 'ambiguous' }
      }
      if (isAllowed && this.#multiLine === undefined)
        fault += '; if values have newlines, pass { multiLine: true }'
    }
    parser.resumeAtSecondLine()
    const text = all.slice(recordStart, secondLine)
    return { values: [text], fault, line, text, isAmbiguous: false }
  }

  /** Two stray quotes make a valid value of all lines between them. These lines then look like records. */
  #judge(values: readonly string[], below: readonly string[]): 'value' | 'ambiguous' | 'stray' {
    const width = this.#width ?? values.length
    const lines = below
      .filter(line => line !== '')
      .map(line => nextOrError(new CsvParser(line, this.#syntax)))
    const fitting = lines.filter(each => Array.isArray(each)).filter(each => each.length === width)
    if (values.length !== width) {
      const leading = values.slice(
        0,
        values.findIndex(value => /[\r\n]/.test(value)),
      )
      // The last line has the record's remaining values, which may add up to the right number by chance.
      return fitting.some(each => each !== lines.at(-1) || isAlike(each, leading)) ? 'stray' : 'value'
    }
    if (this.#multiLine === true) return 'value'
    const alike = fitting.filter(each => isAlike(each, values)).length
    if (2 * alike <= lines.length) return 'value'
    return alike > 1 && width > 1 ? 'stray' : 'ambiguous'
  }
}

/** Whether `values` is numeric or empty wherever `model` is numeric. */
function isAlike(values: readonly string[], model: readonly string[]): boolean {
  return model.every((value, i) => !NUMERIC.test(value) || /^$|^-?\d/.test(values[i] ?? ''))
}

function nextOrError(parser: CsvParser): string[] | CsvError | undefined {
  try {
    return parser.next()
  } catch (error) {
    if (error instanceof CsvError) return error
    throw error
  }
}
