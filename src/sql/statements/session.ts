import type { Destination } from '../../rdd/plan/destination.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import type { ColumnMatch, TableSchema } from '../delta/write/table-layout.ts'
import type { TouchedFile, Transaction, WriteContext } from '../delta/write/transaction.ts'
import type { TableWrite } from '../delta/write/table-write.ts'
import type { CommitStamp, WriteTxn } from '../delta/write/write-txn.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { SavedTable } from '../../rdd/dataset/saving/table-sink.ts'
import type { TableVersion } from '../../rdd/plan/fragment.ts'
import type { TableColumn, TableSource } from '../sources/table-source.ts'
import type { Binding } from '../query/pins.ts'
import type { SavedFormat } from '../query/saving/saved-formats.ts'
import type { StoredRows } from '../query/stored-rows.ts'
import type { EditedText } from '../parser/text/source-text.ts'
import type { RowOrigins } from '../duckdb/values/file-values.ts'
import type { Query } from '../parser/tree.ts'

/** The kind of a statement. SHOW, DESCRIBE and SUMMARIZE count as SELECT. */
export type StatementCommand =
  | 'SELECT'
  | 'EXPLAIN'
  | 'CREATE TABLE'
  | 'CREATE VIEW'
  | 'INSERT'
  | 'UPDATE'
  | 'DELETE'
  | 'MERGE'
  | 'TRUNCATE'
  | 'COPY'
  | 'DROP TABLE'
  | 'DROP VIEW'
  | 'VACUUM'
  | 'ALTER TABLE'
  | 'OPTIMIZE'
  | 'REORG'
  | 'RESTORE'

/** The outcome of a statement. */
export interface StatementReport {
  /** The kind of statement. */
  command: StatementCommand
  /** A summary such as `inserted 3 rows into sales (version 4)`. The plan for EXPLAIN, and empty for a query. */
  message: string
  /** The name of the table or view. */
  name?: string
  /** The directory that was written or dropped. */
  path?: string
  /** The rows that were written to a table, or changed in it. */
  rowCount?: number
  /** The parts of `rowCount`, for UPDATE, DELETE, MERGE and TRUNCATE. */
  rowCounts?: {
    /** The rows that were updated. */
    updated: number
    /** The rows that were deleted. */
    deleted: number
    /** The rows that were inserted. */
    inserted: number
  }
  /** The table's version after the write. */
  version?: number
  /** True if nothing was written, because the table has the `txnVersion`. Otherwise absent. */
  skipped?: boolean
}

/** A query of a script, with the actions that statements run on it. */
export interface ScriptQuery {
  columns(): Promise<readonly TypedColumn[]>
  /** Like `columns`, but marks the fields of objects and the JavaScript numbers. */
  givenColumns(): Promise<readonly TableColumn[]>
  origins(): Promise<RowOrigins>
  rows(): Promise<object[]>
  /** Runs all steps but the last. Afterwards it always gives the same rows, also to queries that read `source`. */
  prepare(): Promise<{ source: TableSource; reads: TableVersion[] }>
  /** Whether it may give other rows each time, and has only types that `store` takes. Unless udfs are trusted, any of them may. */
  isWorthStoring(how: { trustsUdfs: boolean }): Promise<boolean>
  /** Runs it, and stores its rows where no task computes them again. */
  store(): Promise<StoredRows & { reads: TableVersion[] }>
  explain(analyze: boolean): Promise<string>
  write(path: string, how: TableWrite): Promise<SavedTable>
  /** Writes the rows as data files of a transaction. @returns their number */
  stage(transaction: Transaction, schema: TableSchema, match: ColumnMatch): Promise<number>
  /** Writes the deletion vectors of these files, whose rows to delete it gives. */
  markDeleted(transaction: Transaction, files: readonly TouchedFile[]): Promise<void>
  save(path: string, saved: SavedFormat, mode: 'errorIfExists' | 'overwrite' | 'append'): Promise<void>
}

/** What inference has found in an RDD of objects. */
export interface DatasetShape {
  columns: TableColumn[]
  /** The columns of arrays or objects that became JSON text, although the user did not ask for it. */
  asJson: readonly string[]
  /** The columns that are text for lack of a value. */
  onlyNull: readonly string[]
  /** It has no rows, so only declared columns are known. */
  isUnknown: boolean
  /** It is `mesh.csv()` with inferred types, whose columns a write can have read as text. */
  isCsvReader: boolean
}

/** The context in which statements run. */
export interface Session extends WriteContext {
  txn?: WriteTxn | undefined
  /** For the commit of an UPDATE, DELETE or MERGE. */
  stamp?: CommitStamp
  meshOnly: boolean
  /** Gets each version of its target that the statement loads. */
  onTarget?: (table: Snapshot) => void
  /** MERGE, and INSERT by name, add the columns that the table lacks. */
  mergeSchema?: boolean
  isRegistered(name: string): boolean
  /** Called before a statement fails because the table that it changes does not exist. */
  onMissingTarget?: () => void
  /**
   * Computes the RDD of this name, if there is one.
   * @param destination The table that the statement writes, and the columns that it stores unchanged.
   */
  datasetShape(name: string, destination: Omit<Destination, 'errors'>): Promise<DatasetShape | undefined>
  /** The tree of a query, without binding it. Undefined if DuckDB has none. */
  parse(text: EditedText): Promise<Query | undefined>
  /** Errors get positions in the script. */
  withQuery<T>(text: EditedText, use: (query: ScriptQuery) => Promise<T>, binding?: Binding): Promise<T>
}

export interface Outcome extends Omit<StatementReport, 'command'>, Pick<Binding, 'values'> {
  /** The query that gives its rows. */
  rows?: EditedText
}

export interface ParsedStatement {
  command: StatementCommand
  /** For EXPLAIN, and for checks of its syntax unless it has `syntax`. */
  query?: EditedText
  /** A query with its expressions, for checks of their syntax. */
  syntax?: EditedText
  /** The path of the table whose rows it writes. It records the session's `txn` there, or is skipped. */
  writes?: string | undefined
  /** Names a form of its command that no `txn` can keep from running twice. */
  unrepeatable?: string | undefined
  /** Runs again if it fails with WRITE_CONFLICT. */
  run(session: Session): Promise<Outcome>
}

/** Restores the exact case of column names, because SQL is case-insensitive and saves are not. */
export function spelledAs(columns: readonly TypedColumn[], names: readonly string[]): string[] {
  return names.map(name => columns.find(each => folded(each.name) === folded(name))?.name ?? name)
}
