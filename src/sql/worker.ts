/** The entry point for workers. DuckDB loads with the first fragment. */
export { copiesDirectoryIn } from './duckdb/parquet/parquet-copy.ts'
export { fragmentSource, tableChecker } from './execution/fragment-source.ts'
