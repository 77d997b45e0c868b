import { isAscii } from 'node:buffer'
import { badContent } from '../../../../base/content/bad-content.ts'
import { corruptFile } from '../../../../base/content/corrupt-file.ts'
import { CsvQuotes } from '../../../../base/content/csv-quotes.ts'
import { textBytes } from '../../../../base/content/text-bytes.ts'
import { LineText } from '../../../task/blocks/line-text.ts'
import { newlinesIn } from '../../../task/blocks/line-location.ts'
import { DROP_ADVICE, isDropping } from '../bad-record-options.ts'
import { wholeLines } from '../corrupt-files.ts'
import { headOf, type CsvHead } from './csv-head.ts'
import { isInferring, type CommonSchema, type CsvOptions } from './csv-options.ts'
import { CsvError } from './csv-parser.ts'
import { lineCount, offsetAfterLines } from './csv-shape.ts'
import type { FileInput } from '../file-input.ts'

/** The parse chunk size: large enough to amortize a call, small enough to need little memory. */
const PARSE_BYTES = 256 * 1024

/** The most that is reread to compute the line number of an error. */
const COUNTED_BYTES_MAX = 2 ** 28

/** The minimum sample for type inference, in multiples of the first line's length. */
const TYPED_RECORDS_MIN = 16

/** The most that is searched for the first record. A client searches too, outside any task's memory limit. */
const HEAD_BYTES_MAX = 64 * 2 ** 20

/** Whole records as text. `start` is their byte offset in the range, after any decompression. */
export interface RecordText {
  text: string
  start: number
  /** No text follows in the range. Unset if that was not known yet. */
  isLast?: boolean
}

/**
 * Reads a byte range of a CSV file as text for `csvReader`: decompressed, decoded and cut at the ends of records. It
 * also samples the start of the file, so that all tasks of one file derive the same header, delimiter and types.
 */
export class CsvInput {
  readonly #input: FileInput
  readonly #options: CsvOptions
  /** Only a file that is read whole can be compressed, or use any encoding. */
  readonly #isWhole: boolean
  /** Set if sampling read the whole file, to avoid a second read. */
  #content: Buffer[] | undefined
  /** The size of the skipped lines and the header, once known. */
  #above = { lines: 0, bytes: 0 }

  constructor(input: FileInput, options: CsvOptions) {
    this.#input = input
    this.#options = options
    this.#isWhole = input.start === 0 && input.end === input.sizeBytes
  }

