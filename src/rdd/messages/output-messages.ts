import { z } from 'zod'
import { message } from '../../base/transport.ts'
import { JOBS } from '../config.ts'
import { count } from '../plan/schema/fields.ts'
import { counts, nothing, resultOffer } from './message-fields.ts'

/** How what tasks made gets to those who need it: other executors, and the requester. */

/** Buckets of one reduce partition, in the order of `maps`: body of `[u32 map][u32 length][bytes]`. */
export const fetchBuckets = message({
  name: 'rdd.shuffle.fetch',
  from: 'peers',
  request: z.object({
    shuffle: z.string(),
    reduce: count,
    maps: counts,
    /** The asker is on another host: the body may be one zstd stream. */
    mayPack: z.boolean().exactOptional(),
  }),
  /** `packed`: the body is. `sizeBytes`: of the buckets, unpacked; peers of 0.2.0 do not tell it. */
  reply: z.object({ packed: z.boolean(), sizeBytes: count.exactOptional() }),
})

/** A kept partition: body of its chunks, each with its checksum. */
export const fetchKept = message({
  name: 'rdd.cache.fetch',
  from: 'peers',
  request: z.object({ fingerprint: z.string(), partition: count, version: z.string().optional() }),
  reply: z.object({ found: z.boolean() }),
})

/** Another copy of a partition that the sender keeps: the body is as above. Refused (`kept: false`) where there is no room. */
export const copyKept = message({
  name: 'rdd.cache.copy',
  from: 'peers',
  bodyClass: 'replica',
  request: z.object({
    fingerprint: z.string(),
    partition: count,
    version: z.string().optional(),
    session: z.string(),
    level: z.object({
      memory: z.boolean(),
      disk: z.boolean(),
      copies: count,
      pinned: z.literal(true).exactOptional(),
    }),
    sizeBytes: count,
  }),
  reply: z.object({ kept: z.boolean() }),
})

/** Results of a job that ended at about the same time. The requester accepts one attempt of each partition. */
export const resultReady = message({
  name: 'rdd.result.ready',
  from: 'peers',
  request: z.object({
    jobId: z.string(),
    epoch: count,
    executor: z.string(),
    results: z.array(resultOffer).min(1).max(JOBS.offersMax),
  }),
  /** For each in turn: the executor may drop it. */
  reply: z.object({ taken: z.array(z.boolean()).max(JOBS.offersMax) }),
})

export const fetchResult = message({
  name: 'rdd.result.fetch',
  from: 'everyone',
  bodyClass: 'result',
  request: z.object({ jobId: z.string(), partition: count }),
  reply: z.object({ sizeBytes: count, checksum: count }),
})

/** The requester has a sealed result whole and verified: the executor drops it and tells the leader. */
export const acceptResult = message({
  name: 'rdd.result.accept',
  from: 'everyone',
  request: z.object({ jobId: z.string(), partition: count }),
  reply: nothing,
})
