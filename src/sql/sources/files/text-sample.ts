import { closeSync, openSync, writeFileSync } from 'node:fs'
import type { CsvQuotes } from '../../../base/content/csv-quotes.ts'
import { afterLines } from './untidy-text.ts'
import { cleanText, countLines, isClean, quotesOf, type TextForm } from './clean-text.ts'
import type { ByteSource } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { sqlRefused } from '../../duckdb/sql-errors.ts'
import type { Reading, Scan } from '../../../rdd/plan/fragment.ts'
import { prefetched, type InspectionContext, type InspectedFile } from './file-inspection.ts'
import { passedOn } from './reader-options.ts'
import { RecordLimits } from './record-limits.ts'

/** Fetches the first records of text files, from which their columns and types are inferred. */

const NEWLINE = 0x0a
/** Ranges grow exponentially, to limit over-fetching. */
const READ_BYTES = { first: 16 * 1024, most: 8 * 2 ** 20 } as const
export const HEAD_BYTES = 16 * 1024
/** Long records end a sample early, unless all rows are asked for. */
const SAMPLE_BYTES = { enough: 32 * 2 ** 20, max: 2 ** 30 } as const

const FIRST_LINES_BYTES = 2 ** 20

/** Once the sample is full, the heads of up to this many other files are still added. */
const EXTRA_HEADS = { files: 32, bytes: 8 * 1024 } as const

/** The characters that decide how a CSV file quotes its values. */
const CSV_MARKS = ['"', '\\']

export interface Sample {
  path: string
  lines: number
  /** The sample contains every record of the files. */
  isComplete: boolean
  /** The `CSV_MARKS` that occur in the sample. */
  marks: Set<string>
  /** One of the files ends inside a quoted value. */
  hasOpenQuote: boolean
}

interface SampleOptions {
  format: 'csv' | 'json'
  /** CSV only. The sample has the lines above the first record only once. */
  form?: TextForm & Pick<Reading, 'headLines'>
  rows: number
  /** JSON only: each line is a record. */
  isLines?: boolean
}

async function* inRanges(file: ByteSource): AsyncGenerator<Uint8Array, void> {
  for (
    let at = 0, bytes: number = READ_BYTES.first;
    at < file.sizeBytes;
    at += bytes, bytes = Math.min(8 * bytes, READ_BYTES.most)
  )
    yield* file.bytes(at, at + bytes)
}

function textOf(
  file: ByteSource,
  format: 'csv' | 'json',
  encoding: string,
  footerLines = 0,
  form: TextForm = { names: [] },
): AsyncIterable<Uint8Array> {
  return cleanText(
    file.path,
    inRanges(file),
    { format, encoding },
    { ...form, spacesAreNull: true },
    footerLines,
  )
}

/** At least the first line and a few kilobytes of a file, as a Latin-1 view of its UTF-8 bytes. */
export async function headOf(file: InspectedFile, format: 'csv' | 'json', encoding: string): Promise<string> {
  const { content } = file
  if (content !== undefined && isClean(content, encoding))
    return Buffer.from(content.buffer, content.byteOffset, content.length).toString('latin1')
  let head = ''
  let hasLine = false
  for await (const chunk of textOf(file, format, encoding)) {
    head += Buffer.from(chunk).toString('latin1')
    hasLine ||= chunk.includes(NEWLINE)
    if (head.length >= (hasLine ? HEAD_BYTES / 2 : SAMPLE_BYTES.enough)) break
  }
  return head
}

/** The first lines of a CSV file: as many as wanted, unless they are very long. */
export async function firstLinesOf(file: InspectedFile, encoding: string, wanted: number): Promise<string> {
  const chunks: Uint8Array[] = []
  let [lines, bytes] = [0, 0]
  for await (const chunk of textOf(file, 'csv', encoding)) {
    chunks.push(Buffer.from(chunk))
    lines += countLines(chunk)
    bytes += chunk.length
    if (lines < wanted && bytes < (lines > 2 ? FIRST_LINES_BYTES : SAMPLE_BYTES.enough)) continue
    const text = Buffer.concat(chunks)
    return text.toString('utf8', 0, text.lastIndexOf(NEWLINE) + 1 || text.length)
  }
  return Buffer.concat(chunks).toString()
}

