import { SUCCESS_NAME } from '../../../base/paths/output-layout.ts'
import { sleep, withDeadline, type AbortOptions } from '../../../base/time/deadline.ts'
import { REMOTE } from './config.ts'
import { remoteFailure } from './requests.ts'
import type { Bucket } from './s3-bucket.ts'

/**
 * Mutual exclusion of the commits to a new directory. Each writes a hidden object, its claim, and then lists the claims,
 * so of two commits at least one sees the other. This needs no conditional put, which some servers ignore.
 */
export const CLAIM = '_shoal-claim-'

/**
 * Idempotent. The smaller id waits for the larger to finish or withdraw, so that they do not both give up.
 * @returns whether no other save can commit until `release`, which must follow in either case
 */
export async function claim(bucket: Bucket, prefix: string, id: string, how: AbortOptions): Promise<boolean> {
  const own = prefix + CLAIM + id
  await bucket.putEmpty(own, id)
  for (let polls = 1; ; polls++) {
    const keys = await claimsOn(bucket, prefix)
    // An empty listing proves nothing: MinIO lists nothing below an object that is named like the directory.
    if (keys.length === 1 && keys[0] === own) return true
    if (polls === REMOTE.claimPollsMax || keys.some(key => key < own)) return false
    await sleep(REMOTE.claimPollMs, how)
  }
}

/** Waits for the outcome of the saves that claim a directory. Until then, its objects prove nothing. @throws REMOTE_FILE */
export async function awaitClaims(bucket: Bucket, prefix: string, how: AbortOptions): Promise<void> {
  for (let polls = 1; ; polls++) {
    const [key] = await claimsOn(bucket, prefix)
    if (key === undefined || (await bucket.head(prefix + SUCCESS_NAME)) !== undefined) return
    if (polls === REMOTE.claimPollsMax)
      throw remoteFailure(
        bucket.pathOf(key),
        "the save that claims this directory has not finished: if it no longer runs, remove the directory, or save with mode: 'overwrite'",
      )
    await sleep(REMOTE.claimPollMs, how)
  }
}

/** The keys of a directory's claims. */
export async function claimsOn(bucket: Bucket, prefix: string): Promise<string[]> {
  return (await bucket.list(prefix + CLAIM, { isShallow: true })).objects.map(({ key }) => key)
}

/** Best effort, and also when the bucket's signal has aborted. */
export async function release(bucket: Bucket, prefix: string, id: string): Promise<void> {
  using signal = withDeadline('releasing a claim', REMOTE.abortTimeoutMs)
  const cleanup = bucket.withSignal({ signal })
  await cleanup.delete(prefix + CLAIM + id).catch(() => undefined)
}
