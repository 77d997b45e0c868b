import type { TemporalValue } from '../../../base/values/temporal.ts'
import type { SchemaOptions } from '../../io/formats/parquet/parquet-bytes.ts'
import type { Dataset } from '../dataset.ts'
import type { ActionOptions } from '../run.ts'

/** Writes RDDs to tables. SQL implements it, so RDDs depend on no table format. */
export interface TableSink {
  /** Implements `RDD.saveAsTable`. */
  save(dataset: Dataset, name: string, options?: TableSaveOptions & SchemaOptions): Promise<SavedTable>
}

/** SQL adds the `options` and the resulting `frame` of `RDD.toDF` by declaration merging. */
// oxlint-disable-next-line no-unused-vars -- The merged members use them.
export interface FrameTypes<Row, Types> {}

/** What `saveAsTable` does if the table exists. See {@link TableSaveOptions.mode}. */
export type TableMode = 'errorIfExists' | 'append' | 'overwrite' | 'overwritePartitions' | 'ignore'

/** A value that SQL takes as a parameter. */
type ParameterValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Date
  | TemporalValue
  | Uint8Array
  | readonly ParameterValue[]

/** Options of `saveAsTable`. */
export interface TableSaveOptions extends ActionOptions {
  /**
   * What happens if the table exists:
   * - `'errorIfExists'` fails with ALREADY_EXISTS.
   * - `'append'` adds the rows. Columns are matched by name, and missing ones are NULL.
   * - `'overwrite'` replaces the rows and the columns, of which those that stay keep their type and NOT NULL. Earlier
   *   versions stay readable until VACUUM.
   * - `'overwritePartitions'` replaces the partitions that get rows. Columns are matched as for an append.
   * - `'ignore'` saves nothing.
   * @default 'errorIfExists'
   */
  mode?: TableMode
  /** The same as `mode: 'overwrite'`. @default false */
  overwrite?: boolean
  /**
   * The partition columns. Only `mode: 'overwrite'` can change those of an existing table, and `[]` removes them.
   * @default those of the existing table, or none
   */
  partitionBy?: string | readonly string[]
  /** The replication factor of the data files, from 1 to 16. The log has the mesh's default. @default 3 */
  replication?: number
  /**
   * With `mode: 'overwrite'`, replaces only the rows that satisfy this SQL condition, and matches columns as for an
   * append. A new row that does not satisfy it fails the save with SQL_INVALID. The condition uses the query's
   * `timeZone`, and UTC for an RDD.
   */
  replaceWhere?: string
  /** The parameters of `replaceWhere`: `$1`, `$2` and `?` as an array, or `$name` as an object. */
  values?: readonly ParameterValue[] | Readonly<Record<string, ParameterValue>>
  /** As in Spark, `'dynamic'` turns `mode: 'overwrite'` into `'overwritePartitions'`. @default 'static' */
  partitionOverwriteMode?: 'static' | 'dynamic'
  /**
   * Adds the columns and struct fields that the table lacks, as nullable ones, and keeps its own, even with
   * `mode: 'overwrite'`. It widens a type if the new rows need that and no stored value changes, which rewrites the
   * table, and reads CSV and Parquet files with `unionByName`.
   * @default false
   */
  mergeSchema?: boolean
  /**
   * After the save, merges the table's small files if enough have gathered, which adds a version. If that fails, the
   * save succeeds with a warning.
   * @default the table's property `delta.autoOptimize.autoCompact`, or false
   */
  autoCompact?: boolean
  /** Table properties to set with the rows, such as `{ 'delta.enableDeletionVectors': true }`. The others stay. */
  properties?: Record<string, string | number | boolean>
  /** The name of the application that `txnVersion` belongs to. */
  txnAppId?: string
  /**
   * A non-negative integer that the commit records for `txnAppId`. The save is skipped if the table already has this
   * number or a higher one, so a repeated run appends nothing twice. It warns if the table has a higher one, or has
   * been restored, truncated or replaced since this one.
   */
  txnVersion?: number
}

/** The result of `saveAsTable`. */
export interface SavedTable {
  /** The table's version after the save, before any auto compaction. It is -1 if an empty RDD has not created the table. */
  version: number
  /** The number of rows that were saved. */
  rowCount: number
  /** True if `mode: 'ignore'` or `txnVersion` has prevented the save. */
  skipped: boolean
}
