import { createReadStream, statSync } from 'node:fs'
import type { BucketRows } from '../../rdd/plan/fragment.ts'
import { ParquetFooter } from '../duckdb/parquet/parquet-footer.ts'
import type { WrittenExchange } from './written-files.ts'

/** Counts the rows written to each bucket, from the Parquet footers. */
export async function bucketRowsOf({ rows, files, unpartitionedRows }: WrittenExchange): Promise<BucketRows> {
  if (unpartitionedRows !== undefined) return unpartitionedRows
  const counts: BucketRows = []
  for (const { bucket, path } of files) counts.push([bucket, files.length === 1 ? rows : await rowsIn(path)])
  return counts
}

async function rowsIn(path: string): Promise<number> {
  const { groups } = await ParquetFooter.read({
    path,
    sizeBytes: statSync(path).size,
    bytes: (start, end) => createReadStream(path, { start, end: end - 1 }),
  })
  return groups.reduce((sum, { rows }) => sum + rows, 0)
}
