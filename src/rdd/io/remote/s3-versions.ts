import { hasCode, invalidPath } from '../../../base/errors.ts'
import { SUCCESS_NAME } from '../../../base/paths/output-layout.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { FileVersion, FileVersions, MoveOutcome } from '../../plan/ports/job-runner.ts'
import { mapRequests } from './requests.ts'
import { bucketOf, type Bucket, type DescribedObject } from './s3-bucket.ts'
import { claimsOn } from './s3-claims.ts'
import { S3Client } from './s3-client.ts'
import { matchesOf, visible } from './s3-matches.ts'

/** The ETag is both stamp and digest. */
export const s3Versions: FileVersions = {
  async list(pattern, options) {
    const { bucket, key } = bucketOf(await S3Client.own(), pattern, options)
    const objects = visible(await matchesOf(bucket, key, true), key, options)
    return objects.map(object => ({ ...object, stamp: object.version, modifiedMs: object.modifiedMs ?? 0 }))
  },
  async identify(files, options) {
    return await mapRequests(files, async ({ path, digest }) => {
      const { bucket, key } = bucketOf(await S3Client.own(), path, options)
      const object = await bucket.head(key)
      if (object === undefined) return undefined
      if (digest === undefined && isPartOfSave(object) && !(await isCommitted(bucket, key))) return undefined
      return { path, sizeBytes: object.sizeBytes, stamp: object.version, digest: object.version }
    })
  },
  removeUnchanged,
  async moveUnchanged(file, target, options) {
    try {
      return await move(file, target, options)
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) throw error
      // S3 does not say which condition of a copy has failed. The checks of a second attempt find it.
      return await move(file, target, options)
    }
  },
}

/** It checks the version first, for the servers that ignore the condition of a deletion. */
async function removeUnchanged(
  file: Required<FileVersion>,
  options: AbortOptions,
): Promise<'done' | 'changed'> {
  const { bucket, key } = bucketOf(await S3Client.own(), file.path, options)
  const object = await bucket.head(key)
  if (object === undefined) return 'done'
  if (object.version !== file.digest) return 'changed'
  const isDeleted = await bucket.deleteVersion(object)
  return isDeleted ? 'done' : 'changed'
}

async function move(
  file: Required<FileVersion>,
  target: string,
  options: AbortOptions,
): Promise<MoveOutcome> {
  const client = await S3Client.own()
  const from = bucketOf(client, file.path, options)
  const to = bucketOf(client, target, options)
  const [source, occupant] = await Promise.all([from.bucket.head(from.key), to.bucket.head(to.key)])
  if (source === undefined) return 'done'
  if (occupant === undefined) {
    if (source.version !== file.digest) return 'changed'
    await to.bucket.copy(source, to.key)
  } else {
    if (occupant.bucketName === source.bucketName && occupant.key === source.key)
      throw invalidPath(target, 'it is the file that is to be moved')
    if (!hasContent(occupant, file)) return 'taken'
  }
  // A file that was replayed from the archive is known by the ETag of its copy.
  const digest = occupant?.copyOf === source.version ? source.version : file.digest
  await removeUnchanged({ ...file, digest }, options)
  return 'done'
}

function hasContent({ sizeBytes, version, copyOf }: DescribedObject, file: Required<FileVersion>): boolean {
  return sizeBytes === file.sizeBytes && (version === file.digest || copyOf === file.digest)
}

/** Only the parts of a save have such a writer. Other programs need not write `_SUCCESS`, even if they copy a part. */
function isPartOfSave({ writer = '', isRelocated }: DescribedObject): boolean {
  return /^[\w-]{36}\/[\w-]{36}$/.test(writer) && !isRelocated
}

/** A commit deletes `_SUCCESS` first and writes it last. A partitioned save has it in a folder further up. */
async function isCommitted(bucket: Bucket, key: string): Promise<boolean> {
  const folder = key.slice(0, key.lastIndexOf('/') + 1)
  if ((await bucket.head(folder + SUCCESS_NAME)) !== undefined) return true
  if (folder === '' || (await claimsOn(bucket, folder)).length > 0) return false
  return await isCommitted(bucket, folder.slice(0, -1))
}
