import type { TypedColumn } from '../../rows/types/data-type.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import type { Relation } from '../planner/steps/relation.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { SqlStep } from '../planner/steps/step.ts'
import type { ZoneFilter } from '../planner/skipping/zone-filter.ts'
import type { ColumnOrigins, FileValue } from '../duckdb/values/file-values.ts'

export interface TableColumn extends TypedColumn {
  /** A field of objects, as in an RDD or a JSON file. Its position says nothing, because keys come in any order. */
  isField?: boolean
  /** It comes from the names of folders, and no option has asked for it. A table that lacks it does without it. */
  isImplicit?: boolean
  /** It may hold the `_change_type` of these changes, in which an update is a delete and an insert. */
  feedWithoutKeys?: ChangeFeed
  /** That of a query's column, such as `nocase.noaccent`. */
  collation?: string
}

/** The changes that one loop or one call of `table_changes` reads. */
export interface ChangeFeed {
  path: string
  /** The columns by which deletes and inserts are paired as updates. */
  keys: readonly string[] | undefined
}

/** A table that a query can read. Its schema is known before its rows are computed. */
export interface TableSource {
  columns(action: ActionContext): Promise<TableColumn[]>
  relation(action: ActionContext): Promise<{ relation: Relation; steps: readonly SqlStep[] }>
  /** Absent if no column comes from CSV or JSON files. */
  origins?(action: ActionContext): Promise<ColumnOrigins>
  /** The same table, with those of the values that are among its origins read as text. They must not be fixed. */
  withText?(texts: readonly FileValue[], action: ActionContext): Promise<TableSource>
  /** Data skipping: the table with only the files and row groups that pass the filter. */
  skipping?: (filter: ZoneFilter, action: ActionContext) => Promise<Relation>
  /** It is at most one small file, of which a LIMIT would save nothing. */
  isTiny?: boolean
  /** The version of a Delta table whose rows these are. */
  snapshot?: Snapshot
}

/** Reading fewer bytes than this costs less than choosing among their row groups. */
export const SKIPPING_BYTES_MIN = 256 * 1024
