import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileResolver, FileVersion, ListedFile } from '../../../rdd/plan/ports/job-runner.ts'
import type { BatchLimits } from '../batch-loop.ts'
import { CHECKPOINTS, isLoaded, type FileEntry, type Step } from '../checkpoint-record.ts'
import type { Progress } from '../source.ts'

/** Compares a listing with a checkpoint, and divides what is new into batches. */

export interface Listing {
  files: ListedFile[]
  /** If set, files may be left out unless they are at or below one of these paths. */
  changed: string[] | undefined
}

interface Unprocessed {
  /** An empty file is not new until it has content. */
  fresh: ListedFile[]
  /** Known files that may have changed. */
  touched: { listed: ListedFile; known: FileEntry }[]
}

/** Counts the files that a checkpoint has not processed, those of an unfinished batch included. */
export async function waitingFiles(
  files: FileResolver,
  done: Progress,
  options: AbortOptions,
): Promise<number> {
  const { name: pattern } = done.head.source
  const versions = await files.versionsOf(pattern)
  return unprocessed(await versions.list(pattern, options), done).fresh.length
}

export function unprocessed(all: ListedFile[], { files }: Progress): Unprocessed {
  const result: Unprocessed = { fresh: [], touched: [] }
  for (const listed of all) {
    const known = files.get(listed.path)
    if (isSame(listed, known)) continue
    if (known !== undefined) result.touched.push({ listed, known })
    else if (listed.sizeBytes > 0 && !listed.path.startsWith(`${CHECKPOINTS}/`)) result.fresh.push(listed)
  }
  return result
}

/** The bad and skipped files that have been removed. */
export function removedAmongExcluded({ files, changed }: Listing, { excluded }: Progress): FileEntry[] {
  if (excluded.size === 0) return []
  const present = new Set(files.map(({ path }) => path))
  const isCovered = (path: string): boolean =>
    changed?.some(each => `${path}/`.startsWith(`${each}/`)) ?? true
  return [...excluded.values()].filter(
    file => !isLoaded(file) && !present.has(file.path) && isCovered(file.path),
  )
}

export function isSame(a: FileVersion, b: FileVersion | undefined): boolean {
  return a.stamp === b?.stamp && a.sizeBytes === b.sizeBytes
}

/** Files of the same age are sorted by name. */
export function oldestFirst(files: ListedFile[]): ListedFile[] {
  return files.toSorted((a, b) => a.modifiedMs - b.modifiedMs || (a.path < b.path ? -1 : 1))
}

export function* batchesOf(
  files: ListedFile[],
  { maxFiles, maxBytes }: BatchLimits,
): Generator<ListedFile[]> {
  let batch: ListedFile[] = []
  let bytes = 0
  for (const file of oldestFirst(files)) {
    const isFull = batch.length === maxFiles || bytes + file.sizeBytes > maxBytes
    if (isFull && batch.length > 0) {
      yield batch
      batch = []
      bytes = 0
    }
    batch.push(file)
    bytes += file.sizeBytes
  }
  if (batch.length > 0) yield batch
}

/** The step that only stores entries. */
export function entriesStep(files: FileEntry[], remaining: number): Step {
  return { isBatch: false, files, size: 0, remaining }
}
