import { ShoalError } from '../../base/errors.ts'

/** What DuckDB has refused. Who catches it knows whether the query, a file or the memory is to blame. */
export class DuckError extends Error {
  /** DuckDB's class of the error: 'Binder', 'Conversion', 'Out of Memory'. */
  readonly kind: string
  /** The message without the line of SQL, which is Shoal's own text more often than the user's. */
  readonly reason: string

  constructor(cause: unknown) {
    super(cause instanceof Error ? cause.message : String(cause), { cause })
    const [head = '', kind = ''] = /^(?:[^:\n]*: )*?([A-Z][A-Za-z ]*) Error: /.exec(this.message) ?? []
    this.kind = kind
    this.reason = this.message
      .slice(head.length)
      .replace(/\n+LINE \d+: .*\n *\^\s*$/, '')
      .trim()
  }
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
