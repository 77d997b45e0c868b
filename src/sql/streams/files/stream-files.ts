import { ShoalError } from '../../../base/errors.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { isLoaded, type FileEntry } from '../checkpoint-record.ts'
import { checkpointPath, loadCheckpoint } from '../checkpoint-store.ts'
import type { Progress } from '../source.ts'
import { overlaps, plainPath, toListed } from './paths.ts'
import { applyRequests, pendingRequests, putRequest } from './requests.ts'

/** Implements `shoal streams files`, `skip` and `retry`. They work with or without a running loop. */

/** A file that a checkpoint of `newFiles` knows. */
export interface StreamFile {
  /** Its literal path. */
  path: string
  /** Its size when the checkpoint recorded it. */
  sizeBytes: number
  /** No table has a `bad` or `skipped` file. A `partial` one was set aside when a table had rows of it already. */
  status: 'unfinished' | 'bad' | 'skipped' | 'partial' | 'processed'
  /** The error of a bad file, why a file is partial, or that a write of a processed file's batch failed. */
  reason?: string
}

/** Sorted by path. */
export async function streamFiles(
  files: FileResolver,
  name: string,
  { all = false, signal }: AbortOptions & { all?: boolean },
): Promise<StreamFile[]> {
  const progress = await requestedProgress(files, name, { signal })
  const listed = new Map<string, StreamFile>()
  for (const { path, sizeBytes, status = 'processed', reason } of (all
    ? progress.files
    : progress.excluded
  ).values())
    if (status !== 'forgotten')
      listed.set(path, { path, sizeBytes, status, ...(reason !== undefined && { reason }) })
  for (const { path, sizeBytes, digest } of progress.head.unfinished?.files ?? [])
    if (progress.excluded.get(path)?.digest !== digest)
      listed.set(path, { path, sizeBytes, status: 'unfinished' })
  return [...listed.values()].sort((a, b) => (a.path < b.path ? -1 : 1))
}

export async function skipFile(
  files: FileResolver,
  name: string,
  given: string,
  { signal }: AbortOptions,
): Promise<void> {
  const progress = await requestedProgress(files, name, { signal })
  const { source, unfinished } = progress.head
  const plain = plainPath(given)
  const path = toListed(plain)
  const known = progress.files.get(path)
  const inBatch = unfinished?.files?.find(file => file.path === path)
  const versions = await files.versionsOf(plain)
  const wanted = overlaps(source.name, plain)
    ? [inBatch ?? known ?? { path, sizeBytes: -1, stamp: '', digest: '' }]
    : []
  const [current = inBatch] = await versions.identify(wanted, { signal })
  if (current === undefined)
    throw new ShoalError('NOT_FOUND', { path }, `there is no file ${path} in ${source.name}`)

  let file: FileEntry = { ...current, status: 'skipped' }
  if (known !== undefined && isLoaded(known)) {
    if (known.digest === current.digest)
      throw invalid(`the checkpoint ${name} has loaded ${path} already, so it cannot be skipped`)
    file = { ...current, batch: known.batch, status: 'partial', reason: 'an earlier version was loaded' }
  }
  await putRequest(files, name, { action: 'skip', file }, { signal })
}

export async function retryFile(
  files: FileResolver,
  name: string,
  given: string,
  { force, signal }: AbortOptions & { force?: boolean },
): Promise<void> {
  const progress = await requestedProgress(files, name, { signal })
  const path = toListed(plainPath(given))
  const file = progress.files.get(path)
  if (file === undefined) {
    const message = `the checkpoint ${name} has not set aside ${path}: \`shoal streams files ${name}\` lists such files. To load an archived file again, copy it into the pattern`
    throw new ShoalError('NOT_FOUND', { path }, message)
  }
  if (isLoaded(file) && force !== true)
    throw invalid(
      `tables may have rows of ${path} already: delete those, and then retry it with --force, or force: true`,
    )
  await putRequest(files, name, { action: 'retry', file }, { signal })
}

/** The checkpoint as it will be when its holder has applied the pending requests. */
async function requestedProgress(
  files: FileResolver,
  name: string,
  options: AbortOptions,
): Promise<Progress> {
  // In this order, a request that is being applied is seen in at least one place.
  const requests = await pendingRequests(files, name, options)
  const state = await loadCheckpoint(files, name, options)
  if (state === undefined) {
    const message = `there is no checkpoint ${name}: \`shoal streams\` lists them`
    throw new ShoalError('NOT_FOUND', { path: checkpointPath(name) }, message)
  }
  if (state.head.source.kind !== 'files')
    throw invalid(`the checkpoint ${name} does not belong to newFiles(), so it has no files`)
  state.apply(state.sequence + 1, state.next({}, applyRequests(requests, state).entries))
  return state
}
