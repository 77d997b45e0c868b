import type { ActionOptions } from '../../rdd/dataset/run.ts'

/** A table or view, as `'orders'` or `'sales.orders'` in its exact case, or a query in PostgreSQL's SQL. */
export type PostgresSource =
  | string
  | {
      /** One SELECT. It is sent as it is, so it must not contain untrusted input. */
      query: string
    }

/** How much a call has copied from or to PostgreSQL. */
export interface PostgresProgress {
  /** The rows so far. */
  rows: number
  /** The size of their text. */
  bytes: number
}

/** The option of all methods that copy from or to PostgreSQL. */
export interface PostgresCopyOptions {
  /** Called about once a second during the copy, and at its end. */
  onProgress?: (progress: PostgresProgress) => void
}

/** What to read of a {@link PostgresSource}. */
export interface PostgresColumnOptions extends PostgresCopyOptions {
  /** The columns to read, in their exact case. @default all */
  columns?: readonly string[]
  /** Other types for some columns: `'VARCHAR'` for PostgreSQL's text of any value, or another type of numbers. */
  types?: Readonly<Record<string, string>>
  /** The most connections that read a large table at once. @default 4 */
  connections?: number
}

/** The options of `read.postgres`, besides those of all readers. */
export interface PostgresReadOptions extends PostgresColumnOptions {
  /** A condition in PostgreSQL's SQL, which the server evaluates in UTC. It must not contain untrusted input. */
  where?: string
}

/** The options of `saveToPostgres`. */
export interface PostgresSaveOptions extends ActionOptions, PostgresCopyOptions {
  /**
   * - `'append'` inserts the rows.
   * - `'upsert'` updates the rows that have the same `keys`, and inserts the others.
   * - `'overwrite'` deletes all rows first. The table keeps its columns, indexes, grants and views.
   * @default 'append'
   */
  mode?: 'append' | 'upsert' | 'overwrite'
  /** The columns of a unique index, for an upsert. @default the primary key */
  keys?: string | readonly string[]
  /** The name of the application that `txnVersion` belongs to. */
  txnAppId?: string
  /**
   * A non-negative integer that the transaction records for `txnAppId`, in the table `shoal_txn` beside the target. The
   * save is skipped if the target already has this number or a higher one.
   */
  txnVersion?: number
}

/** The result of `saveToPostgres`. */
export interface SavedToPostgres {
  /** The number of rows that were inserted or updated. */
  rowCount: number
  /** True if `txnVersion` has prevented the save. */
  skipped: boolean
}

/** The options of `mirrorPostgres`. */
export interface PostgresMirrorOptions extends ActionOptions, PostgresColumnOptions {
  /** The name of the table in the mesh, or its path. The first call creates it. */
  into: string
  /**
   * Records the PostgreSQL type and collation of each column and the primary key, so that `shoal_pg` answers as the source
   * does. The stored values stay the same. `false` removes the record.
   * @default true
   */
  sourceTypes?: boolean
  /**
   * Accepts a refresh that is otherwise refused: one from another server, database or table, one under row security that
   * did not apply before, or one that row security leaves without rows. Pass it in one call, not in a scheduled program.
   * @default false
   */
  replace?: boolean
}

/** The result of `mirrorPostgres`. */
export interface MirroredTable {
  /** The rows that were fetched with all their columns. Some may not have changed. */
  fetchedRows: number
  /** False if the whole source was copied. */
  isIncremental: boolean
  /** The version of the table that equals the source's snapshot. */
  version: number
}
