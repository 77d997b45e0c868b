import { badContent } from '../../../base/content/bad-content.ts'
import type { ShoalError } from '../../../base/errors.ts'
import type { Scan } from '../../../rdd/plan/fragment.ts'
import { countLines } from './clean-text.ts'
import type { DuckError } from '../../duckdb/sql-errors.ts'
import { literal } from '../../duckdb/sql-text.ts'
import type { Staging } from './staged-files.ts'

/** Translates DuckDB's errors about staged copies into errors about the original files. */

/** The most that is read to compute an absolute line number. */
const COUNTED_BYTES_MAX = 256 * 2 ** 20

/** Advice for each pattern in DuckDB's message. */
const ADVICE: Record<Scan['format'], readonly [RegExp, string][]> = {
  csv: [
    [/unicode|utf-?8/i, `name its encoding: read_csv(path, encoding = 'windows-1252')`],
    [
      /converting column|whole numbers/,
      `name the type, as in read_csv(path, types = {'name': 'DOUBLE'}), or infer it from all records with sample_size = -1`,
    ],
    [/Maximum line size/, `allow longer ones with read_csv(path, max_line_size = 16_000_000)`],
    [/unterminated quote/, `if its values have line ends in them, store it with --format csv`],
    [
      /Number of Columns|sniffing/,
      `name its form with read_csv(path, delim = ',', skip = 0, comment = '#'); null_padding = true fills short records, ` +
        `ignore_errors = true leaves bad ones out, and skip_footer = 1 the last line`,
    ],
  ],
  json: [
    [/unicode|utf-?8/i, `name its encoding: read_json(path, encoding = 'windows-1252')`],
    [
      /transform error|whole numbers/,
      `name the types, as in read_json(path, columns = {'name': 'DOUBLE', …}), or infer them from all records with sample_size = -1`,
    ],
    [/maximum_object_size/, `allow larger ones with read_json(path, maximum_object_size = 100_000_000)`],
    [
      /Malformed JSON/,
      `read_json(path, format = 'newline_delimited', ignore_errors = true) gives NULL for such lines`,
    ],
  ],
  parquet: [],
}

/** SQL for the error about a non-integer value, for plans from 0.2.0 clients. `path` and `value` are expressions. */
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
  const advice = ADVICE[format].find(([sign]) => sign.test(summary))?.[1]
  return badContent(path, advice === undefined ? message : `${message}; ${advice}`)
}

/** Undefined when the error names none of the files. */
export async function fileError(
  { reason }: DuckError,
  staged: Iterable<Staging>,
): Promise<ShoalError | undefined> {
  const staging = [...staged].find(({ path }) => reason.includes(path))
  if (staging === undefined) return undefined
  const { format, file, range, path } = staging
  const line = /(?<=on Line: |in line )\d+/
  const before = line.test(reason) ? await linesBefore(staging) : undefined
  const placed = reason.replace(line, number =>
    before === undefined ? `${number} behind byte ${range.start}` : String(before + Number(number)),
  )
  return unreadable(format, file.path, path, placed)
}

/** Lines of the file before the staged range. Undefined if that would take too long. */
export async function linesBefore({ host, file, range }: Staging): Promise<number | undefined> {
  if (range.start > COUNTED_BYTES_MAX) return undefined
  let lines = 0
  for await (const chunk of host.open(file).bytes(0, range.start)) lines += countLines(chunk)
  return lines
}
