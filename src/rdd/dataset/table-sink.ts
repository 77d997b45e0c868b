import type { AbortOptions } from '../../base/time/deadline.ts'
import type { SchemaOptions } from '../io/formats/parquet/parquet-bytes.ts'
import type { FileResolver } from '../plan/job-runner.ts'
import type { Dataset } from './dataset.ts'
import type { ActionOptions } from './run.ts'

/** Writes RDDs to tables. SQL implements it, so RDDs depend on no table format. */
export interface TableSink {
  /** Implements `RDD.saveAsTable`. */
  save(dataset: Dataset, name: string, options?: TableSaveOptions & SchemaOptions): Promise<SavedTable>
  /** Whether the directory is a table, whose readers would miss files that a plain save appends. */
  isTable(files: FileResolver, path: string, options: AbortOptions): Promise<boolean>
}

export type TableMode = 'errorIfExists' | 'append' | 'overwrite' | 'overwritePartitions' | 'ignore'

export interface TableSaveOptions extends ActionOptions {
  /**
   * What happens when the table exists: 'append' adds the rows, 'overwrite' replaces its rows and columns, 'overwritePartitions'
   * replaces the partitions that get rows, and 'ignore' saves nothing. @default 'errorIfExists': ALREADY_EXISTS
   */
  mode?: TableMode
  /** The same as `mode: 'overwrite'`. @default false */
  overwrite?: boolean
  /** The partition columns of a new table. @default those of the table, if it exists */
  partitionBy?: string | readonly string[]
  /** Copies of the data files, 1–16. @default the mesh's, 3 */
  replication?: number
  /** With `mode: 'overwrite'`, replaces only the rows that satisfy this SQL condition. All new rows must satisfy it. */
  replaceWhere?: string
  /** As in Spark, 'dynamic' turns `mode: 'overwrite'` into 'overwritePartitions'. @default 'static' */
  partitionOverwriteMode?: 'static' | 'dynamic'
  /** Keeps the table's columns, and adds those of the rows that it lacks. @default false */
  mergeSchema?: boolean
  /** Identifies the application for `txnVersion`. */
  txnAppId?: string
  /** The save is skipped if the application has already saved this number, or a higher one, to the table. */
  txnVersion?: number
}

/** The result of `saveAsTable`. */
export interface SavedTable {
  /** The table's version after the save. */
  version: number
  /** The rows that were saved. */
  rowCount: number
  /** True if `mode: 'ignore'` or `txnVersion` has prevented the save. */
  skipped: boolean
}
