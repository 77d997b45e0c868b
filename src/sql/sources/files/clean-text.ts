import { pipe } from 'it-pipe'
import { CsvQuotes } from '../../../base/content/csv-quotes.ts'
import { spreadsheetOf } from '../../../base/content/office-files.ts'
import { isUnsplittable, textBytes, utf8BomBytes } from '../../../base/content/text-bytes.ts'
import type { Reading, Scan } from '../../../rdd/plan/fragment.ts'
import { withBareValues, withEmptiedTitle } from './untidy-text.ts'

const NEWLINE = 0x0a
const RETURN = 0x0d
const SPACE = 0x20
/** A longer run of spaces and delimiters is passed on, which bounds the memory. */
const HELD_BYTES_MAX = 2 ** 20

/** The part of a reading that says how its text is cleaned. */
export type TextForm = Pick<
  Reading,
  | 'quoting'
  | 'names'
  | 'spacesAreNull'
  | 'skipsDelimiterLines'
  | 'isPadded'
  | 'endsWithDelimiters'
  | 'quotedTitleLines'
>

/**
 * Normalizes stored text for DuckDB: decompressed, in UTF-8, with uniform line endings, and without what people and
 * spreadsheets add to a CSV file.
 * @param start The offset of the text in its file.
 */
export function cleanText(
  path: string,
  stored: AsyncIterable<Uint8Array>,
  { format, encoding }: Pick<Scan, 'format' | 'encoding'>,
  form: TextForm,
  footerLines: number,
  start = 0,
): AsyncIterable<Uint8Array> {
  const text = textBytes(path, stored, { encoding, strict: true })
  if (format !== 'csv') return text
  const {
    quoting,
    names,
    spacesAreNull,
    isPadded = false,
    endsWithDelimiters = false,
    quotedTitleLines,
  } = form
  const keepsSpaces = (names.length === 1 && spacesAreNull !== true) || quoting?.delimiter === ' '
  return pipe(
    quotedTitleLines === undefined || start > 0 ? text : withEmptiedTitle(text, quotedTitleLines),
    lines => withPlainLineEnds(lines, quoting),
    lines =>
      quoting && (isPadded || endsWithDelimiters)
        ? withBareValues(lines, quoting, names.length, isPadded)
        : lines,
    lines => (keepsSpaces ? lines : withEmptiedBlankLines(lines, quoting, blankOf(form))),
    lines => withoutFooter(lines, footerLines),
  )
}

/** Whether `cleanText` would change nothing. For a small file, this check is far cheaper than the streams. */
export function isClean(stored: Uint8Array, encoding: string, form: TextForm = { names: [] }): boolean {
  return (
    encoding === 'utf-8' &&
    !isUnsplittable(stored) &&
    utf8BomBytes(stored) === 0 &&
    spreadsheetOf(stored) === undefined &&
    !isUntidy(form) &&
    !mayHaveBlankLine(stored, blankOf(form)) &&
    !Buffer.from(stored.buffer, stored.byteOffset, stored.length).includes(RETURN)
  )
}

/** Whether the text has to be rewritten, whatever a chunk of it shows. */
export function isUntidy({ isPadded, endsWithDelimiters, quotedTitleLines }: TextForm): boolean {
  return isPadded === true || endsWithDelimiters === true || quotedTitleLines !== undefined
}

/** The byte that a blank line may have besides spaces: the delimiter, unless empty rows are kept. */
export function blankOf({ quoting, names, skipsDelimiterLines }: TextForm): number {
  const [delimiter = SPACE, ...more] = Buffer.from(quoting?.delimiter.replace(/ $/, '') ?? '')
  return skipsDelimiterLines !== true || names.length === 1 || more.length > 0 ? SPACE : delimiter
}

/** Ends all records of a CSV text with \n, because DuckDB refuses files that mix their line ends. Quoted values stay as they are. */
export async function* withPlainLineEnds(
  text: AsyncIterable<Uint8Array>,
  quoting?: Reading['quoting'],
): AsyncGenerator<Uint8Array, void> {
  const quotes = quotesOf(quoting)
  let endedWithReturn = false
  for await (const bytes of text) {
    if (bytes.length === 0) continue
    const chunk = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    const returns = unquoted(offsetsOf(chunk, RETURN), chunk, quotes)
    let from = endedWithReturn && chunk[0] === NEWLINE ? 1 : 0
    endedWithReturn = returns.at(-1) === chunk.length - 1
    if (returns.length === 0) {
      yield chunk.subarray(from)
      continue
    }
    const plain = Buffer.allocUnsafe(chunk.length)
    let length = 0
    for (const at of returns) {
      length += chunk.copy(plain, length, from, at)
      if (chunk[at + 1] !== NEWLINE) plain[length++] = NEWLINE
      from = at + 1
    }
    yield plain.subarray(0, length + chunk.copy(plain, length, from))
  }
}

