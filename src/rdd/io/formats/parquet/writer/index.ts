/** The Parquet writer. It is loaded lazily, because most jobs write no Parquet. */
export { ParquetLayout } from './parquet-file.ts'
export { retypedGroup } from './retyped-group.ts'
export { RowGroupWriter } from './row-group.ts'
