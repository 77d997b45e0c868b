/**
 * Distributed SQL and Delta tables, built on RDDs. A query is parsed, bound to its sources, optimized, and planned as steps.
 * Each step is a job whose tasks run a fragment of the query in DuckDB.
 *
 * Read first: `api/sql-context.ts`, `query/query-run.ts`, `execution/run-fragment.ts`.
 */
export * from './client.ts'
export * from './worker.ts'
export { createLocal, type LocalDatasets, type LocalOptions } from './api/local-datasets.ts'
export { expireCopies } from './duckdb/parquet/copy-cache.ts'
export { withLists } from './duckdb/sql-types.ts'
export { hasFormerSql, repeatableShuffles } from './upgrade/former-plans.ts'
