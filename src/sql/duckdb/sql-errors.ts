import { messageOf } from '../../base/caught-value.ts'
import { ShoalError } from '../../base/errors.ts'

/** Begins a message that is raised by casting it to BOOLEAN or DOUBLE. */
export const FAILURE_MARK = 'Shoal: '
/** DuckDB's words around such a message. */
const FAILED_CAST = new RegExp(`^Could not convert string '${FAILURE_MARK}([^]*)' to (?:BOOL|DOUBLE)[^]*`)
/** Shoal has no such setting. */
const SETTING_ADVICE = /\s*Use "SET scalar_subquery_error_on_multiple_rows.*/

/** DuckDB's advice does not say which operands to cast, and a cast to DOUBLE would change digits. */
const DECIMAL_OVERFLOW =
  /^(Overflow in (?:multiplication|addition|subtract\w*) of \w+\(38\) \(.*?\)|Needed scale \d+ .*? \w+ type).*/
const DECIMAL_ADVICE =
  'A DECIMAL has 38 digits, and a product has the decimals of all its factors together. Cast each operand to the ' +
  'decimals that its values have, as in price::DECIMAL(38, 2) * items::DECIMAL(38, 0). Such a cast rounds any further decimals'

/** How DuckDB's parser of JSON refuses an escape such as \ud83d that lacks its other half. */
export const LONE_SURROGATE = /Malformed JSON.*(?:low|high) surrogate in string/

export const SURROGATE_ADVICE =
  'a text has half of a surrogate pair, as when slice() cuts an emoji: call toWellFormed() on texts before saving them'

/** SQL that fails with a message. `error()` is volatile, so its query would run in one task. @param message SQL that is not constant. */
export function failingCondition(message: string): string {
  return `CAST('${FAILURE_MARK}' || ${message} AS BOOLEAN)`
}

/** A raw DuckDB error. The caller attributes it to the query, a file or the memory limit. */
export class DuckError extends Error {
  /** DuckDB's class of the error: 'Binder', 'Conversion', 'Out of Memory'. */
  readonly kind: string
  /** The message without the quoted SQL line, which is usually generated text. */
  readonly reason: string

  constructor(cause: unknown) {
    super(messageOf(cause), { cause })
    const [head = '', kind = ''] = /^(?:[^:\n]*: )*?([A-Z][A-Za-z ]*) Error: /.exec(this.message) ?? []
    this.kind = kind
    this.reason = this.message
      .slice(head.length)
      .replace(/\n+LINE \d+: .*\n *\^+\s*$/, '')
      .replace(FAILED_CAST, '$1')
      .replace(SETTING_ADVICE, '')
      .replace(DECIMAL_OVERFLOW, `$1. ${DECIMAL_ADVICE}`)
      .trim()
  }
}

/** A rejection handler that gives undefined for an error of DuckDB, and throws any other. */
export function ignoreDuckError(error: unknown): undefined {
  if (!(error instanceof DuckError)) throw error
}

export function sqlInvalid(reason: string): ShoalError<'SQL_INVALID'> {
  return new ShoalError('SQL_INVALID', { reason }, reason)
}

export function sqlRefused(reason: string): ShoalError<'SQL_REFUSED'> {
  return new ShoalError('SQL_REFUSED', { reason }, reason)
}

export function sqlFailed(reason: string): ShoalError<'SQL_FAILED'> {
  return new ShoalError('SQL_FAILED', { reason }, reason)
}

/** For queries that were written for Delta's change feed. */
export const NO_COMMIT_TIMESTAMP =
  "a table's changes have no times: join _commit_version with the result of DESCRIBE HISTORY, which has version and timestamp"
