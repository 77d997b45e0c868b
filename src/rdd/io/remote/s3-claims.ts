import { sleep, withDeadline, type AbortOptions } from '../../../base/time/deadline.ts'
import { REMOTE } from './config.ts'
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
    const { objects } = await bucket.list(prefix + CLAIM)
    // An empty listing proves nothing: MinIO lists nothing below an object that is named like the directory.
    if (objects.length === 1 && objects[0]!.key === own) return true
    if (polls === REMOTE.claimPollsMax || objects.some(({ key }) => key < own)) return false
    await sleep(REMOTE.claimPollMs, how)
  }
}

/** Best effort, and also when the bucket's signal has aborted. */
export async function release(bucket: Bucket, prefix: string, id: string): Promise<void> {
  using signal = withDeadline('releasing a claim', REMOTE.abortTimeoutMs)
  const cleanup = bucket.withSignal({ signal })
  await cleanup.delete(prefix + CLAIM + id).catch(() => undefined)
}
