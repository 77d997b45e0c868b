import { POSTGRES } from '../config.ts'
import { failure } from '../errors.ts'
import type { TableVersions } from '../request.ts'

/** The versions that the queries of a REPEATABLE READ transaction have read, or those of one cursor in READ COMMITTED. */
export class TransactionVersions {
  /** The log time of the first query. A cursor needs none, since it has only one. */
  snapshotMs: number | undefined
  #versions: TableVersions = []
  #firstQueryMs: number | undefined

  /** @throws PostgresError if a reader has had them for too long: it could otherwise read deleted rows for ever */
  forQuery(nowMs: number, isOfReader: boolean): TableVersions {
    this.#firstQueryMs ??= nowMs
    if (isOfReader && nowMs - this.#firstQueryMs > POSTGRES.readerTransactionMs)
      throw failure(
        'transactionTimeout',
        `a reader's REPEATABLE READ transaction or cursor may start queries for ${POSTGRES.readerTransactionMs / 60_000} minutes: begin a new one`,
      )
    return this.#versions
  }

  /** @param versions Those of `forQuery`, and those that the query has added. */
  update(versions: TableVersions): void {
    if (JSON.stringify(versions).length > POSTGRES.sessionBytes)
      throw failure(
        'limitExceeded',
        `the definitions of the views that a REPEATABLE READ transaction or a cursor reads may have ${POSTGRES.sessionBytes / 2 ** 20} MiB`,
      )
    // They are part of the result cache's key, which the order of the lookups must not change.
    this.#versions = versions.toSorted(([a], [b]) => (a < b ? -1 : 1))
  }
}
