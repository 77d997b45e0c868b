import { decodeUpdates } from './accumulator.ts'

/** The accumulator id under which a task reports the checksum of the partition that it has stored for a local checkpoint. */
export const CHECKPOINT_CHECKSUM_ID = 'checkpoint checksum'

/** The checksum among a task's updates. Null if it ran on a peer of 0.8.0, which reports none. */
export function checkpointChecksum(updates: Uint8Array | undefined): number | null {
  const sent = updates && decodeUpdates(updates).find(([id]) => id === CHECKPOINT_CHECKSUM_ID)?.[1]
  return typeof sent === 'number' ? sent : null
}

/** The accumulator id under which a task lists a `CacheChecksum` for each partition of a checked level that its plan had none for. */
export const CACHE_CHECKSUMS_ID = 'cache checksums'

export type CacheChecksum = [fingerprint: string, partition: number, checksum: number]

/** The checksums among a task's updates. A peer of 0.8.0 reports none. */
export function cacheChecksums(updates: Uint8Array | undefined): CacheChecksum[] {
  const sent = updates && decodeUpdates(updates).find(([id]) => id === CACHE_CHECKSUMS_ID)?.[1]
  return Array.isArray(sent) ? sent.filter(isCacheChecksum) : []
}

function isCacheChecksum(sent: unknown): sent is CacheChecksum {
  return Array.isArray(sent) && sent.map(part => typeof part).join() === 'string,number,number'
}
