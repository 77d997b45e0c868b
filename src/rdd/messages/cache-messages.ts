import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
import { message } from '../../base/transport/transport.ts'
import { count } from '../plan/schema/fields.ts'

const sizes = {
  /** The number of distinct partitions that are cached. */
  partitions: count,
  /** Their size in memory. */
  memoryBytes: count,
  /** Their size on disk. */
  diskBytes: count,
}

const cachedDataset = documented({
  /** Identifies the cached data. */
  fingerprint: z.string(),
  /** The session of the program that owns it. */
  session: z.string(),
  /** The RDD's display name. Empty if this leader has seen no job that uses it. */
  label: z.string(),
  ...sizes,
  /** The number of cached partitions, counting every replica. */
  copies: count,
  /** The number of partitions of the RDD. This and the next fields appear only in the list of all datasets. */
  partitionsTotal: count.exactOptional(),
  /** Where the program made the dataset, as "job.ts:12". */
  callSite: z.string().exactOptional(),
  /** What each peer stores. */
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
