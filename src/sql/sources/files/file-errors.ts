import { badContent } from '../../../base/content/bad-content.ts'
import type { ShoalError } from '../../../base/errors.ts'
import type { Scan } from '../../../rdd/plan/fragment.ts'
import { countLines } from './clean-text.ts'
import { LONE_SURROGATE, SURROGATE_ADVICE, type DuckError } from '../../duckdb/sql-errors.ts'
import { literal } from '../../duckdb/sql-text.ts'
import type { Staging } from './staged-files.ts'
import { SQL_SYNTAX, type ReaderSyntax } from '../../duckdb/reader-syntax.ts'

/** Translates DuckDB's errors about staged copies into errors about the original files. */

/** The most that is read to compute an absolute line number. */
const COUNTED_BYTES_MAX = 256 * 2 ** 20

/** Advice for each pattern in DuckDB's message. */
type Advice = [sign: RegExp, text: string][]

const ADVICE = { csv: csvAdvice, json: jsonAdvice, parquet: (): Advice => [] }

export function openQuoteAdvice(syntax: ReaderSyntax): string {
  return `if the file is truncated, replace it; ${syntax.call('csv', { quote: '' })} reads quotes as text`
}

function csvAdvice(syntax: ReaderSyntax): Advice {
  const dropping = syntax.isFrame ? `{ mode: 'dropMalformed' }` : 'ignore_errors = true'
  return [
    [/unicode|utf-?8/i, `name its encoding: ${syntax.call('csv', { encoding: 'windows-1252' })}`],
    [
      /converting column|whole numbers/,
      `name the type, as in ${syntax.call('csv', { types: { name: 'DOUBLE' } })}, ` +
        `or infer it from all records with ${syntax.options({ sampleSize: -1 })}`,
    ],
    [/Maximum line size/, `allow longer ones with ${syntax.call('csv', { maxLineSize: 16_000_000 })}`],
    [
      /unterminated quote/,
      `if its values have line ends in them, store it with --format csv; ${openQuoteAdvice(syntax)}`,
    ],
    [
      /Number of Columns|sniffing/,
      `name its form with ${syntax.call('csv', { delimiter: ',', skip: 0, comment: '#' })}; ` +
        `${syntax.options({ nullPadding: true })} fills short records, ` +
        `${syntax.options({ skipEmpty: false })} keeps a last column without a name, ` +
        `${dropping} leaves bad ones out, and ${syntax.options({ skipFooter: 1 })} the last line`,
    ],
  ]
}

function jsonAdvice(syntax: ReaderSyntax): Advice {
  return [
    [LONE_SURROGATE, `${SURROGATE_ADVICE}, or read JSON lines with jsonLines(path).toDF({ nested: true })`],
    [/unicode|utf-?8/i, `name its encoding: ${syntax.call('json', { encoding: 'windows-1252' })}`],
    [
      /transform error|whole numbers/,
      `name the types, as in ${syntax.call('json', { schema: { name: 'DOUBLE' } })}, ` +
        `or infer them from all records with ${syntax.options({ sampleSize: -1 })}`,
    ],
    [/maximum_object_size/, `allow larger ones with ${syntax.call('json', { maxObjectSize: 100_000_000 })}`],
    [
      /Malformed JSON/,
      syntax.isFrame
        ? `in a file with one record on each line, read.json(path, { mode: 'dropMalformed' }) leaves such lines out`
        : `read_json(path, format = 'newline_delimited', ignore_errors = true) gives NULL for such lines`,
    ],
  ]
}

/** SQL for the error about a non-integer value, for plans that 0.2.0 stored. `path` and `value` are expressions. */
export function notWholeText(path: string, column: string, value: string): string {
  const before = literal(`column "${column}" has `)
  return `${before} || ${value} || ', but its first rows had small whole numbers' || chr(10) || ' file = ' || ${path}`
}

/** @param copy The path that DuckDB has read. */
export function unreadable(
  format: Scan['format'],
  path: string,
  copy: string,
  reason: string,
  syntax: ReaderSyntax,
): ShoalError<'BAD_CONTENT'> {
  const [summary = ''] = reason.split(
    /\n\s*(?:Possible |Column .* is being converted|file = |Try |The search space)/,
  )
  const text = summary
    .replaceAll(copy, () => path)
    .replace(/(?<=Original Line: .{100}).+/, '…')
    .trim()
    .replaceAll(/\.?\s*\n\s*/g, '; ')
    .replace(/\.$/, '')
  // DuckDB shows another line than the one with the wrong bytes.
  const message = /Invalid unicode/.test(text) ? 'it is not all in UTF-8' : text
  const advice = ADVICE[format](syntax).find(([sign]) => sign.test(summary))?.[1]
  return badContent(path, advice === undefined ? message : `${message}; ${advice}`)
}

/** Undefined when the error names none of the files. */
export async function fileError(
  { reason }: DuckError,
  staged: Iterable<Staging>,
  syntax = SQL_SYNTAX,
): Promise<ShoalError | undefined> {
  const staging = [...staged].find(({ path }) => reason.includes(path))
  if (staging === undefined) return undefined
  const { format, file, range, path, firstLine = 0 } = staging
  const line = /(?<=on Line: |in line )\d+/
  const before = line.test(reason) ? await linesBefore(staging) : undefined
  const placed = reason.replace(line, number =>
    before === undefined
      ? `${firstLine + Number(number)} behind byte ${range.start}`
      : String(before + Number(number)),
  )
  return unreadable(format, file.path, path, placed, syntax)
}

/** Lines of the file before the staged ones. Undefined if that would take too long. */
export async function linesBefore({
  host,
  file,
  range,
  firstLine = 0,
}: Staging): Promise<number | undefined> {
  if (range.start > COUNTED_BYTES_MAX) return undefined
  let lines = firstLine
  for await (const chunk of host.open(file).bytes(0, range.start)) lines += countLines(chunk)
  return lines
}
