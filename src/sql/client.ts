/** The entry point for requesters. It loads neither the task engine nor, before the first query, the planner. */
export type { ExecuteOptions, StatementResult } from './api/execute.ts'
export type { Preview } from './api/query-engine.ts'
export { previewOf, SqlContext } from './api/sql-context.ts'
export type { SqlOptions, TableOptions, WorkersOf } from './api/table-registry.ts'
export { Table } from './api/table.ts'
export { duckdbVersion } from './duckdb/library.ts'