export function quotesOf(quoting: Reading['quoting']): CsvQuotes {
  return new CsvQuotes(
    quoting && {
      quote: quoting.quote.codePointAt(0),
      escape: (quoting.escape || quoting.quote).codePointAt(0) ?? 0,
      delimiters: [...Buffer.from(quoting.delimiter).subarray(-1)],
    },
  )
}

function offsetsOf(chunk: Buffer, mark: number | Buffer): number[] {
  const offsets: number[] = []
  for (let at = chunk.indexOf(mark); at >= 0; at = chunk.indexOf(mark, at + 1)) offsets.push(at)
  return offsets
}

/** @param offsets In ascending order. */
function unquoted(offsets: readonly number[], chunk: Buffer, quotes: CsvQuotes): number[] {
  const found: number[] = []
  for (let at = 0, next = 0; at < chunk.length;) {
    const { isQuoted } = quotes
    at = quotes.runEnd(chunk, at)
    for (; next < offsets.length && offsets[next]! < at; next++) if (!isQuoted) found.push(offsets[next]!)
  }
  return found
}

/** The offsets of the line breaks before lines that are blank up to their end, or to that of the chunk. */
function beforeBlankLines(chunk: Buffer, blank: number): number[] {
  return [...new Set([SPACE, blank])]
    .flatMap(first => offsetsOf(chunk, Buffer.of(NEWLINE, first)))
    .filter(at => (chunk[afterBlanks(chunk, at + 1, blank)] ?? NEWLINE) === NEWLINE)
    .sort((a, b) => a - b)
}

/** Whether a chunk has a line of only spaces and the byte `blank`, or what may be a part of one. */
export function mayHaveBlankLine(text: Uint8Array, blank: number): boolean {
  const chunk = Buffer.from(text.buffer, text.byteOffset, text.length)
  const end = afterBlanks(chunk, 0, blank)
  return (end > 0 && (chunk[end] ?? NEWLINE) === NEWLINE) || beforeBlankLines(chunk, blank).length > 0
}

/** Empties the unquoted lines of only spaces and the byte `blank`, which DuckDB would parse as records. Line numbers stay the same. */
export async function* withEmptiedBlankLines(
  text: AsyncIterable<Uint8Array>,
  quoting?: Reading['quoting'],
  blank = SPACE,
): AsyncGenerator<Uint8Array, void> {
  const quotes = quotesOf(quoting)
  /** The start of a line that is blank so far. Undefined within any other line. */
  let held: Buffer | undefined = Buffer.alloc(0)
  for await (const bytes of text) {
    const chunk = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    const breaks = unquoted(beforeBlankLines(chunk, blank), chunk, quotes)
    let from = 0
    if (held !== undefined) {
      from = afterBlanks(chunk, 0, blank)
      held = Buffer.concat([held, chunk.subarray(0, from)])
      if (from === chunk.length && held.length < HELD_BYTES_MAX) continue
      if (chunk[from] !== NEWLINE && held.length > 0) yield held
    }
    const parts: Buffer[] = []
    for (const at of breaks) {
      parts.push(chunk.subarray(from, at + 1))
      from = afterBlanks(chunk, at + 1, blank)
    }
    const lastLine = chunk.lastIndexOf(NEWLINE) + 1
    const isOpen = lastLine > 0 && !quotes.isQuoted && afterBlanks(chunk, lastLine, blank) === chunk.length
    held = isOpen ? Buffer.from(chunk.subarray(lastLine)) : undefined
    yield parts.length === 0 ? chunk.subarray(from) : Buffer.concat([...parts, chunk.subarray(from)])
  }
}

function afterBlanks(chunk: Uint8Array, start: number, blank: number): number {
  let at = start
  while (chunk[at] === SPACE || chunk[at] === blank) at++
  return at
}

const FOOTER_BYTES_MAX = 2 ** 20

/** Drops the last lines, and the blank ones after them. */
export async function* withoutFooter(
  text: AsyncIterable<Uint8Array>,
  footerLines: number,
): AsyncGenerator<Uint8Array, void> {
  if (footerLines === 0) return yield* text
  let held: Uint8Array = new Uint8Array()
  for await (const chunk of text) {
    const bytes = chunk.length < FOOTER_BYTES_MAX ? Buffer.concat([held, chunk]) : chunk
    if (bytes === chunk) yield held
    yield bytes.subarray(0, -FOOTER_BYTES_MAX)
    held = bytes.subarray(-FOOTER_BYTES_MAX)
  }
  let end = held.findLastIndex(byte => byte !== NEWLINE && byte !== SPACE) + 1
  for (let line = 0; line < footerLines; line++)
    end = held.subarray(0, Math.max(0, end - 1)).lastIndexOf(NEWLINE) + 1
  yield held.subarray(0, end)
}

export function countLines(bytes: Uint8Array): number {
  let lines = 0
  for (let at = bytes.indexOf(NEWLINE); at >= 0; at = bytes.indexOf(NEWLINE, at + 1)) lines++
  return lines
}
