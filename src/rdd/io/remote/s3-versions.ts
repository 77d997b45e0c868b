import { SUCCESS_NAME } from '../../../base/output-layout.ts'
import type { FileVersions } from '../../plan/job-runner.ts'
import { mapRequests } from './requests.ts'
import { bucketOf, type Bucket } from './s3-bucket.ts'
import { claimsOn } from './s3-claims.ts'
import { S3Client } from './s3-client.ts'
import { matchesOf, visible } from './s3-matches.ts'

/** The ETag is both stamp and digest. */
export const s3Versions: FileVersions = {
  async list(pattern, options) {
    const { bucket, key } = bucketOf(await S3Client.own(), pattern, options)
    const objects = visible(await matchesOf(bucket, key, true), key)
    return objects.map(object => ({ ...object, stamp: object.version, modifiedMs: object.modifiedMs ?? 0 }))
  },
  async identify(files, options) {
    return await mapRequests(files, async ({ path, digest }) => {
      const { bucket, key } = bucketOf(await S3Client.own(), path, options)
      const object = await bucket.head(key)
      // Only the parts of a save have such a writer. Other programs need not write `_SUCCESS`.
      const isNewPart = digest === undefined && /^[\w-]{36}\/[\w-]{36}$/.test(object?.writer ?? '')
      if (object === undefined || (isNewPart && !(await isCommitted(bucket, key)))) return undefined
      return { path, sizeBytes: object.sizeBytes, stamp: object.version, digest: object.version }
    })
  },
}

/** A commit deletes `_SUCCESS` first and writes it last. A partitioned save has it in a folder further up. */
async function isCommitted(bucket: Bucket, key: string): Promise<boolean> {
  const folder = key.slice(0, key.lastIndexOf('/') + 1)
  if ((await bucket.head(folder + SUCCESS_NAME)) !== undefined) return true
  if (folder === '' || (await claimsOn(bucket, folder)).length > 0) return false
  return await isCommitted(bucket, folder.slice(0, -1))
}
