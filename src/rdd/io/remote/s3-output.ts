import { randomUUID } from 'node:crypto'
import { sleep, withDeadline, type AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode, invalidPath, ShoalError } from '../../../base/errors.ts'
import { isHidden } from '../../../base/paths/hidden-files.ts'
import { checkAppend, FileNames, SUCCESS_NAME, type SaveMode } from '../../../base/paths/output-layout.ts'
import { partName } from '../../plan/detached-job.ts'
import type { SinkChunk } from '../../plan/inputs/sink-chunks.ts'
import type { CheckOptions } from '../../plan/ports/job-runner.ts'
import { isS3Path, shownPath, type S3Access } from '../../plan/remote-access.ts'
import { tableOfMetadata } from '../../plan/tables/table-formats.ts'
import { checkSparesTables, type PlannedSave, type SaveTarget } from '../../plan/tables/table-outputs.ts'
import { REMOTE } from './config.ts'
import { mapRequests, remoteFailure } from './requests.ts'
import { bucketOf, type Bucket, type S3Object, type Upload } from './s3-bucket.ts'
import { awaitClaims, claim, CLAIM, claimsOn, release } from './s3-claims.ts'
import { S3Client } from './s3-client.ts'
import { isFolderMarker, namesInS3 } from './s3-matches.ts'
import { abortUploads, stageObjects, type StagedObject } from './s3-uploads.ts'

/**
 * A save to S3, which has two phases. Tasks upload objects without completing them, so nothing is visible yet. The
 * commit completes those of the accepted attempts, aborts the others, and writes `_SUCCESS` last.
 */
export interface S3Output {
  path: string
  access: S3Access
  /** The prefix of the writer metadata on all objects of this save. */
  id: string
  mode: SaveMode
  /** The sink's stream has a marker before each file. */
  isNamed: boolean
  /** What follows `part-00000` in the names of its files. Absent where the user names them. */
  ending?: string
  /** The commit is refused if it would harm a table. Stored plans may lack it. */
  sparesTables?: boolean
}

/** A directory in a bucket. */
interface BucketFolder {
  bucket: Bucket
  /** Empty, or with a slash at its end. */
  prefix: string
}

function folderAt(client: S3Client, path: string, options: AbortOptions): BucketFolder {
  const { bucket, key } = bucketOf(client, path, options)
  return { bucket, prefix: key.replace(/(?<=[^/])$/, '/') }
}

async function clientFor(path: string): Promise<S3Client> {
  if (!isS3Path(path)) throw invalidPath(shownPath(path), 'a web address can only be read')
  return await S3Client.own()
}

/** With this process's endpoint, and no credentials. @throws INVALID_PATH, NOT_FOUND for the bucket */
export async function newOutput(
  terms: Omit<S3Output, 'access' | 'id'>,
  options: AbortOptions,
): Promise<S3Output> {
  const { path, mode } = terms
  const client = await clientFor(path)
  const { bucket, prefix } = folderAt(client, path, options)
  if (mode === 'overwrite' && prefix === '')
    throw invalidPath(path, 'a save does not overwrite a whole bucket')
  // The commit needs this permission, so it fails now and not after the job.
  await bucket.list(prefix, { limit: 1 })
  return { ...terms, access: client.place, id: randomUUID(), sparesTables: true }
}

export async function withCredentials(output: S3Output, options: AbortOptions): Promise<S3Output> {
  return { ...output, access: await S3Client.of(output.access).access(options) }
}

/** As `FileResolver.checkOutput`. @throws REMOTE_FILE if an unfinished save claims a path that must be new */
export async function checkS3Output(path: string, { append, signal }: CheckOptions): Promise<void> {
  const folder = folderAt(await clientFor(path), path, { signal })
  if (append === undefined) await awaitClaims(folder.bucket, folder.prefix, { signal })
  const listed = await objectsAt(folder, REMOTE.listedPerPage)
  const objects = listed.filter(({ key }) => !key.startsWith(folder.prefix + CLAIM))
  if (objects.length === 0) return
  if (append === undefined) throw exists(path)
  if (!objects[0]!.key.startsWith(folder.prefix))
    throw new ShoalError('NOT_A_DIRECTORY', { path }, `${path} is an object, not a directory`)
  const first = objects
    .map(({ key }) => key.slice(folder.prefix.length))
    .find(name => !name.split('/').some(isHidden))
  if (first !== undefined) checkAppend(path, first, append)
}

/** @throws as `checkSparesTables` does */
export async function checkS3SparesTables(save: PlannedSave, options: AbortOptions): Promise<void> {
  const client = await clientFor(save.path)
  const folder = folderAt(client, save.path, options)
  // `newOutput` refuses to overwrite a whole bucket.
  const replaced = save.mode === 'overwrite' && folder.prefix !== '' ? await objectsAt(folder) : []
  await checkSparesTables(save, targetOf(client, replaced), options)
}

