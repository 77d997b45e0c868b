/** The entry point for workers. DuckDB loads with the first fragment. */
export { copiesDirectoryIn } from './duckdb/parquet/copy-cache.ts'
export { fragmentSource, tableChecker } from './execution/fragment-source.ts'
