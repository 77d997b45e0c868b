import { badContent } from '../../base/bad-content.ts'
import type { ShoalError } from '../../base/errors.ts'
import { countLines } from './clean-text.ts'
import type { DuckError } from './sql-errors.ts'
import { literal } from './sql-text.ts'
import type { Staging } from './staged-files.ts'

/** DuckDB's complaints about its copies of files, told as ones about the files of the mesh. */

/** To tell a line by its number in the whole file, no more than this is read. */
const COUNTED_BYTES_MAX = 256 * 2 ** 20

/** What helps, by what DuckDB has said. */
const ADVICE: readonly [RegExp, string][] = [
  [/unicode|utf-?8/i, `name its encoding: read_csv(path, encoding = 'windows-1252')`],
  [
    /converting column|transform error|whole numbers/,
    `name the type, as in read_csv(path, types = {'name': 'DOUBLE'}), or let all rows decide with sample_size = -1`,
  ],
  [/Maximum line size/, `allow longer ones with read_csv(path, max_line_size = 16_000_000)`],
  [/unterminated quote/, `if its values have line ends in them, store it with --format csv`],
  [
    /Number of Columns|sniffing/,
    `name its form with read_csv(path, delim = ',', skip = 0, comment = '#'); null_padding = true fills short records, and ignore_errors = true leaves bad ones out`,
  ],
]

/** The expression for the message about a number that is not whole. @param path @param value Expressions */
export function notWholeText(path: string, column: string, value: string): string {
  const before = literal(`column "${column}" has `)
  return `${before} || ${value} || ', but its first rows had small whole numbers' || chr(10) || ' file = ' || ${path}`
}

/** @param copy The path that DuckDB has read. */
export function unreadable(path: string, copy: string, reason: string): ShoalError<'BAD_CONTENT'> {
  const [said = ''] = reason.split(
    /\n\s*(?:Possible |Column .* is being converted|file = |Try |The search space)/,
  )
  const text = said
    .replaceAll(copy, () => path)
    .replace(/(?<=Original Line: .{100}).+/, '…')
    .trim()
    .replaceAll(/\.?\s*\n\s*/g, '; ')
    .replace(/\.$/, '')
  // DuckDB shows another line than the one with the wrong bytes.
  const told = /Invalid unicode/.test(text) ? 'it is not all in UTF-8' : text
  const advice = ADVICE.find(([sign]) => sign.test(said))?.[1]
  return badContent(path, advice === undefined ? told : `${told}; ${advice}`)
}

/** Undefined when the error names none of the files. */
export async function fileError(
  { reason }: DuckError,
  staged: Iterable<Staging>,
): Promise<ShoalError | undefined> {
  const staging = [...staged].find(({ path }) => reason.includes(path))
  if (staging === undefined) return undefined
  const { host, file, range, path } = staging
  const line = /(?<=on Line: |in line )\d+/
  if (!line.test(reason) || range.start > COUNTED_BYTES_MAX)
    return unreadable(file.path, path, reason.replace(line, `$& behind byte ${range.start}`))
  let before = 0
  for await (const chunk of host.open(file).bytes(0, range.start)) before += countLines(chunk)
  return unreadable(
    file.path,
    path,
    reason.replace(line, number => String(before + Number(number))),
  )
}