function targetOf(client: S3Client, replaced: readonly S3Object[]): SaveTarget {
  return {
    namesIn: (directory, limit, options = {}) => namesInS3(client, directory, limit, options),
    filesBelow: () => replaced.map(({ path }) => path),
  }
}

/** One attempt at one partition. */
export async function stagePartition(
  { path, access, id, isNamed, ending = '' }: S3Output,
  partition: number,
  chunks: AsyncIterable<Iterable<SinkChunk>>,
  options: AbortOptions,
): Promise<StagedObject[]> {
  const { bucket, prefix } = folderAt(S3Client.of(access), path, options)
  async function* sinkChunks(): AsyncGenerator<SinkChunk, void> {
    if (!isNamed) yield { file: partName(partition, ending) }
    for await (const chunk of chunks) yield* chunk
  }
  return await stageObjects(bucket, prefix, sinkChunks(), `${id}/${randomUUID()}`)
}

/** What a commit leaves behind, apart from its objects. */
export interface CommitLeftovers {
  /** The unfinished uploads of other attempts could not all be listed and aborted. */
  uploadsMayRemain: boolean
}

interface Commit {
  output: S3Output
  /** The uploads of the accepted attempts. */
  staged: readonly StagedObject[]
  client: S3Client
  folder: BucketFolder
  options: AbortOptions
}

/**
 * Idempotent, so it can be retried after a crash at any point.
 * @throws ALREADY_EXISTS, REMOTE_FILE; PLAN_INVALID before any change
 */
export async function commitOutput(
  output: S3Output,
  staged: readonly StagedObject[],
  options: AbortOptions,
): Promise<CommitLeftovers> {
  const client = S3Client.of(output.access)
  const folder = folderAt(client, output.path, options)
  const names = new FileNames()
  for (const { key } of staged) names.add(key.slice(folder.prefix.length))
  const isCommitted = await isWrittenBy(output.id, folder.bucket, folder.prefix + SUCCESS_NAME)
  if (isCommitted) return { uploadsMayRemain: !(await sweep(output, staged)) }
  const commit = { output, staged, client, folder, options }
  if (output.mode === 'overwrite') return await commitOverwrite(commit)
  if (output.mode === 'append') return await commitAppend(commit)
  return await commitNewFolder(commit)
}

async function commitOverwrite(commit: Commit): Promise<CommitLeftovers> {
  const present = await objectsAt(commit.folder)
  await refuseHarmToTables(commit, present)
  return await publish(commit, present)
}

async function commitAppend(commit: Commit): Promise<CommitLeftovers> {
  const { output, staged, folder } = commit
  await refuseHarmToTables(commit, [])
  // The names of appended part files are unique. Those that the user chooses may be taken.
  if (output.ending === undefined) {
    const keys = new Set(staged.map(({ key }) => key))
    const namesakes = (await objectsAt(folder)).filter(({ key }) => keys.has(key))
    await mapRequests(namesakes, async ({ key }) => {
      if (!(await isWrittenBy(output.id, folder.bucket, key))) throw exists(folder.bucket.pathOf(key))
    })
  }
  return await publish(commit, [])
}

/** For the modes `errorIfExists` and `ignore`. A claim, which is a hidden object, keeps out other saves to the folder. */
async function commitNewFolder(commit: Commit): Promise<CommitLeftovers> {
  const { output, staged, folder, options } = commit
  const { path, id } = output
  const { bucket, prefix } = folder
  await refuseHarmToTables(commit, [])
  const hasClaim = await claim(bucket, prefix, id, options)
  if (!hasClaim) {
    await release(bucket, prefix, id)
    await awaitClaims(bucket, prefix, options)
  }
  const present = (await objectsAt(folder)).filter(({ key }) => !key.startsWith(prefix + CLAIM))
  try {
    // An earlier try of this commit may have completed some.
    await mapRequests(present, async ({ key }) => {
      if (!(await isWrittenBy(id, bucket, key))) throw exists(path)
    })
  } catch (error) {
    if (!hasCode(error, 'ALREADY_EXISTS')) throw error
    await release(bucket, prefix, id)
    if (output.mode !== 'ignore') throw error
    await discardStaged(output, staged)
    return { uploadsMayRemain: false }
  }
  if (!hasClaim)
    throw remoteFailure(path, 'nothing was saved: a competing save has failed, or an object has this name')
  const leftovers = await publish(commit, present)
  await release(bucket, prefix, id)
  return leftovers
}

