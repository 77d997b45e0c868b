import type { TableVersion } from '../../rdd/plan/fragment.ts'
import type { FileVersion } from '../../rdd/plan/ports/job-runner.ts'
import type { WriteState } from '../delta/write/write-txn.ts'
import type { SqlUser } from './table-grant.ts'
import type { FixedVersions } from './fixed-versions.ts'
import type { WorkbookCache } from './workbook/workbook-files.ts'

/**
 * What SQL remembers of one connection. `SqlContext` creates it, and every lookup of a table and every write gets it as
 * `connection`, beside the file resolver. Pass on that very object: a copy would miss later changes.
 */
export interface ConnectionState extends WriteState {
  user: SqlUser
  /** Set in a REPEATABLE READ transaction. Otherwise queries read the latest versions. */
  fixedVersions: FixedVersions | undefined
  /** The log time of that transaction's first query. Later commits are hidden from it. */
  fixedAtMs?: number | undefined
  /** The start of a transaction, which its queries get from `now()` and the like. Otherwise each reads the clock. */
  startMs?: number | undefined
  /** Set if results may be cached, because the cache must know which changes invalidate them. */
  inputListener: InputListener | undefined
  /** The Delta tables that each stored result was computed from, by the result's path. */
  readonly tablesOfResults: Map<string, TableVersion[]>
  /** Created when the first workbook is read. */
  workbooks: WorkbookCache | undefined
  readonly inputCopies: InputCopies
  /** The ids of the tables for which a warning has advised OPTIMIZE. */
  readonly advisedCompaction: Set<string>
}

/** Something besides its text and options that decides a query's result. */
export type QueryInput =
  /** The directory of a stored table or view. */
  | { kind: 'directory'; path: string }
  /** The same, but it may well be missing. If it is found, it is also reported as a directory. */
  | { kind: 'candidate'; path: string }
  | { kind: 'date' }
  /** Anything whose changes go unnoticed, such as plain files, the time or random values. */
  | { kind: 'untracked' }

/** The query reads the input only after this has resolved. */
export type InputListener = (input: QueryInput) => Promise<void>

/** The input files of `newFiles` loops whose copies the session keeps. */
export interface InputCopies {
  /** The paths of each batch that is being validated or processed. */
  readonly inUse: Set<ReadonlySet<string>>
  /** The files of finished batches, by path and version, oldest first. */
  readonly kept: Map<string, FileVersion>
  keptBytes: number
}
