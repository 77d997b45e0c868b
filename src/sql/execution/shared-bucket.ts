import { appendFileSync, linkSync, mkdirSync, mkdtempSync, readdirSync, renameSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { hasCode } from '../../base/errors.ts'
import { orUndefined } from '../../base/fallbacks.ts'
import { claimCopy } from '../duckdb/parquet/parquet-copy.ts'

/** A Parquet file of a bucket, in the task's own directory. */
export interface BucketFile {
  path: string
  bytes: number
}

export interface BucketReader {
  signal: AbortSignal
  /** Names a new file in the task's own directory. */
  newPath(): string
  fetch(): Promise<BucketFile[]>
}

/**
 * Gets a bucket that several tasks read, so that a peer fetches and stores it once. The first task fetches it while the
 * others wait, and publishes hard links to its files in a folder, which appears only when it is complete. The others
 * link those files. If the first task is cancelled or killed, the next one takes its place.
 *
 * @param shared The path of that folder. It must differ whenever the content may.
 */
export async function sharedBucket(shared: string, reader: BucketReader): Promise<BucketFile[]> {
  return linkedFrom(shared, reader) ?? (await inTurn(shared, reader)) ?? (await fetchInto(shared, reader))
}

/** @returns undefined if another task has failed meanwhile. Trying in turn would add up the timeouts of all workers. */
async function inTurn(shared: string, reader: BucketReader): Promise<BucketFile[] | undefined> {
  orUndefined(() => mkdirSync(dirname(shared), { recursive: true }))
  const failures = countFailures(shared)
  using _claim = await claimCopy(shared, reader.signal)
  const linked = linkedFrom(shared, reader)
  return linked ?? (countFailures(shared) > failures ? undefined : await fetchInto(shared, reader))
}

async function fetchInto(shared: string, reader: BucketReader): Promise<BucketFile[]> {
  try {
    const files = await reader.fetch()
    if (!publish(shared, files)) recordFailure(shared)
    return files
  } catch (error) {
    if (!reader.signal.aborted && !hasCode(error, 'CANCELLED')) recordFailure(shared)
    throw error
  }
}

/** Undefined if the bucket is not published. */
function linkedFrom(shared: string, reader: BucketReader): BucketFile[] | undefined {
  return orUndefined(() =>
    readdirSync(shared).map((_, index) => {
      const path = reader.newPath()
      linkSync(join(shared, String(index)), path)
      return { path, bytes: statSync(path).size }
    }),
  )
}

/** False if another task was first, or if the disk is full or has no hard links. */
function publish(shared: string, files: readonly BucketFile[]): boolean {
  try {
    const draft = mkdtempSync(`${shared}-`)
    for (const [index, { path }] of files.entries()) linkSync(path, join(draft, String(index)))
    renameSync(draft, shared)
    return true
  } catch {
    return false
  }
}

/** The file has a byte for each failure. */
function recordFailure(shared: string): void {
  orUndefined(() => appendFileSync(`${shared}.failures`, '!'))
}

function countFailures(shared: string): number {
  return statSync(`${shared}.failures`, { throwIfNoEntry: false })?.size ?? 0
}