/** @param replaced The objects that the commit would delete. @throws PLAN_INVALID */
async function refuseHarmToTables(
  { output, staged, client, folder, options }: Commit,
  replaced: readonly S3Object[],
): Promise<void> {
  // After a crash, a save that copies a table's files would find its own.
  const isCopy = staged.some(({ key }) => tableOfMetadata(folder.bucket.pathOf(key)) !== undefined)
  if (output.sparesTables === true && !isCopy)
    await checkSparesTables(output, targetOf(client, replaced), options)
}

/** Makes the staged objects visible. @param replaced These are deleted, unless a staged object takes their key. */
async function publish(
  { output, staged, folder: { bucket, prefix } }: Commit,
  replaced: readonly S3Object[],
): Promise<CommitLeftovers> {
  const marker = prefix + SUCCESS_NAME
  await bucket.delete(marker)
  await mapRequests(staged, object => bucket.completeUpload(object, object.tags, object.writer))
  const keys = new Set(staged.map(({ key }) => key))
  const obsolete = replaced.filter(({ key }) => !keys.has(key))
  await mapRequests(obsolete, ({ key }) => bucket.delete(key))
  const isSwept = await sweep(output, staged)
  await bucket.putEmpty(marker, output.id)
  return { uploadsMayRemain: !isSwept }
}

async function isWrittenBy(saveId: string, bucket: Bucket, key: string): Promise<boolean> {
  return (await bucket.head(key))?.writer?.startsWith(saveId) === true
}

/** After a refused commit. It leaves other uploads alone, because they may be those of the save that came first. */
export async function discardStaged({ path, access }: S3Output, staged: readonly Upload[]): Promise<void> {
  await abortUploads(folderAt(S3Client.of(access), path, {}).bucket, staged)
}

/** After a failed job. It never rejects. @returns false when uploads may remain */
export async function abandonOutput(output: S3Output, staged: readonly Upload[] = []): Promise<boolean> {
  await sleep(REMOTE.abortAfterMs)
  const isSwept = await sweep(output, staged, { hasFailed: true })
  await discardStaged(output, staged).catch(() => undefined)
  return isSwept
}

/**
 * Deletes the objects that a failed commit has completed, so that a repeated save does not add their rows twice, and only then
 * its claim. It never rejects.
 * @returns false when some may remain. Those of an overwrite always do, because they have replaced others.
 */
export async function revertCommit(
  { path, access, id, mode }: S3Output,
  staged: readonly StagedObject[],
): Promise<boolean> {
  if (mode === 'overwrite') return false
  try {
    using signal = withDeadline('deleting objects', REMOTE.abortTimeoutMs)
    const { bucket, prefix } = folderAt(S3Client.of(access), path, { signal })
    const remove = async ({ key }: { key: string }): Promise<void> => {
      if (await isWrittenBy(id, bucket, key)) await bucket.delete(key)
    }
    await remove({ key: prefix + SUCCESS_NAME })
    await mapRequests(staged, remove)
    await release(bucket, prefix, id)
    return true
  } catch {
    return false
  }
}

/** Aborts the unfinished uploads that have the names of this save. @returns false when some may remain */
async function sweep(
  output: S3Output,
  staged: readonly Upload[],
  { hasFailed = false } = {},
): Promise<boolean> {
  const { path, access, id, mode, ending } = output
  const keys = new Set(staged.map(({ key }) => key))
  // Other appends may be under way, and S3 does not list who began an upload.
  const isOurs = ({ key }: Upload): boolean =>
    ending === undefined
      ? mode !== 'append' || keys.has(key)
      : /(?:^|\/)part-\d+([^/]*)$/.exec(key)?.[1] === ending
  try {
    using signal = withDeadline('aborting uploads', REMOTE.abortTimeoutMs)
    const { bucket, prefix } = folderAt(S3Client.of(access), path, { signal })
    // A save that claims the path is about to complete uploads with the same names.
    if (hasFailed && mode !== 'append' && (await claimsOn(bucket, prefix)).some(key => !key.endsWith(id)))
      return false
    await mapRequests((await bucket.uploads(prefix)).filter(isOurs), upload => bucket.abortUpload(upload))
    return true
  } catch {
    return false
  }
}

/** The objects under the prefix, and the one named like the directory, which would shadow it for readers. */
async function objectsAt({ bucket, prefix }: BucketFolder, limit = Infinity): Promise<S3Object[]> {
  const { objects } = await bucket.list(prefix, { limit })
  // A policy may allow only what is below the prefix.
  const namesake = prefix === '' ? undefined : await bucket.head(prefix.slice(0, -1)).catch(() => undefined)
  return [
    ...(namesake !== undefined && namesake.sizeBytes > 0 ? [namesake] : []),
    ...objects.filter(each => !isFolderMarker(each)),
  ]
}

function exists(path: string): ShoalError<'ALREADY_EXISTS'> {
  return new ShoalError(
    'ALREADY_EXISTS',
    { path },
    `${path} exists already: remove it or save to another path`,
  )
}
