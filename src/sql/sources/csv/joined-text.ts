import { bodyOf, collect } from '../../../base/transport/body.ts'
import { utf8BomBytes } from '../../../base/content/text-bytes.ts'
import { hasCode } from '../../../base/errors.ts'
import type { Reading, Scan } from '../../../rdd/plan/fragment.ts'
import { cleanText, isClean } from '../files/clean-text.ts'
import { JOINED, type Joiner, type Part } from '../files/joined-files.ts'
import { readsJsonLines, RecordLimits } from '../files/record-limits.ts'
import { refuseTotalRow } from '../files/total-row.ts'

/**
 * Concatenates small text files, but only if DuckDB is certain to parse the same records as from the separate files.
 */

const NEWLINE = 0x0a
const RETURN = 0x0d
const SPACE = 0x20
const JSON_CLOSERS = Buffer.from('}]')

/** Options of readers that do not depend on where a file begins or ends. With null_padding, the number of inputs matters. */
const OF_RECORDS = new Set([
  'allow_quoted_nulls',
  'auto_detect',
  'columns',
  'comment',
  'convert_strings_to_integers',
  'date_format',
  'dateformat',
  'decimal_separator',
  'delim',
  'escape',
  'field_appearance_threshold',
  'force_not_null',
  'format',
  'ignore_errors',
  'map_inference_threshold',
  'maximum_depth',
  'nullstr',
  'quote',
  'records',
  'thousands',
  'timestamp_format',
  'timestampformat',
])

/** Files are joined if they share their header lines, which are written only once. */
export function textJoiner(scan: Scan, reading: Reading): Joiner<Part> {
  const isJoinable = mayJoin(scan.format, reading)
  return {
    async partOf(each, stored) {
      // The warning about a dropped record names its file.
      if (reading.dropsMalformed) return undefined
      const text = await textOf(each.file.path, stored, scan, reading)
      if (text === undefined) return undefined
      const content = Buffer.from(text.buffer, text.byteOffset, text.length)
      new RecordLimits(each.file.path, scan.format, reading).check(content)
      await refuseTotalRow(each, scan, content)
      // DuckDB drops a second byte-order mark, but only where its input begins.
      const headBytes = isJoinable && utf8BomBytes(content) === 0 ? headBytesOf(content, reading) : undefined
      return { content, common: headBytes === undefined ? undefined : content.subarray(0, headBytes) }
    },
    join: parts =>
      parts.flatMap(({ content, common }, index) => {
        const records = content.subarray(index === 0 ? 0 : common?.length)
        return (records.at(-1) ?? NEWLINE) === NEWLINE ? [records] : [records, Buffer.of(NEWLINE)]
      }),
  }
}

/** Undefined if it is too large after decompression. */
async function textOf(
  path: string,
  stored: Uint8Array,
  scan: Scan,
  reading: Reading,
): Promise<Uint8Array | undefined> {
  const { footerLines = 0 } = reading
  if (footerLines === 0 && isClean(stored, scan.encoding, reading)) return stored
  try {
    return await collect(cleanText(path, bodyOf(stored), scan, reading, footerLines), JOINED.bytes)
  } catch (error) {
    if (!hasCode(error, 'TOO_LARGE')) throw error
    return undefined
  }
}

function mayJoin(format: Scan['format'], { options, headLines }: Reading): boolean {
  if (!options.every(option => OF_RECORDS.has(/^"?(\w+)"? = /.exec(option)?.[1] ?? ''))) return false
  return format === 'json'
    ? readsJsonLines(options)
    : headLines !== undefined && options.includes(`comment = ''`)
}

/** The size of the header lines of a normalized text. Undefined if the file cannot be joined. */
function headBytesOf(text: Buffer, { quoting, headLines = 0, names }: Reading): number | undefined {
  if (quoting === undefined) return endsWithJsonRecord(text) ? 0 : undefined
  // DuckDB takes the first line end that it finds for that of the whole input, even one in quotes.
  if (text.includes(RETURN) || !hasRegularQuotes(text, quoting)) return undefined
  // With one column an empty line is a record, but not everywhere.
  if (names.length === 1 && (text[0] === NEWLINE || text.includes('\n\n'))) return undefined
  let start = 0
  for (let line = 0; line < headLines; line++) {
    const end = text.indexOf(NEWLINE, start)
    if (end < 0) return undefined
    const content = text.toString('latin1', start, end)
    const isOpen = quoting.quote !== '' && content.split(quoting.quote).length % 2 === 0
    // DuckDB counts such lines in its own way.
    if (isOpen || /^ *$/.test(content)) return undefined
    start = end + 1
  }
  return start
}

/** DuckDB parses a truncated record on into the next line, which `ignore_errors` then loses too. */
function endsWithJsonRecord(text: Buffer): boolean {
  return JSON_CLOSERS.includes(text.findLast(byte => byte > SPACE) ?? SPACE)
}

/** Quotes enclose whole values only, as in RFC 4180. One that is left open would take in the records of the next file. */
function hasRegularQuotes(
  text: Buffer,
  { delimiter, quote, escape }: NonNullable<Reading['quoting']>,
): boolean {
  if (quote === '' || !text.includes(quote)) return true
  if (Buffer.byteLength(delimiter + quote) !== 2 || (escape !== quote && text.includes(escape))) return false
  const [separator, mark] = Buffer.from(delimiter + quote)
  const isBorder = (byte: number | undefined): boolean =>
    byte === undefined || byte === separator || byte === NEWLINE || (byte === mark && escape === quote)
  let isQuoted = false
  for (let at = 0; at < text.length; at++) {
    if (text[at] !== mark) continue
    if (!isBorder(text[isQuoted ? at + 1 : at - 1])) return false
    isQuoted = !isQuoted
  }
  return !isQuoted
}
