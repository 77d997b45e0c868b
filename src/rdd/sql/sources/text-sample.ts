import { appendFile } from 'node:fs/promises'
import { CsvQuotes } from '../../../base/csv-quotes.ts'
import { textBytes } from '../../../base/text-bytes.ts'
import { countLines, withoutBlankEnd, withPlainLineEnds } from '../../duckdb/clean-text.ts'
import type { Database } from '../../duckdb/database.ts'
import type { ByteSource } from '../../duckdb/parquet-footer.ts'
import { DuckError, sqlRefused } from '../../duckdb/sql-errors.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'
import type { Column } from '../../plan/fragment.ts'
import type { FileLook } from './file-look.ts'

/** The first records of text files, which the planner fetches for DuckDB to tell their form and types. */

const NEWLINE = 0x0a
/** A file is asked for in growing ranges, so that little more comes than is looked at. */
const READ_BYTES = { first: 16 * 1024, most: 8 * 2 ** 20 } as const
const HEAD_BYTES = 16 * 1024
/** Long records end a sample early, unless all rows are asked for. */
const SAMPLE_BYTES = { enough: 32 * 2 ** 20, max: 2 ** 30 } as const

export interface Sample {
  path: string
  lines: number
  /** It has all records of its files. */
  isComplete: boolean
}

interface SampleOptions {
  format: 'csv' | 'json'
  /** Bytes that each file begins with, and that the sample has once. */
  headBytes: number
  rows: number
}

function textOf(file: ByteSource, format: 'csv' | 'json', encoding: string): AsyncIterable<Uint8Array> {
  async function* stored(): AsyncGenerator<Uint8Array, void> {
    for (
      let at = 0, bytes: number = READ_BYTES.first;
      at < file.sizeBytes;
      at += bytes, bytes = Math.min(8 * bytes, READ_BYTES.most)
    )
      yield* file.bytes(at, at + bytes)
  }
  const text = textBytes(file.path, stored(), { encoding, strict: true })
  return format === 'csv' ? withoutBlankEnd(withPlainLineEnds(text)) : text
}

/** The first line of a file and some kilobytes at least, a character for each byte of its UTF-8. */
export async function headOf(file: ByteSource, format: 'csv' | 'json', encoding: string): Promise<string> {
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
  files: readonly ByteSource[],
  { database, options }: FileLook,
  { format, headBytes, rows }: SampleOptions,
): Promise<Sample> {
  const sample = { path: database.newPath(), lines: 0, isComplete: false }
  let bytes = 0
  for (const [index, file] of files.entries()) {
    const quotes = format === 'csv' ? new CsvQuotes() : undefined
    let toSkip = index === 0 ? 0 : headBytes
    let last = NEWLINE
    for await (const read of textOf(file, format, options.encoding)) {
      const chunk = read.subarray(toSkip)
      toSkip -= read.length - chunk.length
      const isEnough = sample.lines > rows || (rows < Infinity && bytes > SAMPLE_BYTES.enough)
      const end = recordEnd(chunk, quotes)
      await appendFile(sample.path, isEnough ? chunk.subarray(0, end) : chunk)
      if (isEnough && end !== undefined) return sample
      sample.lines += countLines(chunk)
      bytes += chunk.length
      last = chunk.at(-1) ?? last
      if (bytes > SAMPLE_BYTES.max)
        throw sqlRefused(
          `${file.path}: types are told from 1 GiB of text at most; name them with columns = {…}, or store one record a line and leave out sample_size`,
        )
    }
    if (last !== NEWLINE) sample.lines++
    await appendFile(sample.path, last === NEWLINE ? '' : '\n')
  }
  return { ...sample, isComplete: true }
}

/** Behind the first line end that is not in quotes. */
function recordEnd(chunk: Uint8Array, quotes: CsvQuotes | undefined): number | undefined {
  let found: number | undefined
  for (let at = 0; at < chunk.length;) {
    const isQuoted = quotes?.isQuoted ?? false
    const end = quotes?.stretchEnd(chunk, at) ?? chunk.length
    const newline = isQuoted || found !== undefined ? -1 : chunk.subarray(at, end).indexOf(NEWLINE)
    if (newline >= 0) found = at + newline + 1
    at = end
  }
  return found
}

/** The option that names columns and types. */
export function columnsOption(columns: readonly Column[], guessedWhole: readonly string[]): string {
  const fields = columns.map(
    ({ name, type }) => `${literal(name)}: ${literal(guessedWhole.includes(name) ? 'DOUBLE' : type)}`,
  )
  return `columns = {${fields.join(', ')}}`
}

/** Whole numbers so far below 2^53 are quantities, which may have a fraction further down. Larger ones are ids. */
const QUANTITY_MAX = 2 ** 40

/**
 * Columns of whole numbers that can be read as DOUBLE, to see a fraction that DuckDB would round away.
 * @param read The call that reads the sample with an option for its columns.
 */
export async function checkableWhole(
  columns: readonly Column[],
  read: (columns: string) => string,
  database: Database,
): Promise<string[]> {
  const names = columns.filter(({ type }) => type === 'BIGINT').map(({ name }) => name)
  if (names.length === 0) return []
  const items = names.map(name => `coalesce(max(abs(${identifier(name)})), 0)`)
  try {
    const [largest] = await database.rows<number[]>(
      `SELECT ${items.join(', ')} FROM ${read(columnsOption(columns, names))}`,
    )
    return names.filter((_, index) => largest![index]! < QUANTITY_MAX)
  } catch (error) {
    // Hexadecimal numbers are no DOUBLE. What else is wrong with the file, the query will say.
    if (error instanceof DuckError) return []
    throw error
  }
}
