import { inParallel } from '../../base/parallel.ts'
import { ofPart, type InputSource } from '../../rdd/plan/fragment.ts'
import { sharedBuckets } from '../../rdd/plan/inputs/shared-buckets.ts'
import type { Database } from '../duckdb/database.ts'
import type { FragmentHost } from '../duckdb/fragment-host.ts'
import { MEASURED_BYTES_MIN } from '../duckdb/long-rows.ts'
import { ParquetFooter } from '../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { sizeOfGroups } from '../sources/files/staged-size.ts'
import { BucketFiles } from './bucket-files.ts'
import { sharedBucket, type BucketFile } from './shared-bucket.ts'
import type { InputFile } from './staged-input.ts'

/** Concurrent fetches of buckets that lie on one peer each. Any other bucket is fetched from all its peers at once. */
const BUCKETS_AT_ONCE = 8

/** Puts the Parquet files of a task's buckets into DuckDB's directory. */
export async function fetchExchange(
  source: Extract<InputSource, { kind: 'exchange' }>,
  database: Database,
  host: FragmentHost,
  signal: AbortSignal,
): Promise<InputFile[]> {
  const maps = source.maps && ofPart(source.maps, host.partition)
  const newPath = (): string => database.newPath()
  const fetchBucket = async (bucket: number): Promise<BucketFile[]> => {
    const files = new BucketFiles(newPath)
    await host.readParent(source.parent, bucket, maps, piece => {
      signal.throwIfAborted()
      files.add(piece)
    })
    return files.end()
  }
  const shared = sharedBuckets(source, host.partitions)
  const buckets: BucketFile[][] = []
  const wanted = ofPart(source.buckets, host.partition)
  const concurrency = wanted.every(bucket => host.isOfOneMap?.(source.parent, bucket)) ? BUCKETS_AT_ONCE : 1
  await inParallel(wanted.entries(), concurrency, signal, async ([at, bucket]) => {
    const fetch = (): Promise<BucketFile[]> => fetchBucket(bucket)
    const path = shared.has(bucket) ? host.sharedPathOf?.(source.parent, bucket, maps) : undefined
    buckets[at] = await (path === undefined ? fetch() : sharedBucket(path, { signal, newPath, fetch }))
  })
  return await measured(buckets.flat())
}

/** There may be thousands of files, so the largest stands for all. */
async function measured(files: readonly BucketFile[]): Promise<InputFile[]> {
  if (files.reduce((sum, { bytes }) => sum + bytes, 0) < MEASURED_BYTES_MIN)
    return files.map(({ path, bytes }) => ({ path, decodedBytes: bytes, rowBytes: 0 }))
  const largest = files.reduce((a, b) => (b.bytes > a.bytes ? b : a))
  const footer = await ParquetFooter.readLocal(largest.path)
  const size = sizeOfGroups(footer, footer.groups)
  return files.map(({ path, bytes }) => ({
    ...size,
    path,
    decodedBytes: (bytes * size.decodedBytes) / largest.bytes,
  }))
}
