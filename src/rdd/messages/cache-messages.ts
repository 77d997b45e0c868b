import { z } from 'zod'
import { message } from '../../base/transport.ts'
import { count } from '../plan/schema/fields.ts'

const sizes = { partitions: count, memoryBytes: count, diskBytes: count }

const cachedDataset = z.object({
  fingerprint: z.string(),
  session: z.string(),
  /** The RDD's display name. Empty if this leader has seen no job that uses it. */
  label: z.string(),
  /** `partitions` counts those that are cached at least once. */
  ...sizes,
  copies: count,
  /** The remaining fields appear only in the list of all datasets. */
  partitionsTotal: count.exactOptional(),
  /** Where the program made the dataset, as "job.ts:12". */
  callSite: z.string().exactOptional(),
  peers: z.array(z.object({ peerId: z.string(), ...sizes })).exactOptional(),
})

/** A dataset of which peers have cached partitions. */
export type CachedDataset = z.infer<typeof cachedDataset>

/** Lists the leader's view of the cache: the named RDDs, or else the largest. */
export const listCached = message({
  name: 'rdd.cache.list',
  from: 'everyone',
  request: z.object({ fingerprints: z.array(z.string()).exactOptional() }),
  reply: z.object({ kept: z.array(cachedDataset) }),
})
