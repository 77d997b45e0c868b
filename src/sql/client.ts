/** The entry point for requesters. It loads neither the task engine nor, before the first query, the planner. */
export { DataFrame, type GroupedFrame, type PivotedFrame } from './api/data-frame.ts'
export type { ExecuteOptions, StatementResult } from './api/execute.ts'
export type * from './connectors/options.ts'
export type { FrameReader } from './api/frame-reader.ts'
export type { Preview } from './api/query-engine.ts'
export { previewOf, SqlContext, type ChangeBatch } from './api/sql-context.ts'
export type { ChangeType, TableChangesOptions } from './streams/changes/options.ts'
export type { NewRangesOptions, OffsetRange, RangeBatch } from './streams/ranges/options.ts'
export type { NewRowsOptions, RowBatch } from './streams/rows/options.ts'
export type { SqlOptions, TableOptions, WorkersOf } from './api/table-registry.ts'
export { Table, type ShowOptions } from './api/table.ts'
export { plainPages, titleOf } from './api/text-table.ts'
export { udf, type Udf, type UdfOptions } from './api/udf.ts'
export type { ConnectionDefaults, StoredRow, StoredTables } from './frame/stored-tables.ts'
export { QueryFiles } from './execution/query-files.ts'
export { duckdbVersion } from './duckdb/library.ts'
export {
  Expr,
  type ParseOptions,
  type PositionOptions,
  type SortOrder,
  type WindowFunction,
} from './frame/columns/expr.ts'
export * from './frame/columns/functions.ts'
export type { WindowOptions } from './frame/columns/windows.ts'
export type { JoinType } from './frame/tree/query.ts'
export type { Columns, UntypedRow } from './frame/row-types.ts'
export type { StreamOptions } from './streams/batch.ts'
export type { FileBatch, NewFilesOptions } from './streams/files/options.ts'
export type { StreamFile } from './streams/files/stream-files.ts'
export type { StreamStatus } from './streams/list-streams.ts'
