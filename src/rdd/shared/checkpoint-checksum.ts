import { decodeUpdates } from './accumulator.ts'

/** The accumulator id under which a task reports the checksum of the partition that it has stored for a local checkpoint. */
export const CHECKPOINT_CHECKSUM_ID = 'checkpoint checksum'

/** The checksum among a task's updates. Null if it ran on a peer of 0.8.0, which reports none. */
export function checkpointChecksum(updates: Uint8Array | undefined): number | null {
  const sent = updates && decodeUpdates(updates).find(([id]) => id === CHECKPOINT_CHECKSUM_ID)?.[1]
  return typeof sent === 'number' ? sent : null
}
