import { ShoalError } from '../../../base/errors.ts'
import { withShownPaths } from '../../../rdd/plan/remote-access.ts'

/** Shoal edits a user's SQL before DuckDB gets it. Errors still point into what the user wrote, by UTF-16 offsets. */

export interface Edit {
  start: number
  end: number
  text: string
}

export interface EditedText {
  sql: string
  /** Maps a position back to the original text. One inside inserted text maps to the start of its edit. */
  origin: (position: number) => number
}

/** Characters of context on each side of an error's position. */
const SHOWN_CHARS = 60
const S3_WITH_KEY = /s3a?:\/\/[^\s'"/:]*:[^\s'"]*@/i
const QUOTED_LINE = /\nline \d+: .*\n *\^$| \(line \d+\)$/

/** The part of `source` between `from` and `to`, with edits that do not overlap. */
export function edited(source: string, edits: readonly Edit[], from = 0, to = source.length): EditedText {
  const sorted = edits.toSorted((a, b) => a.start - b.start || a.end - b.end)
  let sql = ''
  let at = from
  for (const { start, end, text } of sorted) {
    sql += source.slice(at, start) + text
    at = end
  }
  const origin = (position: number): number => {
    let shifted = position + from
    for (const { start, end, text } of sorted) {
      if (shifted < start) break
      if (shifted < start + text.length) return start
      shifted += end - start - text.length
    }
    return Math.min(shifted, to)
  }
  return { sql: sql + source.slice(at, to), origin }
}

export function editedAgain(before: EditedText, edits: readonly Edit[]): EditedText {
  const { sql, origin } = edited(before.sql, edits)
  return { sql, origin: position => before.origin(origin(position)) }
}

export function errorPosition({ details }: ShoalError): number | undefined {
  return 'position' in details && typeof details.position === 'number' ? details.position : undefined
}

/** A copy, because callers that wait for the same lookup share its error. */
export function withPosition(error: ShoalError, position: number, message = error.message): ShoalError {
  const details = { ...error.details, position }
  return new ShoalError(error.code, details, message, error.cause === undefined ? {} : { cause: error.cause })
}

/** Adds the position and the source line to an error. The line is omitted if it could reveal a secret in a URL. */
export function located(error: ShoalError, text: string, position: number): ShoalError {
  const lines = text.slice(0, position).split('\n')
  const message = withoutLine(error)
  if (withShownPaths(text) !== text || S3_WITH_KEY.test(text))
    return withPosition(error, position, `${withShownPaths(message)} (line ${lines.length})`)
  const before = `line ${lines.length}: ${lines.at(-1)!.slice(-SHOWN_CHARS).replaceAll('\t', ' ')}`
  const [after] = text.slice(position, position + SHOWN_CHARS).split(/[\r\n]/)
  return withPosition(error, position, `${message}\n${before}${after}\n${' '.repeat(before.length)}^`)
}

export function withoutLine({ message }: ShoalError): string {
  return message.replace(QUOTED_LINE, '')
}

/** Moves an error of an edited text to the original one. */
export function relocated(error: unknown, text: string, origin: EditedText['origin']): unknown {
  if (!(error instanceof ShoalError)) return error
  const position = errorPosition(error)
  if (position === undefined) return error
  return QUOTED_LINE.test(error.message)
    ? located(error, text, origin(position))
    : withPosition(error, origin(position))
}
