import { closeSync, openSync, writeFileSync } from 'node:fs'
import { pipe } from 'it-pipe'
import { CsvQuotes } from '../../../base/content/csv-quotes.ts'
import { textBytes } from '../../../base/content/text-bytes.ts'
import {
  cleanText,
  countLines,
  isClean,
  quotesOf,
  withEmptiedSpaceLines,
  withoutFooter,
  withPlainLineEnds,
} from './clean-text.ts'
import type { ByteSource } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { sqlRefused } from '../../duckdb/sql-errors.ts'
import type { Reading, Scan } from '../../../rdd/plan/fragment.ts'
import { prefetched, type InspectionContext, type InspectedFile } from './file-inspection.ts'
import { passedOn } from './reader-options.ts'
import { RecordLimits } from './record-limits.ts'

/** Fetches the first records of text files, from which DuckDB infers the dialect and types. */

const NEWLINE = 0x0a
/** Ranges grow exponentially, to limit over-fetching. */
const READ_BYTES = { first: 16 * 1024, most: 8 * 2 ** 20 } as const
export const HEAD_BYTES = 16 * 1024
/** Long records end a sample early, unless all rows are asked for. */
const SAMPLE_BYTES = { enough: 32 * 2 ** 20, max: 2 ** 30 } as const

/** Once the sample is full, the heads of up to this many other files are still added. */
const EXTRA_HEADS = { files: 32, bytes: 8 * 1024 } as const

/** The quote, escape and comment characters that DuckDB's sniffer tries. */
const CSV_MARKS = ['"', "'", '\\', '#']

export interface Sample {
  path: string
  lines: number
  /** The sample contains every record of the files. */
  isComplete: boolean
  /** The `CSV_MARKS` that occur in the sample. */
  marks: Set<string>
  /** By standard CSV quoting, one of the files ends inside a quoted value. */
  hasOpenQuote: boolean
}

interface SampleOptions {
  format: 'csv' | 'json'
  /** The length of the header, which each file has but the sample includes only once. */
  headBytes: number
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
): AsyncIterable<Uint8Array> {
  const text = textBytes(file.path, inRanges(file), { encoding, strict: true })
  return format === 'csv'
    ? pipe(text, withPlainLineEnds, withEmptiedSpaceLines, lines => withoutFooter(lines, footerLines))
    : text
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

/** Writes the first records of the files, one file after the other, into the directory of the planner's DuckDB. */
export async function sampleOf(
  files: readonly InspectedFile[],
  inspection: InspectionContext,
  { format, headBytes, rows, isLines = false }: SampleOptions,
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
    const quotes = format === 'csv' ? new CsvQuotes() : undefined
    const leastBytes = bytes + (isFirst ? 0 : EXTRA_HEADS.bytes)
    let toSkip = isFirst ? 0 : headBytes
    let last = NEWLINE
    const limits = new RecordLimits(file.path, format, { options: given, isFrame: syntax.isFrame })
    for await (const read of textOf(file, format, options.encoding, options.footerLines)) {
      limits.check(read)
      const chunk = read.subarray(toSkip)
      toSkip -= read.length - chunk.length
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
