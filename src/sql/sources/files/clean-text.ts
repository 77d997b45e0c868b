import { pipe } from 'it-pipe'
import { CsvQuotes } from '../../../base/content/csv-quotes.ts'
import { spreadsheetOf } from '../../../base/content/office-files.ts'
import { isUnsplittable, textBytes, utf8BomBytes } from '../../../base/content/text-bytes.ts'
import type { Reading, Scan } from '../../../rdd/plan/fragment.ts'

const NEWLINE = 0x0a
const RETURN = 0x0d
const SPACE = 0x20

/** Normalizes stored text for DuckDB: decompressed, in UTF-8, and with uniform line endings. */
export function cleanText(
  path: string,
  stored: AsyncIterable<Uint8Array>,
  { format, encoding }: Scan,
  { quoting, names }: Reading,
  footerLines: number,
): AsyncIterable<Uint8Array> {
  const maySpacesCount = names.length === 1 || quoting?.delimiter === ' '
  return pipe(
    textBytes(path, stored, { encoding, strict: true }),
    text => (format === 'csv' ? withPlainLineEnds(text, quoting) : text),
    lines => (maySpacesCount && footerLines === 0 ? lines : withoutBlankEnd(lines, footerLines)),
  )
}

/** Whether `cleanText` would change nothing. For a small file, this check is far cheaper than the streams. */
export function isClean(stored: Uint8Array, encoding: string): boolean {
  return (
    encoding === 'utf-8' &&
    !isUnsplittable(stored) &&
    utf8BomBytes(stored) === 0 &&
    spreadsheetOf(stored) === undefined &&
    blankEndBytes(stored) === 0 &&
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
    const returns = unquotedReturns(chunk, quotes)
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

function unquotedReturns(chunk: Buffer, quotes: CsvQuotes): number[] {
  const found: number[] = []
  let next = chunk.indexOf(RETURN)
  for (let at = 0; at < chunk.length;) {
    const { isQuoted } = quotes
    at = quotes.runEnd(chunk, at)
    for (; next >= 0 && next < at; next = chunk.indexOf(RETURN, next + 1)) if (!isQuoted) found.push(next)
  }
  return found
}

/** The length of the tail that is searched for blank lines. */
const END_BYTES = 1_024
const FOOTER_BYTES_MAX = 2 ** 20

/** How many bytes at the end are lines of nothing but spaces. */
export function blankEndBytes(text: Uint8Array): number {
  if (text[text.findLastIndex(byte => byte !== NEWLINE)] !== SPACE) return 0
  return /(?<=\n) [ \n]*$/.exec(Buffer.from(text.subarray(-END_BYTES)).toString('latin1'))?.[0].length ?? 0
}

/**
 * Drops trailing lines of spaces, which DuckDB would parse as short records.
 * @param footerLines The number of preceding lines to drop as well.
 */
export async function* withoutBlankEnd(
  text: AsyncIterable<Uint8Array>,
  footerLines = 0,
): AsyncGenerator<Uint8Array, void> {
  const heldBytes = footerLines === 0 ? END_BYTES : FOOTER_BYTES_MAX
  let held: Uint8Array = new Uint8Array()
  for await (const chunk of text) {
    const bytes = chunk.length < heldBytes ? Buffer.concat([held, chunk]) : chunk
    if (bytes === chunk) yield held
    yield bytes.subarray(0, -heldBytes)
    held = bytes.subarray(-heldBytes)
  }
  let end = held.length - blankEndBytes(held)
  if (footerLines > 0) while (held[end - 1] === NEWLINE) end--
  for (let line = 0; line < footerLines; line++)
    end = held.subarray(0, Math.max(0, end - 1)).lastIndexOf(NEWLINE) + 1
  yield held.subarray(0, end)
}

export function countLines(bytes: Uint8Array): number {
  let lines = 0
  for (let at = bytes.indexOf(NEWLINE); at >= 0; at = bytes.indexOf(NEWLINE, at + 1)) lines++
  return lines
}
