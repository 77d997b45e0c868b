import { batchingBytes } from '../../duckdb/fragment-host.ts'
import { VECTOR_ROWS } from '../../duckdb/long-rows.ts'
import { pageAt } from '../../../rdd/io/formats/parquet/rewrite/first-pages.ts'
import type { Unstaged } from '../files/joined-files.ts'
import type { Projection } from './projection.ts'

/**
 * The fraction of a task's memory for one vector, or for one page of each column. DuckDB holds up to five copies of
 * either. There is little margin, because rewriting costs more than a scan, and a task that runs out is retried.
 */
export const UNDIVIDED_FRACTION_MAX = 1 / 6
/** Most writers end a page at 1 MiB, so the pages of smaller chunks are not worth a request. */
const PROBED_BYTES_MIN = 2 * 2 ** 20
/** Small pages count less. They fill a task only in a wide table, whose short values are slow to rewrite. */
const SMALL_PAGE_WEIGHT = 1 / 4

/** Whether a row group of the range has vectors or pages that would fill the task's memory. */
export async function hasOversizedGroup(
  { host, file, range }: Unstaged,
  { footer, columns }: Projection,
): Promise<boolean> {
  const limitBytes = UNDIVIDED_FRACTION_MAX * batchingBytes(host)
  for (const group of footer.groupsIn(range)) {
    const chunks = group.chunks.filter(({ column }) => columns.has(column))
    const decodedBytes = chunks.reduce((sum, chunk) => sum + chunk.decodedBytes, 0)
    if (decodedBytes * Math.min(1, VECTOR_ROWS / group.rows) > limitBytes) return true
    if (decodedBytes <= limitBytes) continue
    let pagesBytes = 0
    for (const { start, end, uncompressedBytes } of chunks) {
      const isProbed = uncompressedBytes >= PROBED_BYTES_MIN
      const page = isProbed ? await pageAt(host.open(file), start, end) : undefined
      const pageBytes = page?.uncompressedBytes ?? uncompressedBytes
      pagesBytes += pageBytes < PROBED_BYTES_MIN ? SMALL_PAGE_WEIGHT * pageBytes : pageBytes
    }
    if (pagesBytes > limitBytes) return true
  }
  return false
}
