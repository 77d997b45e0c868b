import { z } from 'zod'
import { message } from '../../base/transport.ts'
import { count } from '../plan/schema/fields.ts'

const sizes = { partitions: count, memoryBytes: count, diskBytes: count }

const cachedDataset = z.object({
  fingerprint: z.string(),
  session: z.string(),
  /** As the user knows it; empty when this leader was told of no job of it. */
  label: z.string(),
  /** `partitions` counts those that are cached at least once. */
  ...sizes,
  copies: count,
  /** The fields from here on are only in the list of all datasets, and a leader of 0.2.0 omits them. */
  partitionsTotal: count.exactOptional(),
  /** Where the program made the dataset, as "job.ts:12". */
  callSite: z.string().exactOptional(),
  peers: z.array(z.object({ peerId: z.string(), ...sizes })).exactOptional(),
})

/** A dataset of which peers have cached partitions. */
export type CachedDataset = z.infer<typeof cachedDataset>

/** What is cached, as far as the leader has heard: of the RDDs that are named, or else of the largest. */
export const listKept = message({
  name: 'rdd.cache.list',
  from: 'everyone',
  request: z.object({ fingerprints: z.array(z.string()).exactOptional() }),
  reply: z.object({ kept: z.array(cachedDataset) }),
})