/** Writes the first records of the files, one file after the other, into the directory of the planner's DuckDB. */
export async function sampleOf(
  files: readonly InspectedFile[],
  inspection: InspectionContext,
  { format, form, rows, isLines = false }: SampleOptions,
): Promise<Sample> {
  const { database, options } = inspection
  const { syntax } = options
  const sample = {
    path: database.newPath(),
    lines: 0,
    isComplete: true,
    marks: new Set<string>(),
    hasOpenQuote: false,
  }
  const output = openSync(sample.path, 'w')
  using _closing = { [Symbol.dispose]: () => closeSync(output) }
  const append = (text: Uint8Array): void => {
    const buffer = Buffer.from(text.buffer, text.byteOffset, text.length)
    for (const mark of CSV_MARKS) if (buffer.includes(mark)) sample.marks.add(mark)
    writeFileSync(output, text)
  }
  const stride = Math.ceil(files.length / EXTRA_HEADS.files)
  let bytes = 0
  const isEnough = (): boolean => sample.lines > rows || (rows < Infinity && bytes > SAMPLE_BYTES.enough)
  const given = [...passedOn(options), ...(isLines ? [`format = 'newline_delimited'`] : [])]
  let taken = 0
  const add = async (file: ByteSource): Promise<void> => {
    const isFirst = taken++ === 0
    const quotes = format === 'csv' ? quotesOf(form?.quoting) : undefined
    const leastBytes = bytes + (isFirst ? 0 : EXTRA_HEADS.bytes)
    let last = NEWLINE
    const limits = new RecordLimits(file.path, format, { options: given, isFrame: syntax.isFrame })
    const text = textOf(file, format, options.encoding, options.footerLines, form)
    for await (const chunk of afterLines(text, isFirst ? 0 : (form?.headLines ?? 0))) {
      limits.check(chunk)
      // A quote that is never closed must not extend the sample to the whole file.
      const isOverdue = bytes > 2 * SAMPLE_BYTES.enough && !options.passed.has('max_line_size')
      const end = recordEnd(chunk, isOverdue ? undefined : quotes)
      if (isEnough() && bytes >= leastBytes && end !== undefined) {
        append(chunk.subarray(0, end))
        sample.isComplete = false
        return
      }
      append(chunk)
      sample.lines += countLines(chunk)
      bytes += chunk.length
      last = chunk.at(-1) ?? last
      if (bytes > SAMPLE_BYTES.max)
        throw sqlRefused(
          `${file.path}: types are inferred from 1 GiB of text at most; name them with ${syntax.options({ schema: {} })}, ` +
            `or store one record a line and leave out ${syntax.name('sampleSize')}`,
        )
    }
    if (quotes?.isOpen) sample.hasOpenQuote = true
    if (last === NEWLINE) return
    sample.lines++
    writeFileSync(output, '\n')
  }
  for await (const file of prefetched(inspection, files, HEAD_BYTES)) {
    await add(file)
    if (isEnough()) break
  }
  const extra = files.filter((_, index) => index >= taken && (files.length - 1 - index) % stride === 0)
  for await (const file of prefetched(inspection, extra, HEAD_BYTES)) await add(file)
  sample.isComplete &&= taken === files.length
  return sample
}

/** The offset after the first unquoted line ending. */
function recordEnd(chunk: Uint8Array, quotes: CsvQuotes | undefined): number | undefined {
  let found: number | undefined
  for (let at = 0; at < chunk.length;) {
    const isQuoted = quotes?.isQuoted ?? false
    const end = quotes?.runEnd(chunk, at) ?? chunk.length
    const newline = isQuoted || found !== undefined ? -1 : chunk.subarray(at, end).indexOf(NEWLINE)
    if (newline >= 0) found = at + newline + 1
    at = end
  }
  return found
}

/**
 * Yields the first `records` records of a file, decompressed and in UTF-8, or fewer if they are very long.
 * @param onTruncated Called if the rest of the file is not read.
 */
export async function* firstRecords(
  file: ByteSource,
  scan: Scan,
  reading: Reading,
  records: number,
  onTruncated: () => void,
): AsyncGenerator<Uint8Array, void> {
  const quotes = reading.quoting && quotesOf(reading.quoting)
  let left = records + (reading.headLines ?? 0)
  let bytes = 0
  for await (const chunk of cleanText(file.path, inRanges(file), scan, reading, 0)) {
    for (let at = 0; at < chunk.length;) {
      const line = chunk.subarray(at, chunk.indexOf(NEWLINE, at) + 1 || chunk.length)
      at += line.length
      if (recordEnd(line, quotes) === undefined || (--left > 0 && bytes + at < READ_BYTES.most)) continue
      onTruncated()
      return yield chunk.subarray(0, at)
    }
    yield chunk
    bytes += chunk.length
    // An unterminated quote. DuckDB will report it.
    if (bytes >= SAMPLE_BYTES.enough) return onTruncated()
  }
}
