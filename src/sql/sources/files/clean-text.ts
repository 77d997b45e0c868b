import { pipe } from 'it-pipe'
import { CsvQuotes } from '../../../base/content/csv-quotes.ts'
import { spreadsheetOf } from '../../../base/content/office-files.ts'
import { isUnsplittable, textBytes, utf8BomBytes } from '../../../base/content/text-bytes.ts'
import type { Reading, Scan } from '../../../rdd/plan/fragment.ts'

const NEWLINE = 0x0a
const RETURN = 0x0d
const SPACE = 0x20
/** A longer run of spaces is passed on, which bounds the memory. */
const HELD_SPACES_MAX = 2 ** 20

/** Normalizes stored text for DuckDB: decompressed, in UTF-8, and with uniform line endings. */
export function cleanText(
  path: string,
  stored: AsyncIterable<Uint8Array>,
  { format, encoding }: Scan,
  { quoting, names, spacesAreNull }: Reading,
  footerLines: number,
): AsyncIterable<Uint8Array> {
  const text = textBytes(path, stored, { encoding, strict: true })
  if (format !== 'csv') return text
  const keepsSpaces = (names.length === 1 && spacesAreNull !== true) || quoting?.delimiter === ' '
  return pipe(
    withPlainLineEnds(text, quoting),
    lines => (keepsSpaces ? lines : withEmptiedSpaceLines(lines, quoting)),
    lines => withoutFooter(lines, footerLines),
  )
}

/** Whether `cleanText` would change nothing. For a small file, this check is far cheaper than the streams. */
export function isClean(stored: Uint8Array, encoding: string): boolean {
  return (
    encoding === 'utf-8' &&
    !isUnsplittable(stored) &&
    utf8BomBytes(stored) === 0 &&
    spreadsheetOf(stored) === undefined &&
    !mayHaveSpaceLine(stored) &&
    !Buffer.from(stored.buffer, stored.byteOffset, stored.length).includes(RETURN)
  )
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
    const returns = unquotedOffsets(chunk, quotes, RETURN)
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

function unquotedOffsets(chunk: Buffer, quotes: CsvQuotes, mark: number | string): number[] {
  const found: number[] = []
  let next = chunk.indexOf(mark)
  for (let at = 0; at < chunk.length;) {
    const { isQuoted } = quotes
    at = quotes.runEnd(chunk, at)
    for (; next >= 0 && next < at; next = chunk.indexOf(mark, next + 1)) if (!isQuoted) found.push(next)
  }
  return found
}

/** Whether a chunk has a line of only spaces, or what may be a part of one. */
export function mayHaveSpaceLine(text: Uint8Array): boolean {
  const chunk = Buffer.from(text.buffer, text.byteOffset, text.length)
  for (let start = 0; start >= 0; start = chunk.indexOf('\n ', start) + 1 || -1) {
    const end = afterSpaces(chunk, start)
    if (end > start && (chunk[end] ?? NEWLINE) === NEWLINE) return true
  }
  return false
}

/** Empties the unquoted lines of only spaces, which DuckDB would parse as short records. Line numbers stay the same. */
export async function* withEmptiedSpaceLines(
  text: AsyncIterable<Uint8Array>,
  quoting?: Reading['quoting'],
): AsyncGenerator<Uint8Array, void> {
  const quotes = quotesOf(quoting)
  /** The spaces of a line that has nothing else so far. Undefined within any other line. */
  let held: number | undefined = 0
  for await (const bytes of text) {
    const chunk = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    const starts = unquotedOffsets(chunk, quotes, '\n ').map(at => at + 1)
    let from = 0
    if (held !== undefined) {
      from = afterSpaces(chunk, 0)
      held += from
      if (from === chunk.length && held < HELD_SPACES_MAX) continue
      if (chunk[from] !== NEWLINE && held > 0) yield Buffer.alloc(held, SPACE)
    }
    const parts: Buffer[] = []
    for (const start of starts) {
      const end = afterSpaces(chunk, start)
      if ((chunk[end] ?? NEWLINE) !== NEWLINE) continue
      parts.push(chunk.subarray(from, start))
      from = end
    }
    const lastLine = chunk.lastIndexOf(NEWLINE) + 1
    const isOpen = lastLine > 0 && !quotes.isQuoted && afterSpaces(chunk, lastLine) === chunk.length
    held = isOpen ? chunk.length - lastLine : undefined
    yield parts.length === 0 ? chunk.subarray(from) : Buffer.concat([...parts, chunk.subarray(from)])
  }
}

function afterSpaces(chunk: Uint8Array, start: number): number {
  let at = start
  while (chunk[at] === SPACE) at++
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