  /** Inspects the first records of the file: the same bytes, whichever range a task reads and however they arrive. */
  async head(common: CommonSchema = {}, sampleBytes: number = PARSE_BYTES): Promise<CsvHead> {
    const gathered: Uint8Array[] = []
    let bytes = 0
    let limit = sampleBytes
    for await (const chunk of this.#bytes(0, this.#input.sizeBytes)) {
      gathered.push(new Uint8Array(chunk))
      bytes += chunk.length
      while (bytes > limit) {
        const first = Buffer.concat(gathered).subarray(0, limit)
        const end = this.#sampleEnd(first)
        if (end > 0) return await this.#headOf(first.subarray(0, end), false, common)
        if (limit >= HEAD_BYTES_MAX)
          throw badContent(
            this.#input.path,
            'its first record is longer than the limit of 64 MiB, or has a quote that is never closed',
          )
        limit *= 2
      }
    }
    const all = Buffer.concat(gathered)
    if (this.#isWhole) this.#content = [all]
    return await this.#headOf(all, true, common)
  }

  /** The end of the last whole record; 0 if the sample has too few, as with records of 50,000 columns. */
  #sampleEnd(first: Buffer): number {
    const start = bytesOfLines(first, this.#options.skip ?? 0)
    const body = first.subarray(start)
    const recordsEnd = new RecordCutter(this.#quotes(undefined)).lastEnd(body)
    // A quote that is never closed must not shorten the sample, or extend it to the whole file.
    const end =
      isDropping(this.#options) && 2 * recordsEnd < body.length ? body.lastIndexOf(NEWLINE) + 1 : recordsEnd
    const wantsMore = isInferring(this.#options) && first.length < HEAD_BYTES_MAX
    const least = wantsMore ? TYPED_RECORDS_MIN * (body.indexOf(NEWLINE) + 1) : 0
    return end > 0 && end >= least ? start + end : 0
  }

  async #headOf(bytes: Buffer, isAll: boolean, common: CommonSchema): Promise<CsvHead> {
    const text = this.#reader(true, () => {})(bytes)
    try {
      const head = headOf(this.#input.path, text, isAll, this.#options, common)
      this.#above = { lines: head.lines, bytes: bytesOfLines(bytes, head.lines) }
      // `recordTexts` skips these lines, so their encoding errors are reported here.
      if (this.#input.start === 0)
        this.#reader(true, lines => this.#input.noticeMalformed(lines))(bytes.subarray(0, this.#above.bytes))
      return head
    } catch (error) {
      if (!(error instanceof CsvError)) throw error
      // No record can be read without the header.
      throw corruptFile(
        this.#input.path,
        `line ${lineCount(text, error.position) + 1}: ${error.message}`,
        error,
      )
    }
  }

  /**
   * Yields the records after the header in texts of at least PARSE_BYTES, except the last. For `dropMalformed`, texts
   * end at any newline.
   */
  async *recordTexts({ syntax }: CsvHead): AsyncGenerator<RecordText, void, undefined> {
    const { start, end } = this.#input
    const quotes = this.#quotes(syntax.delimiter, isDropping(this.#options) ? '' : syntax.quote)
    const cutter = new RecordCutter(quotes)
    const reader = this.#reader(start === 0 && this.#above.bytes === 0, lines =>
      this.#input.noticeMalformed(lines),
    )
    let at = Math.max(0, this.#above.bytes - start)
    let skipped = 0
    for await (const chunk of this.#content ?? this.#bytes(start, end)) {
      const from = Math.min(chunk.length, Math.max(0, this.#above.bytes - start - skipped))
      skipped += from
      if (from === chunk.length) continue
      const whole = cutter.push(chunk.subarray(from))
      this.#input.hold(cutter.heldBytes)
      if (whole === undefined) continue
      yield { text: reader(whole), start: at }
      at += whole.length
    }
    const last = cutter.end()
    if (quotes.isOpen && !this.#isWhole) throw this.openAtEnd(`; if the quote is a mistake, ${DROP_ADVICE}`)
    if (last.length > 0) yield { text: reader(last), start: at, isLast: true }
  }

  /** The whole file in UTF-8, whichever range is read. */
  wholeText(): AsyncIterable<Uint8Array> {
    const { path, sizeBytes } = this.#input
    return textBytes(path, this.#input.bytes(0, sizeBytes), { ...this.#options, strict: false })
  }

  /** Up to `bytes` of the text after the range. */
  async following(bytes: number): Promise<string> {
    const { end, sizeBytes } = this.#input
    if (end === sizeBytes) return ''
    return new TextDecoder(this.#options.encoding).decode(await this.#input.gather(end, end + bytes))
  }

  openAtEnd(advice: string): Error {
    const { path, end } = this.#input
    return badContent(
      path,
      `a quote is open where a record must end (byte ${end}): values with newlines need { multiLine: true }, ` +
        `or the file stored with format 'csv'${advice}`,
    )
  }

  /** Builds the error, with the line number if that is cheap to compute, and a likely cause. */
  async malformed({ text, start }: RecordText, position: number, error: CsvError): Promise<Error> {
    const { path, start: rangeStart } = this.#input
    const before = rangeStart + start
    const lines = lineCount(text, position) + 1
    const place =
      before > COUNTED_BYTES_MAX
        ? `line ${lines} behind byte ${before}`
        : `line ${lines + (await this.#newlinesBefore(before))}`
    const hint = this.#isWhole ? '' : '; if it has values with newlines, read it with { multiLine: true }'
    return badContent(path, `${place}: ${error.message}${hint}; ${DROP_ADVICE}`, error)
  }

  async #newlinesBefore(end: number): Promise<number> {
    if (end === 0) return 0
    if (end === this.#above.bytes) return this.#above.lines
    return await newlinesIn(this.#bytes(0, this.#isWhole ? this.#input.sizeBytes : end), end)
  }

  #bytes(start: number, end: number): AsyncGenerator<Uint8Array, void, undefined> {
    const { path } = this.#input
    const bytes = this.#input.bytes(start, end)
    const text = this.#isWhole ? textBytes(path, bytes, this.#options) : bytes
    return this.#input.isTruncated === true ? wholeLines(text, this.#input) : text
  }

  /** Returns a decoder for whole lines. @param isFileStart The first input may begin with a byte-order mark. */
  #reader(isFileStart: boolean, onMalformed: (lines: number) => void): (lines: Buffer) => string {
    const { path } = this.#input
    const { encoding = 'utf-8', strict = false } = this.#options
    const reading = this.#isWhole ? { strict } : { encoding, strict }
    const text = new LineText(path, reading, (_, lines) => onMalformed(lines))
    let isMarked = isFileStart
    return lines => {
      const read = isAscii(lines) ? lines.toString('latin1') : text.read(lines)
      const mark = isMarked && read.startsWith('\ufeff') ? 1 : 0
      isMarked = false
      return read.slice(mark)
    }
  }

  #quotes(delimiter: string | undefined, quote = this.#options.quote ?? '"'): CsvQuotes {
    const { escape = quote } = this.#options
    const usual = [',', ';', '\t', '|'].map(each => each.charCodeAt(0))
    return new CsvQuotes({
      quote: quote === '' ? undefined : quote.charCodeAt(0),
      escape: escape.charCodeAt(0),
      delimiters: delimiter === undefined ? usual : [delimiter.charCodeAt(0)],
    })
  }
}

const NEWLINE = 0x0a

/** Line ends are the same bytes in all encodings that are read here. */
function bytesOfLines(bytes: Buffer, lines: number): number {
  return lines === 0 ? 0 : offsetAfterLines(bytes.toString('latin1'), lines)
}

/** Splits bytes after unquoted newlines. */
class RecordCutter {
  readonly #quotes: CsvQuotes
  #held: Uint8Array[] = []
  heldBytes = 0

  constructor(quotes: CsvQuotes) {
    this.#quotes = quotes
  }

  push(chunk: Uint8Array): Buffer | undefined {
    const bytes = Buffer.from(chunk)
    const cut = this.lastEnd(bytes)
    if (cut === 0 || this.heldBytes + cut < PARSE_BYTES) {
      this.#hold(bytes)
      return undefined
    }
    const whole = Buffer.concat([...this.#held, bytes.subarray(0, cut)])
    this.#held = []
    this.heldBytes = 0
    this.#hold(bytes.subarray(cut))
    return whole
  }

  /** The end of the last record that ends in the chunk; 0 if none does. */
  lastEnd(chunk: Buffer): number {
    let cut = 0
    for (let from = 0; from < chunk.length;) {
      const { isQuoted } = this.#quotes
      const to = this.#quotes.runEnd(chunk, from)
      if (!isQuoted && to > from) {
        const newline = chunk.lastIndexOf(NEWLINE, to - 1)
        if (newline >= from) cut = newline + 1
      }
      from = to
    }
    return cut
  }

  end(): Buffer {
    return Buffer.concat(this.#held)
  }

  #hold(bytes: Uint8Array): void {
    this.#held.push(bytes)
    this.heldBytes += bytes.length
  }
}
